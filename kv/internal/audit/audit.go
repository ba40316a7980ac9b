// Package audit follows the commands of a store, and tells an operator what they have done. It changes no state, and no
// command reads its findings. So members may differ in them, and a restored store begins without any.
//
//   - [Deletions] recognizes mass deletions, and who has made them.
//   - [ClusterCheck] counts the calls that a sharded cluster would refuse.
//   - [Tracer] reports the effect of each commit on each key, for history and undo.
//
// The first and the last read the journal of the key space, so the store calls them just before it commits.
package audit

const nanosPerMilli = 1_000_000

// Moment is a point in the present slot of the log.
type Moment struct {
	N          int   // the place of the command in its batch, from 1; 0 before the first command
	LogTime    int64 // ns
	WallOffset int64 // wall time minus log time, in ms
}

// now returns the log time in ms.
func (m *Moment) now() int64 { return m.LogTime / nanosPerMilli }

// date returns the wall time in ms since the Unix epoch.
func (m *Moment) date() int64 { return m.now() + m.WallOffset }

package replication

import (
	"errors"
	"fmt"
	"strings"

	"diskv/internal/release"
	"diskv/internal/state/switchover"
	"diskv/internal/state/upstream"
	"diskv/internal/wire"
	"diskv/kv/internal/image"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/request"
)

// A move from Redis needs a group that is the replica of a running server. But only the leader has the
// connection, and it may change at any moment. So the leader proposes what the source sends as numbered steps,
// and the position in the stream is part of the state. The state takes only the next step of the newest link.
// Otherwise a deposed leader could apply a command twice.
//
// While a group follows a source, only the source changes its keys: clients get READONLY, nothing expires, and
// nothing is evicted. A full copy is staged in a second store. Ordinary commands fill it, and no client sees
// it. It counts toward the memory of the group, and images contain it. If both do not fit, a step discards the old
// keys, and clients get LOADING until a copy is whole.
// So a standby whose load is interrupted has no keys until its source sends another copy.

// Link is the state of REPLICAOF. The zero value follows no source.
type Link struct {
	State  upstream.State
	Move   switchover.State // of diskvctl migrate
	Staged Copy             // the full copy that is arriving; nil: none
}

// Copy is the second store, which holds a full copy until that is whole.
type Copy interface {
	// Memory returns its size in logical bytes.
	Memory() int64
	// Resident returns the part of that which is not on disk.
	Resident() int64
	// Bytes returns the size of its records in an image.
	Bytes() int64
}

// Host is the store of a group, as its link sees it.
type Host interface {
	// Full reports whether the group exceeds its memory limit by more than a reserve, in bytes.
	Full(reserve int64) bool
	// Live returns the target for the live keys.
	Live() Target
	// NewCopy returns an empty store for a full copy.
	NewCopy() Copy
	// Stage calls fill with the target for a copy. The work counts toward the present slot.
	Stage(into Copy, fill func(Target))
	// SwapIn replaces the live data by a copy, as one command. Without a copy it only drops the live keys.
	SwapIn(from Copy, cmd *request.Command) (failure string)
}

// StepFacts describe the present slot for a step of the link.
type StepFacts struct {
	Level       release.Level
	Date        int64           // ms
	MemoryLimit int64           // of the batch; 0: none
	Space       *keyspace.Space // of the live keys
	Commands    *request.Table
	Pause       func() bool // see [request.Pacer]
}

// Following reports whether the keys belong to a source.
func (l *Link) Following() bool { return l.State.Following() }

// Frozen reports whether a move needs the keys and the feed to stand still.
func (l *Link) Frozen() bool { return l.Move.Phase.Frozen() }

// ReadOnly reports whether clients, expiry and eviction must leave the keys alone.
func (l *Link) ReadOnly() bool { return l.Following() || l.Frozen() }

// Withholds reports whether a command must wait for a copy, because it would miss the discarded keys.
func (l *Link) Withholds(a *request.Admission) bool { return l.State.Copies.Awaited && a.SeesKeys() }

// StagedMemory returns the part of the group's memory that the copy takes.
func (l *Link) StagedMemory() int64 {
	if l.Staged == nil {
		return 0
	}
	return l.Staged.Memory()
}

// Obstacle returns the reason why the group cannot become a sharded one, with its remedy, or nothing.
func (l *Link) Obstacle() string {
	switch {
	case l.Move.Phase != switchover.None:
		return "the move from " + l.Move.Source + " has not ended, and a sharded cluster has no way back: end it with REPLICAOF NO ONE"
	case l.Following():
		return "the group follows " + l.State.Address + ", which a sharded cluster cannot: end that with REPLICAOF NO ONE"
	}
	return ""
}

func (l *Link) dropUnusedCopy() {
	if l.State.Phase != upstream.Copying {
		l.Staged = nil
	}
}

// Apply executes an [upstream.Step], if it is the next one. The refusal is empty if the step took effect as a whole.
func (l *Link) Apply(encoded []byte, at StepFacts, host Host) (refusal string) {
	step, err := decodeStep(encoded, at.Level)
	if err != nil {
		return "ERR malformed command in the log: " + err.Error()
	}
	st := &l.State
	if !st.Accepts(&step) && (at.Level < release.LenientFollowing || !st.Resumes(&step)) {
		return errStaleStep
	}
	st.Steps++
	if at.Level >= release.CopyLog {
		st.CountCopy(&step)
	}
	refusal = l.takeStep(&step, at, host)
	if refusal != "" {
		st.Disconnect(upstream.Stopped, upstream.Line(refusal))
		refusal = "ERR " + st.Problem
	}
	l.dropUnusedCopy()
	at.Space.AddEffect(st.Link<<48 ^ st.Steps<<8 ^ uint64(st.Offset)<<20 ^ uint64(st.Phase))
	return refusal
}

var errStepKind = errors.New("decode step: invalid step")

func decodeStep(encoded []byte, level release.Level) (upstream.Step, error) {
	step, err := upstream.DecodeStep(encoded)
	switch {
	case err != nil:
		return step, err
	case step.Databases > keyspace.MaxDatabases, step.Kind == upstream.Switch && step.Offset >= keyspace.MaxDatabases:
		return step, request.ErrDatabase
	case step.Kind == upstream.Discard && level < release.CopyFromDisk:
		return step, errStepKind
	}
	return step, nil
}

// errStaleStep answers a step that is not the next one of the newest link.
const errStaleStep = "STALELINK the step is not the next one of the group's link to its source"

// takeStep changes the state for the next step. A refusal stops the import.
func (l *Link) takeStep(step *upstream.Step, at StepFacts, host Host) (refusal string) {
	st := &l.State
	if step.Kind >= upstream.Continue {
		st.HeardAt = at.Date
	}
	switch step.Kind {
	case upstream.Claim:
		st.Link, st.Steps = st.Link+1, 0
		st.Disconnect(upstream.Connecting, st.Problem)
	case upstream.Down:
		st.Disconnect(upstream.Connecting, upstream.Line(step.Text))
	case upstream.Stop:
		st.Disconnect(upstream.Stopped, upstream.Line(step.Text))
	case upstream.Meet:
		st.Siblings = step.Text
	case upstream.Continue:
		st.Phase = upstream.Streaming
		st.Problem = ""
		st.ID = step.Text
		st.Ahead = step.Size
		st.PartialSyncs++
	case upstream.Begin:
		if l.Move.Phase.KeepsData() {
			return errKeepsData
		}
		st.Phase, st.Problem = upstream.Copying, ""
		st.Copy = upstream.Copy{Position: upstream.Position{ID: step.Text, Offset: step.Offset}, Size: step.Size}
		l.Staged = host.NewCopy()
	case upstream.Load:
		st.Copy.Loaded = step.Offset
		refusal = l.stage(step, at, host)
	case upstream.Switch:
		refusal = swapIn(l.Staged, step, host)
		if refusal == "" {
			st.Phase = upstream.Streaming
			st.Position = st.Copy.Position
			st.Copy = upstream.Copy{}
			st.DB, st.Ahead = uint8(step.Offset), step.Size
			st.FullCopies++
			st.Copies.Awaited = false
		}
	case upstream.Discard:
		refusal = swapIn(nil, step, host)
		if refusal == "" {
			st.Position, st.Copies.Awaited = upstream.Position{}, st.Copies.Begun > 0
		}
	case upstream.Apply:
		st.Ahead = step.Size
		refusal = l.applyStream(step, at, host)
	}
	return refusal
}

// applyStream executes the units of a step on the live keys.
func (l *Link) applyStream(step *upstream.Step, at StepFacts, host Host) (refusal string) {
	st := &l.State
	r := unitRunner{at: at, target: host.Live(), full: func() bool { return host.Full(0) }}
	failure := r.run(step, &st.DB, &st.Offset)
	if failure == nil {
		return ""
	}
	if failure.lasting {
		st.ID = ""
	}
	return fmt.Sprintf("at offset %d of the stream, %s", st.Offset, failure.text)
}

// stage executes the units of a step in the copy.
func (l *Link) stage(step *upstream.Step, at StepFacts, host Host) (refusal string) {
	var failure *linkError
	host.Stage(l.Staged, func(target Target) {
		r := unitRunner{at: at, target: target, full: func() bool { return l.copyIsFull(at, host) }}
		failure = r.run(step, &l.State.Copy.DB, new(int64))
	})
	if failure == nil {
		return ""
	}
	refusal = "in the full copy, " + failure.text
	fitsAlone := l.Staged.Resident() <= at.MemoryLimit
	if strings.HasSuffix(refusal, upstream.NoMemory) && at.Space.Keys != 0 && fitsAlone {
		refusal += upstream.Crowded
	}
	return refusal
}

// copyIsFull reports whether the group has no memory for more data in the copy. A copy must fit alone. Beside the old data
// it may pass the limit a little, because the old data does not change meanwhile.
func (l *Link) copyIsFull(at StepFacts, host Host) bool {
	if at.Level < release.LenientFollowing {
		return host.Full(0)
	}
	return host.Full(at.MemoryLimit/5*2) || at.MemoryLimit > 0 && l.Staged.Resident() > at.MemoryLimit
}

// swapIn replaces the live data by a copy, or drops the keys if that is nil.
func swapIn(from Copy, step *upstream.Step, host Host) (refusal string) {
	failure := host.SwapIn(from, &request.Command{MaxValue: step.MaxValue, User: request.Member, FromSource: true})
	if failure != "" {
		return "the full copy cannot replace the data: " + failure
	}
	return ""
}

// Bytes returns the size of the records in an image, with those of the copy.
func (l *Link) Bytes() int64 {
	n := l.State.Bytes() + l.Move.Bytes()
	if l.Staged != nil {
		n += l.Staged.Bytes()
	}
	return n
}

// WithoutCopy returns the present state for an image.
func (l *Link) WithoutCopy() Link { return Link{State: l.State, Move: l.Move} }

// Write adds the records of the source and of the move, unless the group has never had one.
func (l *Link) Write(w *image.Writer) {
	if l.State != (upstream.State{}) {
		w.Record(image.Source, l.State.Append)
	}
	if l.Move.Version != 0 {
		w.Record(image.Switchover, l.Move.Append)
	}
}

// ReadSource reads the record of the source.
func (l *Link) ReadSource(in *wire.Reader, level release.Level) {
	if l.State != (upstream.State{}) {
		in.Fail(image.ErrOrder)
	}
	l.State = upstream.ReadState(in)
	tooNew := l.State.Copies.Begun != 0 && level < release.CopyLog
	if l.State == (upstream.State{}) || l.State.DB >= keyspace.MaxDatabases || tooNew {
		in.Fail(image.ErrEntry)
	}
}

// ReadMove reads the record of the move, which follows that of the source.
func (l *Link) ReadMove(in *wire.Reader, level release.Level) {
	if l.Move.Version != 0 {
		in.Fail(image.ErrOrder)
	}
	l.Move = switchover.ReadState(in)
	tooNew := level < release.Switchover || l.Move.Guarded && level < release.GuardedWayBack
	otherSource := l.Move.Phase != switchover.None && l.Move.Primary() != l.State.Address
	if l.Move.Version == 0 || tooNew || otherSource {
		in.Fail(image.ErrEntry)
	}
}

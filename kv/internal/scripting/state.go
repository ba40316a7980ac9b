package scripting

import (
	"encoding/binary"
	"strconv"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/internal/wire"
	"diskv/kv/internal/command"
	"diskv/kv/internal/cursor"
	"diskv/kv/internal/image"
)

// State is the part of the state that scripts pass on to later scripts. It is empty at feature
// level 0.1.
type State struct {
	time    int64        // the last TIME of a logged script, as a date in µs
	Cursors cursor.Table // of logged SCANs; images and the journal share old versions
}

// maxTimeLead is the distance in µs by which TIME may run ahead of the leader's clock. After a larger
// step back it follows the clock, so a clock that was wrong by years leaves no trace.
const maxTimeLead = 60_000_000

const nanosPerMilli = 1_000_000

// Date returns the date of a slot whose clock shows now, in µs. It is not before the last TIME of a logged script.
func (k *State) Date(now int64) int64 {
	if lead := k.time - now; lead > 0 && lead <= maxTimeLead {
		return k.time
	}
	return now
}

// logDate implements TIME, which stands still during a script.
func logDate(c *command.Call) {
	s := of(c)
	date := c.DateOf(c.Present())
	seconds, micros := date/1000, date%1000*1000
	if c.Has(release.ScriptState) {
		if s.runTime == 0 {
			s.runTime = s.nextTime(date*1000+s.microsOf(c), c.Logged)
		}
		seconds, micros = s.runTime/1e6, s.runTime%1e6
	}
	c.Out = resp.AppendArray(c.Out, 2)
	c.Texts(strconv.FormatInt(seconds, 10), strconv.FormatInt(micros, 10))
}

// microsOf returns the µs of the present time that follow its last whole ms. Scripts use them as a source of chance.
func (s *Scripts) microsOf(c *command.Call) int64 {
	switch {
	case !c.Has(release.MicrosecondsInScripts):
		return 0
	case c.Logged:
		return s.Store.LogTime() % nanosPerMilli / 1000
	}
	return s.QueryTime % nanosPerMilli / 1000
}

// nextTime returns a date in µs that is later than that of the last script. A query leaves no trace
// in the state, so a logged script knows only the logged ones before it.
func (s *Scripts) nextTime(now int64, logged bool) int64 {
	after := func(last int64) int64 {
		if last < now || last-now > maxTimeLead {
			return now
		}
		return last + 1
	}
	if logged {
		s.State.time = after(s.State.time)
		return s.State.time
	}
	s.readTime = max(after(s.State.time), after(s.readTime))
	return s.readTime
}

func (k *State) empty() bool { return k.time == 0 && k.Cursors.Len() == 0 }

// Bytes returns the size of the record without its head.
func (k *State) Bytes() int64 {
	if k.empty() {
		return 0
	}
	return 8 + k.Cursors.Bytes()
}

// Write adds the record to an image, unless the state is empty. After its head:
//
//	time i64 (µs), count times: a cursor (see [cursor.Table.Append])
func (k *State) Write(w *image.Writer) {
	if !k.empty() {
		w.Begin(image.Scripting)
		w.Buf, w.Count = k.Cursors.Append(binary.LittleEndian.AppendUint64(w.Buf, uint64(k.time))), uint32(k.Cursors.Len())
		w.Flush()
	}
}

// Read restores the state from its record. An image has at most one.
func (k *State) Read(in *wire.Reader, count uint32) {
	if !k.empty() {
		in.Fail(image.ErrOrder)
	}
	k.time = in.Int64()
	k.Cursors.Read(in, count)
	if k.empty() {
		in.Fail(image.ErrEntry)
	}
}

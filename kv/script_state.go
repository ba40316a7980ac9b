package kv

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

// scriptState is the part of the state that scripts pass on to later scripts. It is empty at feature
// level 0.1.
type scriptState struct {
	time    int64        // the last TIME of a logged script, as a date in µs
	cursors cursor.Table // of logged SCANs; images and the journal share old versions
}

// maxTimeLead is the distance in µs by which TIME may run ahead of the leader's clock. After a larger
// step back it follows the clock, so a clock that was wrong by years leaves no trace.
const maxTimeLead = 60_000_000

// logDate implements TIME, which stands still during a script.
func logDate(c *command.Call) {
	s := &storeOf(c).scripting
	date := c.DateOf(c.Present())
	seconds, micros := date/1000, date%1000*1000
	if c.Has(release.ScriptState) {
		if s.runTime == 0 {
			s.runTime = s.nextTime(&storeOf(c).scripts, date*1000+microsOf(c), c.Logged)
		}
		seconds, micros = s.runTime/1e6, s.runTime%1e6
	}
	c.Out = resp.AppendArray(c.Out, 2)
	c.Texts(strconv.FormatInt(seconds, 10), strconv.FormatInt(micros, 10))
}

// Date returns the present date of a slot, in µs. No earlier logged script has seen a later TIME, and no later one sees an earlier TIME.
func (s *Store) Date() int64 {
	now := s.logTime/1000 + s.wallOffset*1000
	if lead := s.scripts.time - now; lead > 0 && lead <= maxTimeLead {
		return s.scripts.time
	}
	return now
}

// microsOf returns the µs of the present time that follow its last whole ms. Scripts use them as a source of chance.
func microsOf(c *command.Call) int64 {
	s := storeOf(c)
	switch {
	case !c.Has(release.MicrosecondsInScripts):
		return 0
	case c.Logged:
		return s.logTime % nanosPerMilli / 1000
	}
	return s.scripting.queryTime % nanosPerMilli / 1000
}

// nextTime returns a date in µs that is later than that of the last script. A query leaves no trace
// in the state, so a logged script knows only the logged ones before it.
func (s *scripting) nextTime(kept *scriptState, now int64, logged bool) int64 {
	after := func(last int64) int64 {
		if last < now || last-now > maxTimeLead {
			return now
		}
		return last + 1
	}
	if logged {
		kept.time = after(kept.time)
		return kept.time
	}
	s.readTime = max(after(kept.time), after(s.readTime))
	return s.readTime
}

func (k *scriptState) empty() bool { return k.time == 0 && k.cursors.Len() == 0 }

// bytes returns the size of the record without its head.
func (k *scriptState) bytes() int64 {
	if k.empty() {
		return 0
	}
	return 8 + k.cursors.Bytes()
}

// write adds the record to an image, unless the state is empty. After its head:
//
//	time i64 (µs), count times: a cursor (see [cursor.Table.Append])
func (k *scriptState) write(w *image.Writer) {
	if !k.empty() {
		w.Begin(image.Scripting)
		w.Buf, w.Count = k.cursors.Append(binary.LittleEndian.AppendUint64(w.Buf, uint64(k.time))), uint32(k.cursors.Len())
		w.Flush()
	}
}

func (k *scriptState) read(in *wire.Reader, count uint32) {
	expect(in, k.empty())
	k.time = in.Int64()
	k.cursors.Read(in, count)
	if k.empty() {
		in.Fail(image.ErrEntry)
	}
}

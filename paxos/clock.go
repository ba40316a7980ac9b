package paxos

import (
	"encoding/binary"
	"fmt"

	"diskv/internal/wire"
)

// Clock is a reading of a member's clocks, in ns since the Unix epoch. The core
// only transports it; no decision of the core depends on it.
type Clock struct {
	Wall  int64 // wall clock
	Log   int64 // the member's estimate of log time
	Date  int64 // the group's wall time at that log time, as far as the member knows, as if no clock had been set back
	Basis ClockBasis
	Term  Ballot // term of the leader that set Told
	Told  int64  // the last log time set by a leader that the member knows; Log continues it
}

// ClockBasis is the quality of an estimate of log time. A higher basis is better.
type ClockBasis uint8

// The values of ClockBasis on the wire.
const (
	// BasisNone means that the member knows no log time.
	BasisNone ClockBasis = 0
	// BasisLogged is the time of the last batch in the member's log. The member
	// has received no log time since its start.
	BasisLogged ClockBasis = 1
	// BasisSteady is a leader's log time, continued by the monotonic clock.
	BasisSteady ClockBasis = 2
)

// appendClock appends wall i64 | log i64 | date i64 | basis u8 | term ballot | told i64.
func appendClock(dst []byte, c Clock) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, uint64(c.Wall))
	dst = binary.LittleEndian.AppendUint64(dst, uint64(c.Log))
	dst = binary.LittleEndian.AppendUint64(dst, uint64(c.Date))
	dst = AppendBallot(append(dst, byte(c.Basis)), c.Term)
	return binary.LittleEndian.AppendUint64(dst, uint64(c.Told))
}

func readClock(r *wire.Reader) Clock {
	c := Clock{Wall: r.Int64(), Log: r.Int64(), Date: r.Int64(), Basis: ClockBasis(r.Uint8()), Term: ReadBallot(r), Told: r.Int64()}
	if c.Basis > BasisSteady {
		r.Fail(fmt.Errorf("%w: basis %d of a clock", wire.ErrBadValue, c.Basis))
	}
	return c
}

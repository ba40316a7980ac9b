package program

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"hash/crc32"
	"slices"
	"strings"

	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/internal/wire"
	"diskv/kv/internal/command"
	"diskv/kv/internal/image"
	"diskv/kv/internal/work"
)

// The rules of penalties. They belong to the log format.
const (
	penaltyMillis = 60_000
	penaltyWork   = 2 * work.PerMilli // the budget of a penalized script
	maxStrikes    = 3                 // after so many, a script is penalized with any arguments
	keptStrikes   = 256               // of all scripts; the oldest ones make room
	maxScriptName = 64                // bytes of a name in a report or an image

	// ErrOwnPenalty is the reply of a penalized script that needs more.
	ErrOwnPenalty = verdict.OwnPenalty
)

// Penalties keep retries and pipelines of an endless script from stopping the group for hours. A run that is
// refused after much work gets a strike for a minute. The same call then has a tiny budget, and after three strikes
// every call of that script. Small runs still succeed, and no other script is affected. The zero value has no strikes.
type Penalties struct {
	scripts []string // strikes, or names of the previous level; never changed in place, because images share it
	until   int64    // ms of log time: the last end
}

// A strike is a string of fixed length. No name of a script begins like it.
//
//	 0  zero    1 byte
//	 1  script  16 bytes of the SHA-256 of its hash or name
//	17  call    CRC-32C of the database, and of the arguments from numkeys on, each behind its length u32
//	21  end     8 bytes, ms of log time
const strikeCall, strikeEnd, strikeBytes = 17, 21, 29

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func strikeOf(name string) []byte {
	sum := sha256.Sum256([]byte(name))
	return append(make([]byte, 1, strikeBytes), sum[:strikeCall-1]...)
}

// appendCall adds the checksum of the arguments to the result of strikeOf.
func appendCall(strike []byte, c *command.Call) []byte {
	sum := crc32.Checksum([]byte{c.DB.Number}, castagnoli)
	length := make([]byte, 4)
	for _, arg := range c.Args[2:] {
		binary.LittleEndian.PutUint32(length, uint32(len(arg)))
		sum = crc32.Update(sum, castagnoli, length)
		for part := range slices.Chunk(arg, work.StepBytes) {
			sum = crc32.Update(sum, castagnoli, part)
			c.Budget.Pass(len(part) / 8)
		}
	}
	return binary.LittleEndian.AppendUint32(strike, sum)
}

// stands reports whether an entry is a strike that has not ended at a log time in ms.
func stands(strike string, now int64) bool {
	return len(strike) == strikeBytes && strike[0] == 0 && now < int64(binary.LittleEndian.Uint64([]byte(strike[strikeEnd:])))
}

// covers reports whether a call of a script is penalized.
func (p *Penalties) covers(c *command.Call, name string) bool {
	switch {
	case !c.Has(release.OwnPenalties):
		return p.coversName(name, c.Now)
	case c.Now >= p.until:
		return false
	}
	count := func(head []byte) (n int) {
		prefix := string(head)
		for _, strike := range p.scripts {
			if strings.HasPrefix(strike, prefix) && stands(strike, c.Now) {
				n++
			}
		}
		return n
	}
	script := strikeOf(name)
	strikes := count(script)
	return strikes >= maxStrikes || strikes > 0 && count(appendCall(script, c)) > 0
}

// add gives a call a strike. Log time stands still during the run, so the minute begins
// one time limit later.
func (p *Penalties) add(c *command.Call, name string) {
	limit := c.Settings.TimeLimit
	until := c.Now + limit + max(limit, penaltyMillis)
	if !c.Has(release.OwnPenalties) {
		p.addName(name, c.Now, until)
		return
	}
	kept := slices.DeleteFunc(slices.Clone(p.scripts), func(strike string) bool { return !stands(strike, c.Now) })
	kept = append(kept, string(binary.LittleEndian.AppendUint64(appendCall(strikeOf(name), c), uint64(until))))
	p.scripts, p.until = kept[max(len(kept)-keptStrikes, 0):], until
}

// Limited is a run of a script or function under its own limit of work.
type Limited struct {
	penalties *Penalties // takes the strike
	call      *command.Call
	name      string
	overran   *string
	before    int // work of the command before the run
	withheld  int
	penalized bool
	trial     bool
}

// Limit sets the budget of a script or function until [Limited.End]. name is its hash or name.
func (p *Penalties) Limit(c *command.Call, name string, overran *string) Limited {
	before := c.Budget.Used()
	limit, penalized := p.allowance(c, name)
	l := Limited{penalties: p, call: c, name: name, overran: overran, before: before, penalized: penalized}
	l.withheld = c.Budget.LimitTo(limit)
	return l
}

// TrialWork returns the most work of a script that a member tries as a read. That work is lost if the script then needs the log.
func TrialWork(c *command.Call) int { return timeLimit(c) / 4 }

// LimitTrial is Limit for such a run. It leaves p unchanged, because the log repeats a run that exceeds its limit. But the
// trials of many clients may come before that, so a trial that wastes much work gets a strike in the member's own penalties.
func (p *Penalties) LimitTrial(c *command.Call, name string, own *Penalties) Limited {
	limit, _ := p.allowance(c, name)
	ownLimit, penalized := own.allowance(c, name)
	l := Limited{penalties: own, call: c, name: name, before: c.Budget.Used(), penalized: penalized, trial: true}
	l.withheld = c.Budget.LimitTo(min(limit, ownLimit, TrialWork(c)))
	return l
}

// End lifts the limit. If the script has overdrawn its budget, End gives it a strike if it deserves one, and sets an
// empty *overran to its name.
func (l Limited) End() {
	c, b := l.call, l.call.Budget
	b.Restore(l.withheld)
	if !b.Overdrawn() || b.Missing() != nil {
		return
	}
	if l.trial {
		if !l.penalized && b.Used()-l.before >= TrialWork(c)/2 {
			l.penalties.add(c, l.name)
		}
		return
	}
	*l.overran = cmp.Or(*l.overran, shortName(l.name))
	enough := min(timeLimit(c)/2, work.MinBudget)
	if c.Has(release.OwnPenalties) && b.Refusal == "" {
		enough = timeLimit(c) / 2 // else earlier commands of its transaction have used up the time
	}
	switch {
	case l.penalized && c.Has(release.OwnPenalties):
		b.Refusal = cmp.Or(b.Refusal, ErrOwnPenalty)
	case l.penalized:
		b.Refusal = cmp.Or(b.Refusal, ErrPenalty)
	case c.Has(release.ScriptPenalties) && b.Used()-l.before >= enough:
		l.penalties.add(c, l.name)
	}
}

// allowance returns the most work that a script may do.
func (p *Penalties) allowance(c *command.Call, name string) (limit int, penalized bool) {
	switch {
	case !c.Has(release.ScriptPenalties):
		return work.MinBudget, false // a large limit on values must not prolong an endless script
	case p.covers(c, name):
		return penaltyWork, true
	}
	return timeLimit(c), false
}

func timeLimit(c *command.Call) int { return int(c.Settings.TimeLimit) * work.PerMilli }

func shortName(name string) string { return name[:min(len(name), maxScriptName)] }

// Write adds the record of the penalties to an image. It also has the slot that has stalled the store, or 0,
// and is omitted without both:
//
//	stalled slot u64, last end i64 (ms), count times: strike or name u32 + bytes
func (p *Penalties) Write(w *image.Writer, stalled uint64) {
	if stalled == 0 && len(p.scripts) == 0 {
		return
	}
	w.Begin(image.Penalties)
	w.Buf = binary.LittleEndian.AppendUint64(w.Buf, stalled)
	w.Buf = binary.LittleEndian.AppendUint64(w.Buf, uint64(p.until))
	for _, name := range p.scripts {
		w.Buf = wire.AppendBytes(w.Buf, []byte(name))
		w.Count++
	}
	w.Flush()
}

// ReadRecord is the inverse of Write, for an image with a header.
func (p *Penalties) ReadRecord(in *wire.Reader, count uint32, h image.Header) (stalled uint64) {
	most := uint32(keptStrikes)
	if h.Level < release.OwnPenalties {
		most = maxBlamed
	}
	stalled, p.until = in.Uint64(), in.Int64()
	if stalled > h.Slot || count > most || count == 0 && (stalled == 0 || p.until != 0) {
		in.Fail(image.ErrEntry)
	}
	for ; count > 0 && in.Err() == nil; count-- {
		p.scripts = append(p.scripts, string(in.Bytes(maxScriptName)))
	}
	return stalled
}

// Empty reports whether no script has ever had a strike.
func (p *Penalties) Empty() bool { return p.scripts == nil }

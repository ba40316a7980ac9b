package command

import (
	"cmp"
	"fmt"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
)

// StreamRead has the arguments of XREAD or XREADGROUP.
type StreamRead struct {
	blocks          bool
	Timeout         int64 // ms, 0: for ever
	Count           int64 // below 1: all
	Grouped, NoAck  bool
	claimAt         int   // the position of the first CLAIM
	Claims          bool  // the read first takes pending entries of other consumers
	MinIdle         int64 // ms, of those entries
	Group, Consumer []byte
	Keys, Ids       [][]byte // the last arguments; empty after a refusal
}

// ParseStreamRead parses a command with the layout AfterStreams. After a refusal, r has the options
// up to the fault.
func ParseStreamRead(s *Spec, args [][]byte) (r StreamRead, refusal string) {
	const onlyGrouped = " option is only supported by XREADGROUP. You called XREAD instead."
	for rest, ok := args[1:], false; len(rest) > 0; {
		switch word, valued := rest[0], len(rest) > 1; {
		case valued && Is(word, "BLOCK"):
			r.blocks = true
			r.Timeout, ok = resp.ParseInt(rest[1])
			if !ok {
				return r, "ERR timeout is not an integer or out of range"
			} else if r.Timeout < 0 {
				return r, "ERR timeout is negative"
			}
			rest = rest[2:]
		case valued && Is(word, "COUNT"):
			r.Count, ok = resp.ParseInt(rest[1])
			if !ok {
				return r, ErrNotInteger
			}
			rest = rest[2:]
		case len(rest) > 2 && Is(word, "GROUP"):
			if !s.IsWrite() {
				return r, "ERR The GROUP" + onlyGrouped
			}
			r.Grouped, r.Group, r.Consumer, rest = true, rest[1], rest[2], rest[3:]
		case valued && Is(word, "CLAIM"):
			r.Claims, r.claimAt = true, cmp.Or(r.claimAt, len(args)-len(rest))
			r.MinIdle, ok = resp.ParseInt(rest[1])
			switch {
			case !s.IsWrite():
				return r, "ERR The CLAIM" + onlyGrouped
			case !ok:
				return r, "ERR min-idle-time is not an integer or out of range"
			case r.MinIdle < 0:
				return r, "ERR min-idle-time must be a positive integer"
			}
			rest = rest[2:]
		case Is(word, "NOACK"):
			if !s.IsWrite() {
				return r, "ERR The NOACK" + onlyGrouped
			}
			r.NoAck, rest = true, rest[1:]
		case !valued || !Is(word, "STREAMS"):
			return r, ErrSyntax
		case len(rest)%2 == 0:
			return r, errUnbalanced
		case s.IsWrite() && !r.Grouped:
			return r, "ERR Missing GROUP option for XREADGROUP"
		default:
			r.Keys, r.Ids = rest[1:1+len(rest)/2], rest[1+len(rest)/2:]
			return r, ""
		}
	}
	return r, ErrSyntax
}

const errUnbalanced = "ERR Unbalanced XREAD list of streams: for each stream key an ID or '$' must be specified."

// StreamRead is [ParseStreamRead] in the words of the call's level.
func (c *Call) StreamRead() (r StreamRead, refusal string) {
	r, refusal = ParseStreamRead(c.Spec, c.Args)
	if r.Claims && !c.Uses(release.ReleasedEntries) {
		return StreamRead{}, ErrSyntax
	}
	if refusal == errUnbalanced && c.Has(release.ValkeyErrors) {
		newest := '$'
		if c.Spec.IsWrite() {
			newest = '>'
		}
		refusal = fmt.Sprintf("ERR Unbalanced '%s' list of streams: for each stream key an ID or '%c' must be specified.", c.Spec.Name, newest)
	}
	return r, refusal
}

// ReadsStreams reports whether the command is XREAD or XREADGROUP.
func ReadsStreams(s *Spec) bool { return s.layout == AfterStreams }

// HasBlockOption reports whether the command is a read of streams with BLOCK.
func HasBlockOption(s *Spec, args [][]byte) bool {
	if !ReadsStreams(s) {
		return false
	}
	r, _ := ParseStreamRead(s, args)
	return r.blocks
}

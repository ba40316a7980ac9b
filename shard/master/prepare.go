package master

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/shard"
)

// Name is the name of the RESP command in lower case.
const Name = "diskv.shards"

// Prepared is a valid command, ready for the log or for a query.
type Prepared struct {
	// Encoded is the input for Apply if Write is set, and for Query otherwise.
	Encoded []byte
	// Write marks a command that must pass through the log.
	Write bool
	// Growing marks a command that may enlarge the state.
	Growing bool
	// Internal marks a command that only the shardmasters themselves write into
	// their log, after asking the group at its addresses in the config.
	Internal bool
	// Fixed marks a query for a numbered config. Any replica that has applied
	// the config may answer it with [Machine.Known].
	Fixed bool
}

// Prepare validates a DISKV.SHARDS command independently of the state. If the
// command is invalid, refusal is the error reply. Prepare is safe for
// concurrent use.
func Prepare(args [][]byte) (p Prepared, refusal []byte) {
	if len(args) < 2 || !bytes.EqualFold(args[0], []byte(Name)) {
		return Prepared{}, resp.AppendError(nil, "ERR wrong number of arguments for '"+Name+"' command")
	}
	c, text := parse(args[1], args[2:])
	if text == "" {
		if err := c.check(); err != nil {
			text = "ERR " + err.Error()
		}
	}
	if text != "" {
		return Prepared{}, resp.AppendError(nil, text)
	}
	return Prepared{
		Encoded: c.encode(),
		Write:   c.op.isWrite(),
		Growing: c.op.isWrite() && c.op != opPassed && c.op != opForfeit && c.op != opReaddress, // these allow configs to be dropped
		Fixed:   c.op == opQuery && c.numbered,

		Internal: c.op == opPassed,
	}, nil
}

// parse parses a subcommand, or returns the text of the error.
func parse(sub []byte, args [][]byte) (c command, text string) {
	i := slices.IndexFunc(operations[:], func(o operation) bool { return bytes.EqualFold(sub, []byte(o.name)) })
	if i <= 0 {
		return c, fmt.Sprintf("ERR unknown subcommand '%.128s': must be JOIN, LEAVE, MOVE, BALANCE, FORFEIT, QUERY, GROUPS or STANDING", sub)
	}
	c.op = op(i)
	// A change may end with IF num. IF is never a valid address.
	if n := len(args); c.op.isWrite() && c.op != opPassed && c.op != opReaddress && n >= 2 && bytes.EqualFold(args[n-2], []byte("if")) {
		if !c.number(args[n-1]) {
			return c, errNumber
		}
		args = args[:n-2]
	}
	if o := operations[i]; len(args) < o.minArgs || len(args) > o.maxArgs {
		return c, fmt.Sprintf("ERR wrong number of arguments for '%s|%s' command", Name, strings.ToLower(o.name))
	}
	text = c.arguments(args)
	return c, text
}

const (
	errNumber = "ERR config number must be a non-negative integer"
	errGroup  = "ERR group number must be a positive integer"
	errShards = "ERR shards must be a number or a range, such as 5 or 0-99"
	errDrain  = "ERR drained must be 0 or 1"

	errIncarnation = "ERR incarnation must be a non-negative integer"
)

func (c *command) number(arg []byte) bool {
	num, ok := resp.ParseInt(arg)
	c.num, c.numbered = uint64(num), true
	return ok && num >= 0
}

// arguments parses the remaining arguments. Their number is already checked.
func (c *command) arguments(args [][]byte) (text string) {
	switch c.op {
	case opMove:
		if !c.rangeOf(args[0]) {
			return errShards
		}
		args = args[1:]
	case opQuery:
		if len(args) > 0 {
			if !c.number(args[0]) {
				return errNumber
			}
		}
		return ""
	case opBalance, opGroups:
		return ""
	case opJoin, opLeave, opPassed, opForfeit, opStanding, opReaddress:
	}
	gid, ok := resp.ParseInt(args[0])
	if !ok || gid < 0 { // check reports 0 with a more specific error
		return errGroup
	}
	c.group = shard.GroupID(gid)
	args = args[1:]
	switch c.op {
	case opJoin:
		c.serversOf(args)
	case opReaddress:
		c.serversOf(args[1:])
		return c.incarnationOf(args)
	case opPassed:
		if !c.number(args[0]) {
			return errNumber
		}
		if len(args[1]) != 1 || args[1][0] != '0' && args[1][0] != '1' {
			return errDrain
		}
		c.drained = args[1][0] == '1'
		if len(args) == 4 {
			c.anew = bytes.EqualFold(args[3], []byte("anew"))
		}
		return c.incarnationOf(args[2:])
	case opStanding:
		return c.incarnationOf(args)
	default:
	}
	return ""
}

// serversOf takes the addresses of a group, which check validates.
func (c *command) serversOf(args [][]byte) {
	for _, a := range args {
		c.servers = append(c.servers, string(a[:min(len(a), shard.MaxAddress+1)]))
	}
}

// incarnationOf parses the optional incarnation of a group.
func (c *command) incarnationOf(args [][]byte) (text string) {
	if len(args) > 0 {
		var err error
		c.incarnation, err = strconv.ParseUint(string(args[0][:min(len(args[0]), 32)]), 10, 64)
		if err != nil {
			return errIncarnation
		}
	}
	return ""
}

// Passed returns the command that records a group's progress. The group holds
// all shards of the configs up to settled. If drained, it keeps no shards for
// others. anew marks a detached group, which started anew with the data of one
// member.
func Passed(id shard.GroupID, incarnation, settled uint64, drained, anew bool) []byte {
	c := command{op: opPassed, group: id, incarnation: incarnation, num: settled, numbered: true, drained: drained, anew: anew}
	return c.encode()
}

// rangeOf parses first[-last].
func (c *command) rangeOf(arg []byte) bool {
	from, to, isRange := bytes.Cut(arg, []byte("-"))
	if !isRange {
		to = from
	}
	first, ok1 := resp.ParseInt(from)
	last, ok2 := resp.ParseInt(to)
	if !ok1 || !ok2 || first < 0 || first > 0xffff || last < 0 || last > 0xffff {
		return false
	}
	c.shards = shard.Range{First: shard.ID(first), Last: shard.ID(last)}
	return true
}

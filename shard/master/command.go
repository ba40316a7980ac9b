package master

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"diskv/internal/wire"
	"diskv/shard"
)

// op is the operation of a command, on disk and on the wire. 0 is invalid.
type op uint8

const (
	opJoin    op = 1
	opLeave   op = 2
	opMove    op = 3
	opBalance op = 4
	opPassed  op = 5
	opQuery   op = 6 // first of the reads
	opGroups  op = 7

	opForfeit  op = 8
	opStanding op = 9 // a read

	opReaddress op = 10 // from release.LeavingAddresses
)

// isWrite reports whether the command must pass through the log.
func (o op) isWrite() bool { return o < opQuery || o == opForfeit || o == opReaddress }

// command is a change in the log, or a query.
//
// All numbers of its encoding are little-endian. Fields that an operation does
// not use are zero:
//
//	0   version  1 byte, 1
//	1   op       1 byte: 1 join, 2 leave, 3 move, 4 balance, 5 passed, 6 query, 7 groups,
//	             8 forfeit, 9 standing, 10 readdress
//	2   flags    1 byte: 1 = num is set (IF num, QUERY num, PASSED), 2 = drained,
//	             4 = anew
//	3   reserved 1 byte, zero
//	4   group    8 bytes
//	12  num      8 bytes: of a config
//	20  first    2 bytes: shard
//	22  last     2 bytes: shard
//	24  incarnation 8 bytes: of the group
//	32  servers  4 bytes, their number; for each: length 4 bytes, bytes
type command struct {
	op       op
	numbered bool // num is set
	drained  bool
	anew     bool // the group is a new incarnation with the data of one member
	group    shard.GroupID
	num      uint64
	shards   shard.Range
	servers  []string

	incarnation uint64
}

const commandVersion = 1

// The flags of a command. The log stores them, so a new one comes last.
const (
	flagNumbered = 1 << iota
	flagDrained
	flagAnew
)

// maxNumber limits the numbers of groups and configs to RESP integers.
const maxNumber = math.MaxInt64

var (
	errVersion = errors.New("unknown version")
	errFlags   = errors.New("unknown flags, or reserved bytes that are not zero")
)

func (c *command) encode() []byte {
	flags := byte(0)
	if c.numbered {
		flags |= flagNumbered
	}
	if c.drained {
		flags |= flagDrained
	}
	if c.anew {
		flags |= flagAnew
	}
	dst := []byte{commandVersion, byte(c.op), flags, 0}
	dst = binary.LittleEndian.AppendUint64(dst, uint64(c.group))
	dst = binary.LittleEndian.AppendUint64(dst, c.num)
	dst = binary.LittleEndian.AppendUint16(dst, uint16(c.shards.First))
	dst = binary.LittleEndian.AppendUint16(dst, uint16(c.shards.Last))
	dst = binary.LittleEndian.AppendUint64(dst, c.incarnation)
	return shard.AppendServers(dst, c.servers)
}

// decodeCommand is the inverse of encode. It returns an error for an invalid
// command. The result does not alias b.
func decodeCommand(b []byte) (command, error) {
	r := wire.NewReader(b)
	if r.Uint8() != commandVersion {
		r.Fail(errVersion)
	}
	c := command{op: op(r.Uint8())}
	flags, reserved := r.Uint8(), r.Uint8()
	if flags&^(flagNumbered|flagDrained|flagAnew) != 0 || reserved != 0 {
		r.Fail(errFlags)
	}
	c.numbered = flags&flagNumbered != 0
	c.drained = flags&flagDrained != 0
	c.anew = flags&flagAnew != 0
	c.group, c.num = shard.GroupID(r.Uint64()), r.Uint64()
	c.shards = shard.Range{First: shard.ID(r.Uint16()), Last: shard.ID(r.Uint16())}
	c.incarnation = r.Uint64()
	c.servers = shard.ReadServers(r)
	err := r.Close()
	if err == nil {
		err = c.check()
	}
	if err != nil {
		return command{}, fmt.Errorf("decode command: %w", err)
	}
	return c, nil
}

// check validates a command independently of the state.
func (c *command) check() error {
	has := operations[c.op].fields
	switch {
	case operations[c.op].name == "":
		return fmt.Errorf("unknown operation %d", c.op)
	case c.num > maxNumber:
		return fmt.Errorf("config number %d is out of range", c.num)
	case !c.numbered && c.num != 0, c.numbered && has&hasNum == 0, c.op == opPassed && !c.numbered,
		has&hasGroup == 0 && c.group != 0, (c.drained || c.anew) && c.op != opPassed,
		has&hasIncarnation == 0 && c.incarnation != 0,
		has&hasShards == 0 && c.shards != shard.Range{}, has&hasServers == 0 && c.servers != nil:
		return errors.New("missing or unexpected field for this operation")
	case has&hasGroup != 0 && c.group == 0:
		return errors.New("group 0 is reserved: group numbers start at 1")
	case c.group > maxNumber:
		return fmt.Errorf("group %d: numbers go up to %d", c.group, uint64(maxNumber))
	case c.shards.First > c.shards.Last || c.shards.Last >= shard.Count:
		return fmt.Errorf("shards %d-%d: must be from 0 to %d, the lower one first", c.shards.First, c.shards.Last, shard.Count-1)
	case has&hasServers != 0:
		return shard.CheckServers(c.servers)
	}
	return nil
}

// operation describes a subcommand.
type operation struct {
	name             string // empty for an invalid op
	minArgs, maxArgs int    // without IF num
	fields           uint8
}

var operations = [256]operation{
	opJoin:     {"JOIN", 2, math.MaxInt, hasNum | hasGroup | hasServers},
	opLeave:    {"LEAVE", 1, 1, hasNum | hasGroup},
	opMove:     {"MOVE", 2, 2, hasNum | hasGroup | hasShards},
	opBalance:  {"BALANCE", 0, 0, hasNum},
	opPassed:   {"PASSED", 3, 5, hasNum | hasGroup | hasIncarnation},
	opQuery:    {"QUERY", 0, 1, hasNum},
	opGroups:   {"GROUPS", 0, 0, 0},
	opForfeit:  {"FORFEIT", 1, 1, hasNum | hasGroup},
	opStanding: {"STANDING", 1, 2, hasGroup | hasIncarnation},

	opReaddress: {"READDRESS", 3, math.MaxInt, hasGroup | hasIncarnation | hasServers},
}

const (
	hasNum uint8 = 1 << iota
	hasGroup
	hasShards
	hasServers
	hasIncarnation
)

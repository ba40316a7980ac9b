package request

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"diskv/internal/redis/acl"
	"diskv/internal/redis/deeppaths"
	"diskv/internal/release"
	"diskv/internal/state/audience"
	"diskv/internal/state/clienttag"
	"diskv/internal/wire"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/session"
)

// Command is a client's command as it goes through the log.
//
// Its encoding, all numbers little-endian:
//
//	0  version   1 byte: 3 with counts, 2 with an owner, a purpose or the user's birth, otherwise 1
//	1  flags     1 byte: 1 = in a session, 2 = with a database, 4 = no touch, 8 and 16 = the
//	             audience of channels and of shard channels, 32 = few replicas, 64 = waiting,
//	             128 = with a user
//	2  MaxValue  4 bytes
//	6  database  1 byte of number, 1 byte of count            unless they are 0 and 16
//	   session   16 bytes: birth, random; 8 bytes of seq     only in a session
//	   user      4 bytes of length, name                     unless it is the default user
//	   rights    1 byte of owner, 1 of purpose, 8 of birth   from version 2 on
//	   count     4 bytes
//	   args      count times: 4 bytes of length, bytes
//	   counts    4 bytes of length, an [audience.Stamp]      only in version 3
//
// Up to four things precede all this, in this order: the tag of the [Command.Client], the byte 4 if the command
// [Command.Follows] another, the byte 6 for [Command.LowDisk], and one of three marks: the byte 7 for [Command.OpensCount] with
// 4 bytes of [Command.ReplyBound], the byte 8 for [Command.Counted], or the byte 9 for an attempt behind which others wait.
type Command struct {
	// Session and Seq identify an operation that is executed only once. The
	// zero Session means none.
	Session session.ID
	Seq     uint64 // number of the operation in its session, starting at 1
	// MaxValue is the largest size in bytes that the command may give a value.
	// The leader stamps its own limit, so that every replica decides alike. 0
	// means 512 MiB.
	MaxValue uint32
	// DB is the database in which the command starts.
	DB uint8
	// Databases is the number of databases that the command may name. The leader stamps
	// it like MaxValue. 0 means [keyspace.DefaultDatabases].
	Databases uint8
	// FewReplicas refuses changes of data. The leader stamps it while min-replicas-to-write
	// is not met.
	FewReplicas bool
	// LowDisk refuses what needs more space. The client's member or the leader stamps it, if it may need no space.
	// It needs feature level 0.5.
	LowDisk bool
	// NoTouch keeps the access times of the keys that the command reads.
	NoTouch bool
	// Audience decides the replies to PUBLISH and SPUBLISH for the channels that Counts lacks. The member
	// that encodes the command stamps it from feature level 0.2 on, and Counts from 0.3 on.
	Audience Audience
	Counts   audience.Stamp
	// User names the user whose rules apply. It is empty for the default user, or [Member].
	User string
	// UserBorn is the birth of the user at the login, so that a new user of the same name passes
	// no rights to the old one. 0 accepts any.
	UserBorn uint64
	// Owner claims the session. Purpose names the client's command for which a member has
	// made this one. Like UserBorn, they need feature level 0.2.
	Owner   Owner
	Purpose Purpose
	// Waiting marks an attempt of a blocking command. It skips sources of a wrong type, and its
	// session does not remember a null.
	Waiting bool
	// The next four fields are encoded only below level 0.8. From then on the store takes them from the terms of the run.

	// Follows marks a later write of a pipeline. It gets the error for a wrong shard if an earlier one has got it. It needs
	// feature level 0.4.
	Follows bool
	// OpensCount marks the write of a pipeline from which on the store counts the replies, and Counted marks all later ones.
	// These are sent back if the replies exceed the bound. A command has at most one of the two. They need feature level 0.6.
	OpensCount, Counted bool
	// ReplyBound is that bound in bytes, in a command with OpensCount. The client's member stamps what it has memory for.
	ReplyBound uint32
	// Client has the address and the name of the client of a write, if they are known. They have no effect on the state.
	// It needs feature level 0.5.
	Client clienttag.Tag
	Args   [][]byte // name and arguments

	// OthersWait marks an attempt whose keys have further waiters without one. It needs feature level 0.7.
	OthersWait bool

	FromSource bool              // see [command.Call.FromSource]; a step implies it, so it has no encoding
	FromValkey bool              // the same for [command.Call.FromValkey]
	DeepPaths  deeppaths.Setting // and for [command.Call.DeepPaths]
}

// The flags of an encoded command, in the order of their bits in the log.
const (
	commandSession = 1 << iota
	commandDatabase
	commandNoTouch
	commandAudienceShift = iota // of two flags
	_
	commandFewReplicas = 1 << iota
	commandWaiting
	commandUser
)

// Constants of the encoding.
const (
	commandVersion = 1
	rightsVersion  = 2
	countsVersion  = 3
	followsMark    = 4 // in the place of a version, which comes next
	lowDiskMark    = 6 // the same
	opensCountMark = 7 // the same
	countedMark    = 8 // the same
	othersWaitMark = 9 // the same

	commandHead          = 1 + 1 + 4 // version, flags, MaxValue
	commandDatabaseBytes = 1 + 1
	commandSessionBytes  = 16 + 8
	commandRightsBytes   = 1 + 1 + 8
	opensCountBytes      = 1 + 4 // mark, ReplyBound
)

// MaxArg is the largest size of an argument in bytes. The payload of RESTORE exceeds its value.
const MaxArg = command.HardMaxValue + 1<<20

// MinEncodedArg is the size of the length before each argument.
const MinEncodedArg = 4

// maxRetainedArgs bounds the memory for arguments that the next command reuses. It covers a batch of an import.
const maxRetainedArgs = 8192

// ErrDatabase is the error for an encoded number or count of databases that no group has.
var ErrDatabase = errors.New("invalid database")

var (
	errVersion  = errors.New("unknown version")
	errFlags    = errors.New("unknown flags")
	errNoArgs   = errors.New("no arguments")
	errManyArgs = errors.New("too many arguments")
	errRights   = errors.New("invalid owner or purpose")
	errCounts   = errors.New("invalid counts of subscribers")
	errSession  = errors.New("missing session id or operation number")
)

// Size returns the length of the encoding in bytes.
func (c *Command) Size() int {
	size := len(c.Client) + commandHead + 4 + MinEncodedArg*len(c.Args)
	if c.Follows {
		size++
	}
	if c.LowDisk {
		size++
	}
	if c.OpensCount {
		size += opensCountBytes
	} else if c.Counted || c.OthersWait {
		size++
	}
	if c.hasDatabase() {
		size += commandDatabaseBytes
	}
	if c.Session.IsValid() {
		size += commandSessionBytes
	}
	if c.User != "" {
		size += MinEncodedArg + len(c.User)
	}
	if len(c.Counts) > 0 {
		size += commandRightsBytes + MinEncodedArg + len(c.Counts)
	} else if c.hasRights() {
		size += commandRightsBytes
	}
	for _, arg := range c.Args {
		size += len(arg)
	}
	return size
}

// Append appends the encoding of c to dst. Queries have the same encoding.
func (c *Command) Append(dst []byte) []byte {
	flags := byte(c.Audience&FullAudience) << commandAudienceShift
	if c.Session.IsValid() {
		flags |= commandSession
	}
	if c.hasDatabase() {
		flags |= commandDatabase
	}
	if c.FewReplicas {
		flags |= commandFewReplicas
	}
	if c.Waiting {
		flags |= commandWaiting
	}
	if c.NoTouch {
		flags |= commandNoTouch
	}
	if c.User != "" {
		flags |= commandUser
	}
	version := byte(commandVersion)
	if len(c.Counts) > 0 {
		version = countsVersion
	} else if c.hasRights() {
		version = rightsVersion
	}
	if len(c.Client) > 0 {
		dst = append(dst, c.Client...)
	}
	if c.Follows {
		dst = append(dst, followsMark)
	}
	if c.LowDisk {
		dst = append(dst, lowDiskMark)
	}
	if c.OpensCount {
		dst = binary.LittleEndian.AppendUint32(append(dst, opensCountMark), c.ReplyBound)
	} else if c.Counted {
		dst = append(dst, countedMark)
	} else if c.OthersWait {
		dst = append(dst, othersWaitMark)
	}
	dst = append(dst, version, flags)
	dst = binary.LittleEndian.AppendUint32(dst, c.MaxValue)
	if flags&commandDatabase != 0 {
		dst = append(dst, c.DB, byte(c.DatabaseCount()))
	}
	if flags&commandSession != 0 {
		dst = session.AppendID(dst, c.Session)
		dst = binary.LittleEndian.AppendUint64(dst, c.Seq)
	}
	if c.User != "" {
		dst = wire.AppendBytes(dst, []byte(c.User))
	}
	if version >= rightsVersion {
		dst = binary.LittleEndian.AppendUint64(append(dst, byte(c.Owner), byte(c.Purpose)), c.UserBorn)
	}
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(c.Args)))
	for _, arg := range c.Args {
		if len(arg) > wire.LongBytes {
			dst = wire.AppendLong(binary.LittleEndian.AppendUint32(dst, uint32(len(arg))), arg)
		} else {
			dst = wire.AppendBytes(dst, arg)
		}
	}
	if version == countsVersion {
		dst = wire.AppendBytes(dst, c.Counts)
	}
	return dst
}

// DecodeCommand is the inverse of [Command.Append]. The arguments and the client alias b.
func DecodeCommand(b []byte) (Command, error) {
	var c Command
	if err := c.Decode(b, release.Current); err != nil {
		return Command{}, fmt.Errorf("decode command: %w", err)
	}
	return c, nil
}

// cutCountMark removes the mark of [Command.OpensCount] or [Command.Counted].
func cutCountMark(b []byte) (rest []byte, bound uint32, opens, counted bool) {
	if len(b) >= opensCountBytes && b[0] == opensCountMark {
		return b[opensCountBytes:], binary.LittleEndian.Uint32(b[1:]), true, false
	}
	rest, counted = cutMark(b, countedMark)
	return rest, 0, false, counted
}

// Decode sets c from its encoding at a feature level. It reuses the memory of c.Args.
func (c *Command) Decode(b []byte, level release.Level) error {
	args := c.Args[:0]
	*c = Command{}
	if level >= release.LoggedClients {
		c.Client, b = clienttag.Cut(b)
	}
	if level >= release.OrderedPipelines {
		b, c.Follows = cutMark(b, followsMark)
	}
	if level >= release.StampedLowDisk {
		b, c.LowDisk = cutMark(b, lowDiskMark)
	}
	if level >= release.CountedReplies {
		b, c.ReplyBound, c.OpensCount, c.Counted = cutCountMark(b)
	}
	if level >= release.WaitersFirst && !c.OpensCount && !c.Counted {
		b, c.OthersWait = cutMark(b, othersWaitMark)
	}
	if c.decodePlain(b, args) {
		return nil
	}
	c.Args = args
	r := wire.NewReader(b)
	version := r.Uint8()
	if version != commandVersion && (version != rightsVersion || level < release.StampedRights) && (version != countsVersion || level < release.CountedAudience) {
		r.Fail(errVersion)
	}
	flags := r.Uint8()
	c.Audience = Audience(flags>>commandAudienceShift) & FullAudience
	if c.Audience != 0 && level < release.StampedAudience {
		r.Fail(errFlags)
	}
	c.Waiting = flags&commandWaiting != 0
	c.MaxValue, c.NoTouch = r.Uint32(), flags&commandNoTouch != 0
	c.FewReplicas = flags&commandFewReplicas != 0
	if flags&commandDatabase != 0 {
		c.DB, c.Databases = r.Uint8(), r.Uint8()
		if c.DB >= c.Databases || c.Databases > keyspace.MaxDatabases || !c.hasDatabase() {
			r.Fail(ErrDatabase)
		}
	}
	if flags&commandSession != 0 {
		c.Session = session.ReadID(r)
		c.Seq = r.Uint64()
		if !c.Session.IsValid() || c.Seq == 0 {
			r.Fail(errSession)
		}
	}
	if flags&commandUser != 0 {
		c.User = string(r.Bytes(acl.MaxName))
		if c.User == "" {
			r.Fail(errFlags)
		}
	}
	if version >= rightsVersion {
		c.Owner, c.Purpose, c.UserBorn = Owner(r.Uint8()), Purpose(r.Uint8()), r.Uint64()
		knownOwner := c.Owner <= OwnedByMembers || c.Owner == OwnedByProxy && level >= release.Revocations
		if version == rightsVersion && !c.hasRights() || !knownOwner || !c.Purpose.IsValid() {
			r.Fail(errRights)
		}
	}
	n := r.Count(MinEncodedArg)
	switch {
	case n == 0:
		r.Fail(errNoArgs)
	case n > command.MaxArgs && level < release.UnboundedArguments:
		r.Fail(errManyArgs)
	}
	if r.Err() != nil {
		return r.Err()
	}
	c.Args = slices.Grow(c.Args, n)
	for range n {
		c.Args = append(c.Args, r.Bytes(MaxArg))
	}
	if version == countsVersion {
		c.Counts = r.Bytes(MaxArg)
		if !c.Counts.Valid() {
			r.Fail(errCounts)
		}
	}
	return r.Close()
}

func cutMark(b []byte, mark byte) (rest []byte, found bool) {
	if len(b) > 0 && b[0] == mark {
		return b[1:], true
	}
	return b, false
}

// decodePlain is a fast decode for a short command without flags, into the zero c and the memory of
// args. It returns false for any other input.
func (c *Command) decodePlain(b []byte, args [][]byte) bool {
	if len(b) < commandHead+4 || len(b) > MaxArg || b[0] != commandVersion || b[1] != 0 {
		return false
	}
	n, rest := binary.LittleEndian.Uint32(b[commandHead:]), b[commandHead+4:]
	if n == 0 || uint64(n) > uint64(cap(args)) || n > maxRetainedArgs {
		return false
	}
	args = args[:n]
	ok := true
	for i := range args {
		args[i], rest, ok = CutField(rest)
	}
	if !ok || len(rest) > 0 {
		clear(args)
		return false
	}
	c.MaxValue, c.Args = binary.LittleEndian.Uint32(b[2:]), args
	return true
}

// CutField splits off bytes with a length of 4 bytes before them. After a fault, rest is empty.
func CutField(b []byte) (field, rest []byte, ok bool) {
	if len(b) < 4 || uint64(binary.LittleEndian.Uint32(b)) > uint64(len(b)-4) {
		return nil, nil, false
	}
	end := 4 + int(binary.LittleEndian.Uint32(b))
	return b[4:end:end], b[end:], true
}

// Release drops the arguments, which would keep their whole batch in memory.
func (c *Command) Release() {
	clear(c.Args)
	if cap(c.Args) > maxRetainedArgs {
		c.Args = nil
	}
	c.Args = c.Args[:0]
	c.Counts = nil
	c.Client = nil
}

// ValueLimit returns the largest size in bytes that the command may give a value.
func (c *Command) ValueLimit() int {
	if c.MaxValue == 0 || c.MaxValue > command.HardMaxValue {
		return command.HardMaxValue
	}
	return int(c.MaxValue)
}

// DatabaseCount returns the number of databases that the command may name.
func (c *Command) DatabaseCount() int { return int(cmp.Or(c.Databases, keyspace.DefaultDatabases)) }

// hasDatabase reports whether the encoding needs the field database.
func (c *Command) hasDatabase() bool {
	return c.DB != 0 || c.DatabaseCount() != keyspace.DefaultDatabases
}

// hasRights reports whether the encoding needs the field rights.
func (c *Command) hasRights() bool { return c.Owner != Unowned || c.Purpose != 0 || c.UserBorn != 0 }

// CutName returns the database, the name and the encoded arguments of a command.
func CutName(b []byte) (db uint8, name, rest []byte) {
	_, b = clienttag.Cut(b)
	b, _ = cutMark(b, followsMark)
	b, _ = cutMark(b, lowDiskMark)
	b, _, _, _ = cutCountMark(b)
	if len(b) < commandHead || b[0] < commandVersion || b[0] > countsVersion {
		return 0, nil, nil
	}
	rest = b[commandHead:]
	if b[1]&commandDatabase != 0 && len(rest) >= commandDatabaseBytes {
		db, rest = rest[0]%keyspace.MaxDatabases, rest[commandDatabaseBytes:]
	}
	if b[1]&commandSession != 0 {
		if len(rest) < commandSessionBytes {
			return 0, nil, nil
		}
		rest = rest[commandSessionBytes:]
	}
	if b[1]&commandUser != 0 {
		_, rest, _ = CutField(rest)
	}
	skip := 4 // the number of arguments
	if b[0] >= rightsVersion {
		skip += commandRightsBytes
	}
	name, rest, _ = CutField(rest[min(skip, len(rest)):])
	return db, name, rest
}

// IsCounted reports whether an encoded command has the mark of [Command.Counted].
func IsCounted(encoded []byte) bool {
	_, encoded = clienttag.Cut(encoded)
	encoded, _ = cutMark(encoded, followsMark)
	encoded, _ = cutMark(encoded, lowDiskMark)
	_, counted := cutMark(encoded, countedMark)
	return counted
}

// Audience is a set of kinds of subscribers that a group may have.
type Audience uint8

// The kinds of subscribers.
const (
	ChannelAudience Audience = 1 << iota // of channels or patterns
	ShardAudience                        // of shard channels

	FullAudience = ChannelAudience | ShardAudience
)

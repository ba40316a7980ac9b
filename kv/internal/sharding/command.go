package sharding

import (
	"encoding/binary"
	"fmt"

	"diskv/internal/release"
	"diskv/internal/wire"
	"diskv/kv/internal/image"
	"diskv/shard"
)

// Error codes of shard migration: the first word of the reply.
const (
	// CodeWrongShard means that the group does not serve the shard of the keys.
	// The command was not executed. The reply also has the shard and the number
	// of the group's config, or 0 without a config.
	CodeWrongShard = "WRONGSHARD"
	// CodeStaleConfig means that the config is not the next one, or that the
	// group cannot take it yet.
	CodeStaleConfig = "STALECONFIG"
	// CodeStaleChunk means that the chunk does not begin at the cursor of its
	// incoming stream, or that there is no such stream.
	CodeStaleChunk = "STALECHUNK"
	// CodeStaleFreeze means that the batch is not the next one for the target
	// group.
	CodeStaleFreeze = "STALEFREEZE"
	// CodeTooEarly means that the group still has to freeze shards for the
	// target group of a release. No leader proposes such a release.
	CodeTooEarly = "TOOEARLY"
	// CodeBadChunk means that the chunk cannot continue its stream. No group
	// sends such a chunk, so it was damaged on its way.
	CodeBadChunk = "BADCHUNK"
)

// The log commands of shard migration. All numbers are little-endian:
//
//	0  version   1 byte, 0x81: no client command begins with it
//	1  kind      1 byte
//	2  reserved  2 bytes, zero
//
// The rest depends on the kind:
//
//	take config  config u32 + bytes, previous u32 + bytes (empty: none)
//	install      config u64, from u64, chunk u32 + bytes
//	release      config u64, to u64
//	freeze       config u64, to u64, batch u32, bytes i64
//	redirect     config u64, from u64, to u64, sources u32 times: config u64,
//	             group u64, servers u32 times: address u32 + bytes, to u64,
//	             ranges u32 times: first u16, last u16
//	detach       nothing
//	attach       config u64
//	jump         config u32 + bytes
//	programs     changes u32 + bytes (package program); from feature level 0.2 on
//	convert      config u32 + bytes, shardmasters u32 times: address u32 + bytes; from 0.2 on
//	setup        users and settings u32 + bytes (kv/internal/setup/group.go); from 0.2 on
//	shardmasters u32 times: address u32 + bytes; from 0.2 on
//	setup changes changes u32 + bytes (package setup); from 0.3 on
//	call off     config u64, from u64, floor u32; from 0.6 on
//	thaw         config u64, to u64, floor u32, awaited u32 + bytes; from 0.6 on
//	seal         config u64, to u64; from 0.6 on
const (
	commandVersion = 0x81

	kindTake    = 1 // 0 is invalid
	kindInstall = 2
	kindRelease = 3
	kindFreeze  = 4

	kindRedirect = 5
	kindDetach   = 6
	kindAttach   = 7
	kindJump     = 8

	// From feature level 0.2 on.
	KindPrograms     = 9
	KindConvert      = 10
	KindSetup        = 11
	kindShardmasters = 12

	KindSetupChanges = 13 // with release.SharedSetup

	// With release.CallOff.
	kindCallOff = 14
	kindThaw    = 15
	kindSeal    = 16

	// maxEncodedConfig is the largest size of an encoded config.
	maxEncodedConfig = 4 << 20

	// MaxSetupBytes bounds the users and settings in a command.
	MaxSetupBytes = 5 << 20
	// maxSetupChanges bounds their changes.
	maxSetupChanges = 1 << 20
)

// Format encodes and decodes commands, chunks and cursors for the leaders and the tools. Like [binary.LittleEndian], it has no state.
type Format struct{}

func appendCommand(dst []byte, kind byte) []byte { return append(dst, commandVersion, kind, 0, 0) }

// appendStream begins a command on the stream of a config from or to another group.
func appendStream(dst []byte, kind byte, config uint64, other shard.GroupID) []byte {
	dst = binary.LittleEndian.AppendUint64(appendCommand(dst, kind), config)
	return binary.LittleEndian.AppendUint64(dst, uint64(other))
}

// AppendTakeConfig appends the command that makes a group take the next config.
// previous is the config before it, or nil.
//
// A group needs previous to know the former owners of its shards, but only in
// two cases. Either it has no config, or it owns nothing and has missed some
// configs. It refuses a previous config in which it owned a shard.
//
// The reply is OK or CodeStaleConfig.
func (Format) AppendTakeConfig(dst []byte, config, previous *shard.Config) []byte {
	dst = appendCommand(dst, kindTake)
	dst = wire.AppendBytes(dst, config.Append(nil))
	if previous == nil {
		return wire.AppendBytes(dst, nil)
	}
	return wire.AppendBytes(dst, previous.Append(nil))
}

// AppendInstall appends the command that installs the next chunk of the stream
// from a group with a config. The reply is OK, CodeStaleChunk, CodeBadChunk, or
// an OOM error if the group has no room.
func (Format) AppendInstall(dst []byte, config uint64, from shard.GroupID, chunk []byte) []byte {
	return wire.AppendBytes(appendStream(dst, kindInstall, config, from), chunk)
}

// AppendFreeze appends the command that freezes the next batch of shards for
// another group. The leader proposes it when that group is ready.
//
// The batch has the next of the shards that the config moves there. Their
// total size is about the given number of bytes, or the size of all sessions if
// that is larger. Every batch also carries the sessions. Batch numbers start at
// 0. The reply is OK or CodeStaleFreeze.
func (Format) AppendFreeze(dst []byte, config uint64, to shard.GroupID, batch uint32, bytes int64) []byte {
	dst = appendStream(dst, kindFreeze, config, to)
	dst = binary.LittleEndian.AppendUint32(dst, batch)
	return binary.LittleEndian.AppendUint64(dst, uint64(bytes))
}

// AppendRelease appends the command that drops the shards kept for a group
// since a config. It may be proposed only after that group has installed all of
// them. The reply is OK, even if there is nothing to drop, or CodeTooEarly.
func (Format) AppendRelease(dst []byte, config uint64, to shard.GroupID) []byte {
	return appendStream(dst, kindRelease, config, to)
}

// Source is a group that keeps shards for another group, which is gone. A
// config moved the shards from From to To.
type Source struct {
	Config uint64
	From   shard.Group
	To     shard.GroupID
	Shards []shard.Range // ascending; the source may keep only some of them
}

// AppendRedirect appends the command that gives the shards of an incoming
// stream other sources. The old source is gone for good or has begun anew. Each
// shard comes from the first source that names it. The group serves all other
// shards at once, empty.
//
// The reply is OK, CodeStaleChunk or CodeStaleConfig.
func (Format) AppendRedirect(dst []byte, config uint64, from, to shard.GroupID, sources []Source) []byte {
	dst = appendStream(dst, kindRedirect, config, from)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(to))
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(sources)))
	for i := range sources {
		src := &sources[i]
		dst = binary.LittleEndian.AppendUint64(dst, src.Config)
		dst = appendGroup(dst, &src.From)
		dst = binary.LittleEndian.AppendUint64(dst, uint64(src.To))
		dst = binary.LittleEndian.AppendUint32(dst, uint32(len(src.Shards)))
		for _, r := range src.Shards {
			dst = binary.LittleEndian.AppendUint16(dst, uint16(r.First))
			dst = binary.LittleEndian.AppendUint16(dst, uint16(r.Last))
		}
	}
	return dst
}

// readSources decodes the sources of AppendRedirect.
func readSources(r *wire.Reader) []Source {
	var sources []Source
	for range r.Count(8 + minGroup + 8 + 4) {
		src := Source{Config: r.Uint64(), From: readGroup(r), To: shard.GroupID(r.Uint64())}
		if r.Err() == nil && (src.To == 0 || src.To == src.From.ID) {
			r.Fail(errGroup)
		}
		next := 0
		for range r.Count(2 + 2) {
			one := shard.Range{First: shard.ID(r.Uint16()), Last: shard.ID(r.Uint16())}
			if r.Err() == nil && (int(one.First) < next || one.Last < one.First || one.Last >= shard.Count) {
				r.Fail(errShards)
			}
			next = int(one.Last) + 1
			src.Shards = append(src.Shards, one)
		}
		if r.Err() != nil {
			return nil
		}
		sources = append(sources, src)
	}
	return sources
}

// AppendDetach appends the command that ends the service of a group because
// another one has taken its place. Either the shardmasters gave up its shards,
// or the group began anew elsewhere. The reply is OK.
func (Format) AppendDetach(dst []byte) []byte { return appendCommand(dst, kindDetach) }

// AppendAttach appends the command that lets a detached group serve the shards
// of its config. The shardmasters have confirmed that this config is the newest
// one. The reply is OK or CodeStaleConfig.
func (Format) AppendAttach(dst []byte, config uint64) []byte {
	return binary.LittleEndian.AppendUint64(appendCommand(dst, kindAttach), config)
}

// AppendJump appends the command that takes a detached group to a later config.
// Every group has installed all its shards of that config, and the shardmasters
// keep no earlier one. The group keeps the shards that it holds and owns there.
// The reply is OK or CodeStaleConfig.
func (Format) AppendJump(dst []byte, config *shard.Config) []byte {
	return wire.AppendBytes(appendCommand(dst, kindJump), config.Append(nil))
}

// AppendConvert appends the command that turns a plain group into the first group of a sharded
// cluster. first is config 1 of the shardmasters, which gives every shard to this group. The reply
// is OK, also for a repetition, or an error.
func (Format) AppendConvert(dst []byte, first *shard.Config, shardmasters []string) []byte {
	dst = wire.AppendBytes(appendCommand(dst, KindConvert), first.Append(nil))
	return shard.AppendServers(dst, shardmasters)
}

// AppendShardmasters appends the command that gives a converted group new addresses of its
// shardmasters. The reply is OK, or an error in any other group.
func (Format) AppendShardmasters(dst []byte, addresses []string) []byte {
	return shard.AppendServers(appendCommand(dst, kindShardmasters), addresses)
}

// readConvert decodes the fields of AppendConvert.
func readConvert(r *wire.Reader) (first *shard.Config, shardmasters []string) {
	encoded, shardmasters := r.Bytes(maxEncodedConfig), readShardmasters(r)
	if r.Err() != nil {
		return nil, nil
	}
	first, err := shard.DecodeConfig(encoded)
	switch {
	case err != nil:
		r.Fail(err)
	case first.Num != 1 || len(first.Groups) != 1 || first.Held(first.Groups[0].ID) != shard.Count:
		r.Fail(errShards)
	}
	return first, shardmasters
}

func readShardmasters(r *wire.Reader) []string {
	addresses := shard.ReadServers(r)
	if err := shard.CheckServers(addresses); r.Err() == nil && err != nil {
		r.Fail(err)
	}
	return addresses
}

// AppendPayload appends a command of one of the kinds KindPrograms, KindSetup and KindSetupChanges. They
// carry what the groups of a cluster share besides shards. The owner of the state executes them.
func AppendPayload(dst []byte, kind byte, payload []byte) []byte {
	return wire.AppendBytes(appendCommand(dst, kind), payload)
}

// IsCommand reports whether a command in the log belongs to this package, and not to a client.
func IsCommand(command []byte) bool { return len(command) > 0 && command[0] == commandVersion }

// Command is a decoded command. Its bytes alias the encoding.
type Command struct {
	Kind    byte
	Payload []byte // a config, a chunk, a bitmap, or that of AppendPayload

	way
	first        *shard.Config // of a conversion
	previous     []byte        // the config before that in Payload
	batch        uint32
	bytes        int64
	sources      []Source
	shardmasters []string
}

// levels has the kinds of commands that the initial feature level lacks.
var levels = map[byte]release.Level{
	KindPrograms: release.SharedPrograms, KindConvert: release.Conversion, kindShardmasters: release.Conversion,
	KindSetup: release.CopiedSetup, KindSetupChanges: release.SharedSetup,
	kindCallOff: release.CallOff, kindThaw: release.CallOff, kindSeal: release.CallOff,
}

// Decode decodes a command as a feature level knows it.
func Decode(command []byte, level release.Level) (*Command, error) {
	r := wire.NewReader(command)
	c := &Command{Kind: readKind(r)}
	if level < levels[c.Kind] {
		r.Fail(image.ErrKind)
	} else {
		c.readFields(r)
	}
	return c, r.Close()
}

func readKind(r *wire.Reader) byte {
	if r.Uint8() != commandVersion {
		r.Fail(errVersion)
	}
	kind := r.Uint8()
	if r.Uint16() != 0 {
		r.Fail(wire.ErrReserved)
	}
	return kind
}

// readFields reads the rest of a command.
func (c *Command) readFields(r *wire.Reader) {
	switch c.Kind {
	case kindTake:
		c.Payload, c.previous = r.Bytes(maxEncodedConfig), r.Bytes(maxEncodedConfig)
	case kindInstall:
		c.config, c.from, c.Payload = r.Uint64(), shard.GroupID(r.Uint64()), r.Bytes(MaxChunkBytes)
	case kindCallOff:
		c.config, c.from, c.batch = r.Uint64(), shard.GroupID(r.Uint64()), r.Uint32()
	case kindThaw:
		c.config, c.to, c.batch, c.Payload = r.Uint64(), shard.GroupID(r.Uint64()), r.Uint32(), r.Bytes(bitmapBytes)
	case kindRelease, kindSeal:
		c.config, c.to = r.Uint64(), shard.GroupID(r.Uint64())
	case kindFreeze:
		c.config, c.to, c.batch, c.bytes = r.Uint64(), shard.GroupID(r.Uint64()), r.Uint32(), r.Int64()
	case kindRedirect:
		c.way, c.sources = way{r.Uint64(), shard.GroupID(r.Uint64()), shard.GroupID(r.Uint64())}, readSources(r)
	case kindDetach:
	case kindAttach:
		c.config = r.Uint64()
	case kindJump:
		c.Payload = r.Bytes(maxEncodedConfig)
	case KindPrograms:
		c.Payload = r.Bytes(MaxChunkBytes)
	case KindConvert:
		c.first, c.shardmasters = readConvert(r)
	case kindShardmasters:
		c.shardmasters = readShardmasters(r)
	case KindSetup:
		c.Payload = r.Bytes(MaxSetupBytes)
	case KindSetupChanges:
		c.Payload = r.Bytes(maxSetupChanges)
	default:
		r.Fail(image.ErrKind)
	}
}

// Founds reports whether the command can make its group the first one of a cluster, by giving it config 1.
func (c *Command) Founds() bool { return c.Kind == kindTake || c.Kind == KindConvert }

// configs decodes the configs of a command that takes one. previous may be nil.
func (c *Command) configs() (config, previous *shard.Config, err error) {
	config, err = shard.DecodeConfig(c.Payload)
	if err == nil && len(c.previous) > 0 {
		previous, err = shard.DecodeConfig(c.previous)
	}
	return config, previous, err
}

// MigrationCommand is a decoded command of shard migration, for tools that read
// a log.
type MigrationCommand struct {
	// Name is "take", "install", "release", "freeze", "redirect", "programs", "convert",
	// "setup", "setup changes", "shardmasters", "call off", "thaw", "seal", or "kind N" for an unknown kind.
	Name string
	// Config is the number of the config to which the command refers.
	Config uint64
	// Group is the source of an install or of a redirected stream, or the
	// target of a release or a freeze.
	Group shard.GroupID
	// Sources are the new sources of a redirected stream.
	Sources []Source
	// Batch is the number of the frozen batch. BatchBytes is the approximate
	// size of its shards.
	Batch      uint32
	BatchBytes int64
	// Taken is the new config. Previous is the config before it, or nil.
	Taken, Previous *shard.Config
	// Shardmasters are the addresses that a group gets with its conversion, or later.
	Shardmasters []string
	// Chunk is the head of the installed chunk, or nil if the chunk is damaged.
	// ChunkBytes is its size. The cursors alias the command.
	Chunk      *ChunkHead
	ChunkBytes int
}

var names = map[byte]string{
	kindTake: "take", kindInstall: "install", kindRelease: "release", kindFreeze: "freeze", kindRedirect: "redirect", KindPrograms: "programs",
	KindConvert: "convert", kindShardmasters: "shardmasters", KindSetup: "setup", KindSetupChanges: "setup changes",
	kindCallOff: "call off", kindThaw: "thaw", kindSeal: "seal",
}

// Describe decodes a command for a tool.
func (Format) Describe(command []byte) (MigrationCommand, error) {
	r := wire.NewReader(command)
	c := Command{Kind: readKind(r)}
	name, named := names[c.Kind]
	if named {
		c.readFields(r)
	} else {
		name = fmt.Sprintf("kind %d", c.Kind)
		r.Fixed(r.Len())
	}
	h := MigrationCommand{
		Name: name, Config: c.config, Group: c.to, Sources: c.sources, Batch: c.batch, BatchBytes: c.bytes, Taken: c.first, Shardmasters: c.shardmasters,
	}
	err := r.Close()
	switch {
	case err != nil:
	case c.Kind == kindTake:
		h.Taken, h.Previous, err = c.configs()
	case c.Kind == kindRedirect, c.Kind == kindCallOff:
		h.Group = c.from
	case c.Kind == kindInstall:
		h.Group, h.ChunkBytes = c.from, len(c.Payload)
		// A damaged chunk is no error here: every member refuses it alike.
		if head, _, err := ReadChunk(c.Payload); err == nil {
			h.Chunk = &head
		}
	}
	if err != nil {
		return MigrationCommand{}, fmt.Errorf("migration command: %w", err)
	}
	if h.Taken != nil {
		h.Config = h.Taken.Num
	}
	return h, nil
}

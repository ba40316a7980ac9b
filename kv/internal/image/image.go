// Package image has the format of the records in which a snapshot holds the state.
//
// A state may be far larger than the free memory, so it leaves and returns as a stream of small records. A
// [Writer] fills them. A [Reader] checks their order, because a damaged image must be refused as a whole, and
// never become a state that no log could reach. Both handle the keys themselves. Each other part of the state
// writes and reads its own records.
//
// The records of an image have this order:
//
//  1. state; files, in a member's snapshot with value files; options, if the group has any; users, unless nobody has edited them; settings, unless all are initial; penalties and scripting, if any;
//     source and switchover, if the group has had them; staged, for each record of a full copy that is arriving;
//     then programs: scripts by kind and age, libraries by name;
//     then, once the group has shared a program: ledger, and changes by number; then feed, while it is on;
//     then setup, once the group has shared a user or a setting; then tombstones, once it has removed a key;
//     then index, for each index by database and name, with its order and in a member's snapshot its postings; drops; pace
//  2. for each database with keys, removals or a swap: database, which number 0 has only
//     after a swap; keys, by shard and key; removals, by shard
//  3. sessions, by id; origins, by member
//  4. in a sharded group: the group; each incoming stream, with the received keys of
//     its unfinished shard; the leaving shards; each outgoing batch, with its
//     sessions and keys
//  5. end
//
// All numbers are little-endian.
//
// Every record begins with
//
//	0  kind      1 byte
//	1  reserved  3 bytes, zero
//	4  count     4 bytes: entries of a settings, penalties, programs, changes, keys, removals or sessions record; shards of an
//	             incoming, leaving or outgoing record; the format of a state record, which is
//	             3 at feature level 0.1, 4 at 0.2, 5 at 0.3, 6 at 0.4, 7 at 0.5, 8 at 0.6, 9 at 0.7, and then 10; 1 in the group record of a converted group; otherwise zero
//
// The rest depends on the kind:
//
//	state     slot u64, log time i64 (ns), session offset i64 (ms); from format 4 on: level u16
//	files     see [cold.RecordKind]; from feature level 0.4 on
//	options   see [groupopt.Stored.AppendRecord]; from feature level 0.3 on
//	users     see [acl.Users.Append]
//	settings  count times: name u32 + bytes, text of the value u32 + bytes
//	penalties see program.Penalties; from format 4 on
//	scripting see kv/internal/scripting/state.go; from format 4 on
//	source    see [upstream.State.Append]; from format 4 on
//	switchover  see [switchover.State.Append]; from feature level 0.3 on
//	staged    one record of the image of the copy, which has no source itself; from format 4 on
//	programs  count times: kind u8 (0: EVAL, 1: SCRIPT LOAD, 2: library), source u32 + bytes
//	ledger    number u64 of the last change, latest date i64 (ms), dates i64 of the last forgotten script and deletion
//	changes   count times: number u64, learned u8, a change (package program); only a dormant library has its source
//	feed      see kv/internal/replication/feed.go; from format 4 on
//	setup     see package setup; from feature level 0.3 on
//	tombstones  see [keyspace.Tombstones.Records]; from feature level 0.3 on
//	index     see package search; from feature level 0.3 on
//	postings  likewise
//	order, drop, pace  likewise; from feature level 0.4 on
//	database  number u8, slot u64 of the last SWAPDB (0: never)
//	keys      count times: changed u64 (slot), a part of an item (part.go) or a stub (stub.go)
//	removals  count times: shard u16, slot u64 of the last removal of a key
//	sessions  count times: a session (package session)
//	origin    see [origin.Table.Append]; from format 4 on
//	end       keys u64, sessions u64: total numbers
//	group     group u64, incarnation u16, detached u8, config u32 + bytes (empty: none);
//	          if converted, shardmasters u32, and for each: address u32 + bytes
//	incoming  config u64, target group u64, redirected u8, source, cursor u32 + bytes,
//	          count times: shard u16, awaited; after a call-off, floor u32
//	leaving   config u64, target, count times: shard u16, not frozen
//	outgoing  config u64, log time i64 (ns), session offset i64 (ms), batch u32, target,
//	          count times: shard u16; if sealed, the byte 1
//
// A source or target is: group u64, servers u32, and for each: address u32 +
// bytes.
package image

import (
	"errors"

	"diskv/internal/record"
	"diskv/internal/release"
	"diskv/internal/state/cold"
	"diskv/internal/state/groupopt"
	"diskv/internal/state/switchover"
	"diskv/internal/wire"
	"diskv/kv/internal/keyspace"
)

// The kinds of records. 0 is invalid.
const (
	State        = 1
	Keys         = 2
	Sessions     = 3
	End          = 4
	Group        = 5
	Incoming     = 6
	Leaving      = 7
	Outgoing     = 8
	Removals     = 9
	Programs     = 10
	Settings     = 11
	Database     = 12
	Users        = 15
	Origin       = 16
	Ledger       = 17
	Changes      = 18
	Setup        = 19
	Penalties    = 21
	Scripting    = 22
	Source       = 24
	Staged       = 25
	Switchover   = switchover.RecordKind
	Tombstones   = keyspace.TombstonesKind
	Feed         = 30
	Index        = 31
	Postings     = 32
	IndexOrder   = 33
	IndexDrop    = 34
	IndexPace    = 35
	DrainReserve = 37
	Options      = groupopt.RecordKind
	Files        = cold.RecordKind
)

var names = map[byte]string{
	State: "state", Keys: "keys", Sessions: "sessions", End: "end", Users: "users", Origin: "origin",
	Database: "database", Removals: "removals", Programs: "programs", Settings: "settings",
	Ledger: "ledger", Changes: "changes", Penalties: "restraints", Scripting: "scripting",
	Feed: "feed", Group: "group", Incoming: "incoming", Leaving: "leaving", Outgoing: "outgoing",
	Source: "source", Staged: "staged", Switchover: "switchover", Setup: "setup", Options: "options",
	Tombstones: "tombstones", Index: "index", Postings: "postings",
	IndexOrder: "order", IndexDrop: "drop", IndexPace: "pace", Files: "files", DrainReserve: "reserve",
}

// Name returns the word that tools print for a kind. It is empty for an unknown kind.
func Name(kind byte) string { return names[kind] }

// Overhead is the size of the state record, the end record, and the heads of two more.
const Overhead = 4*record.HeadBytes + 16 + 24

// The faults of a record. Chunks and commands of shard migration have them too.
var (
	ErrKind  = errors.New("unknown kind")
	ErrOrder = errors.New("out of order")
	ErrEntry = errors.New("value not allowed in an entry")
)

// Header is the content of the state record, with which an image begins.
type Header struct {
	Slot          uint64
	LogTime       int64 // ns
	SessionOffset int64 // ms
	Level         release.Level
}

// The formats of images. Each level has its own, because an older release takes an unknown record or value for damage.
const (
	oldestFormat    = 3
	formatWithLevel = 4
	thirdFormat     = 5
	fourthFormat    = 6
	fifthFormat     = 7
	sixthFormat     = 8
	seventhFormat   = 9
	newestFormat    = 10
)

// formatAt returns the format of the images of a feature level.
func formatAt(level release.Level) uint32 {
	switch {
	case level >= release.EighthImages:
		return newestFormat
	case level >= release.SeventhImages:
		return seventhFormat
	case level >= release.SixthImages:
		return sixthFormat
	case level >= release.FifthImages:
		return fifthFormat
	case level >= release.FourthImages:
		return fourthFormat
	case level >= release.ThirdImages:
		return thirdFormat
	case level >= release.LevelInImages:
		return formatWithLevel
	}
	return oldestFormat
}

// ReadHeader reads a state record, whose count is the format.
func ReadHeader(in *wire.Reader, format uint32) Header {
	if format < oldestFormat || format > newestFormat {
		in.Fail(record.ErrFormat)
	}
	h := Header{in.Uint64(), in.Int64(), in.Int64(), release.Initial}
	if format != oldestFormat {
		h.Level = release.Level(in.Uint16())
		if formatAt(h.Level) != format {
			in.Fail(ErrEntry)
		}
	}
	return h
}

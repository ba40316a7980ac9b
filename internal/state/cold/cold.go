// Package cold has the terms on which a state machine keeps values on disk.
//
// With the setting values-on-disk, a value of 128 bytes to 1 MiB may move into an immutable value file. That is a
// spill. A stub with the value's [Ref] then takes its place in the B-tree. Each member decides alone what it spills, so no reply,
// price or digest depends on where a value is.
//
// Three parties meet here, and none sees the others:
//
//   - The [Machine] owns the stubs, the cache and the table of files. It decides what to read and to write.
//   - The [Disk] owns the bytes of the files.
//   - The replica decides when that happens. It gives each [Fetch] and [Spill] to a worker, so that its loop never waits for the disk.
//
// Invariants:
//  1. A file is durable before any stub refers to it.
//  2. No byte of a file reaches a command or another file before it has matched the checksum in its stub.
//  3. A machine releases a file only after a walk over all its keys has found no stub of it. A copy of the values is
//     no proof, because EXPIRE or SWAPDB may have moved a stub meanwhile.
//  4. A disk removes a file only if no machine uses it, and no kept snapshot names it.
//  5. Only a step that the replica runs may wait for a value. Every reader gets a missing value as an error: see [Await].
package cold

import "errors"

// The lengths of the values that may spill, in bytes. They belong to the log format.
const (
	MinValue = 128
	MaxValue = 1 << 20
)

// Defaults of [Config].
const (
	DefaultMinData   = 32 << 20
	DefaultFileBytes = 64 << 20
)

// Config connects a machine with a disk.
type Config struct {
	Disk Disk
	// Memory is the data limit of this process in bytes. Unspilled and cached values share what the rest of the state
	// leaves of it. 0 means no limit.
	Memory int64
	// MinData is the size of the state below which nothing spills, so that small directories stay small.
	MinData int64
	// FileBytes is the size at which a file is full.
	FileBytes int64
	// Starts marks the machine of a member until [Machine.OnMiss]. The log that it replays may turn the setting on, after
	// a snapshot that does not fit into Memory. So such a machine also spills without the setting.
	Starts bool
	// Overflow is the size of a tool's state above which it spills without the setting. 0 means never.
	Overflow int64
	// Omit lets a repair leave keys with stubs, and blocks of lists, out of a restore. It gets their reads, and may be nil.
	Omit func(*Fetch) bool
	// LateIndexes makes a restore leave the search indexes to [Machine.Complete]. They read documents, and a member can get
	// a damaged one only after its start.
	LateIndexes bool
	// Snapshots has the values that the keys had earlier. It may be nil.
	Snapshots Snapshots
	// Remains lists the files of the disks that the member has lost, the newest first. Any goroutine may call it. It may be nil.
	Remains func() []Snapshots
}

// Machine is the side of a state machine that has to do with value files. Only the owner of the state may call it. All
// methods except Spill, Renamed, UpkeepNeeds and UpkeepDeletes may also be called while a command pauses.
type Machine interface {
	// Attach gives a new machine its disk. Without one it keeps all values in memory.
	Attach(Config)
	// Attached returns the present Config.
	Attached() Config
	// LimitMemory changes [Config.Memory].
	LimitMemory(bytes int64)
	// LimitDisk sets the terms for the next cleaning.
	LimitDisk(Room)
	// Active reports whether the setting is on, or files are left. If not, no other method has anything to do.
	Active() bool
	// Spared returns the part of the state's size that does not count toward the data limit of the members. It follows
	// from the state alone, and is 0 without the setting.
	Spared() int64
	// SnapshotBytes returns the approximate size of a snapshot with stubs, right after a spill.
	SnapshotBytes() int64
	// Stats returns the present figures.
	Stats() Stats
	// Turnover returns some of them, in a time that does not depend on the number of files.
	Turnover() Turnover
	// Rewrites returns the size of the values in files that a command declares and would load. A write makes a spill store them again.
	Rewrites(command []byte) int64

	// OnMiss sets the function that gets the values which are not in memory. Without one, the machine reads them itself.
	OnMiss(Await)
	// Needs appends a new fetch for each value that a command of the log or a query declares, would load, and would miss. It stops after
	// about limit bytes.
	Needs(dst []*Fetch, command []byte, limit int) []*Fetch
	// HoldBack returns the reply that makes the member of a command submit it again, or nil if that member expects no such reply.
	HoldBack(command []byte) (reply []byte)
	// HasUpkeep reports whether the upkeep of a slot may load values. That is its work beside the commands: expiry, and a step in the
	// scan or the drop of a search index.
	HasUpkeep() bool
	// UpkeepNeeds is Needs for the upkeep of the next slot, which has a log time in ns and a number of commands.
	UpkeepNeeds(logTime int64, commands, limit int) []*Fetch
	// UpkeepDeletes reports whether the upkeep of later slots may delete a key that has not expired, in any database. Unlike
	// the needs it is no guess, because reads rely on it.
	UpkeepDeletes(key []byte) bool
	// Supply takes a fetch that has its Value, which it then drops. The value stays in memory at least until Release.
	Supply(*Fetch)
	// Release ends a Supply. It ignores a fetch that was not supplied, or is released already.
	Release(*Fetch)
	// Find returns a fetch for a value that some member has lost, or nil if its key has changed. It has its Value
	// already if that is in memory.
	Find(Name) *Fetch
	// Database returns the number of the database that has such a value on disk, or 0 if none has.
	Database(Name) int
	// Saved returns the search in [Config.Snapshots], or nil. It outlives the machine.
	Saved() Search
	// Rerun returns the search that computes values from the newest of [Config.Snapshots] and the log after it. It passes over the
	// values that are damaged there, and also searches [Config.Remains]. It outlives the machine too.
	Rerun(logOf func(Snapshots) Log) Search
	// Renamed returns a search in the present state that goes by the content, whatever the key and the slot. It must run exactly once.
	Renamed() Search
	// Incomplete reports whether [Config.LateIndexes] has left work. The machine must run nothing else before Complete.
	Incomplete() bool
	// Complete does that work as a logged step.
	Complete()
	// Postponed reports whether [Await] has ended the last query with [ErrLater].
	Postponed() bool
	// Audit begins a check of all values in files. It walks over all keys at once. A paused command must never go on afterwards.
	Audit() Audit
	// Failure returns the error for which a logged step has found no value, or nil. The state is useless then.
	Failure() error

	// Pressure says how urgent a spill is.
	Pressure() Pressure
	// Spill begins a spill between two slots, whatever the pressure. It returns nil if there is nothing to do, or one is under way.
	Spill() Spill
}

// Audit reads the next few values of a machine, and returns the damaged ones, up to about limit bytes. Any one goroutine at a time may call it.
type Audit func(limit int) (damaged []*Fetch, done bool)

// Await gets fetches in the middle of a query, or of a logged step: a command, or the beginning of a slot. The step
// needs the first one now, and probably the others later. After a pause, it may call the methods that [Machine] allows then.
//
// After nil, the first fetch is supplied, and not released yet. Any error ends the step, and reaches the reader of the value
// unchanged: [ErrLater], [ErrDropped], or a [*DamageError]. After an error in a logged step the state is useless.
type Await func(fetches []*Fetch, logged bool) error

var (
	// ErrLater means that the value is not in memory, and that its reader cannot wait. A query ends without an answer or an
	// effect, so that it can run again. A logged step never gets this error.
	ErrLater = errors.New("a value is not in memory")
	// ErrDropped means that the replica has given up the step that waited.
	ErrDropped = errors.New("the read of a value was given up")
)

// Room is the disk space for the cleaning of files. The zero value sets no limit.
type Room struct {
	Known bool
	Bytes int64 // that a cleaning may copy
	// The disk is nearly low, or low. Less garbage is then worth a cleaning.
	Crowded, Low bool
	// Unspilled is the size up to which changed values stay in memory, and so in the snapshots, if the memory allows it.
	Unspilled int64
	// LastResort replaces Bytes on a low disk if no file fits into those. It is for one file that frees at least twice as much.
	LastResort int64
}

// Pressure is the need for a spill.
type Pressure uint8

// The degrees of pressure.
const (
	// Calm needs no spill, except before a snapshot.
	Calm Pressure = iota
	// Due means that memory is getting short, or that files have much garbage, are damaged, or must go after the end of the setting.
	Due
	// Full means that further writes should wait for a spill.
	Full
)

// Spill moves values into new files: from memory, and out of files with much garbage or with damage. After the end of the
// setting it moves them back into memory. Its user calls Work and Adopt in turns, until Adopt says that it is done.
type Spill interface {
	// Work does the disk work for the next step, which is at most one file. Any goroutine may call it.
	Work()
	// Adopt changes the machine that has begun the spill, within some milliseconds. Its owner calls it while no
	// command runs or pauses, also if the machine has dropped its keys.
	Adopt() (done bool)
	// Result describes a spill that is done.
	Result() Result
}

// Result is the outcome of a [Spill].
type Result struct {
	// Err is the failure of a write. The values have stayed where they were.
	Err error
	// Damaged has the first values that could not be read. Their files stay until a later spill can read them,
	// or their keys have changed. They cause no further pressure.
	Damaged []*Fetch
	// Released is the size of the files that the state no longer needs. The next snapshot lets the disk remove them.
	Released int64
	// ReleasedDamaged says that one of these files is damaged, so that the newest snapshot is unsound.
	ReleasedDamaged bool
}

// SpillNow runs a whole spill on the goroutine of the machine's owner, as a replay does.
func SpillNow(m Machine) Result {
	s := m.Spill()
	if s == nil {
		return Result{}
	}
	for done := false; !done; done = s.Adopt() {
		s.Work()
	}
	return s.Result()
}

// Stats describes the values of one member. Sizes are in bytes, and totals begin with the machine.
type Stats struct {
	On            bool // the setting
	Files         int
	DamagedFiles  int
	FileBytes     int64
	ColdBytes     int64 // of the values with stubs; the rest of the files is garbage
	Spillable     int64 // of all values that may spill, also without the setting
	Sparable      int64 // what [Machine.Spared] is with the setting, also without it
	CleaningBytes int64 // that one cleaning usually copies
	CachedBytes   int64
	HeapBytes     int64 // the share of the state's logical size that is in this process, with the cache

	Reads     int64 // total of the values that commands have opened while the machine was active
	ColdReads int64 // total of the values that were read from files for them
	Spilled   int64 // total written from memory
	Cleaned   int64 // total copied between files
}

// Turnover describes the values that may spill, in bytes.
type Turnover struct {
	Unspilled, Cold  int64
	Spilled, Cleaned int64 // see [Stats]
}

// Total returns the bytes that spills have written, or are about to write.
func (t Turnover) Total() int64 { return t.Spilled + t.Unspilled }

// Garbage returns the bytes of the files that no key needs.
func (s *Stats) Garbage() int64 { return max(s.FileBytes-s.ColdBytes, 0) }

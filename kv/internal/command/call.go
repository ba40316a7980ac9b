package command

import (
	"bytes"
	"slices"

	"diskv/internal/data/hll"
	"diskv/internal/data/stream"
	"diskv/internal/redis/acl"
	"diskv/internal/redis/deeppaths"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// Error replies, in the words of Redis 7.0 where Redis has the same error.
const (
	ErrWrongType     = "WRONGTYPE Operation against a key holding the wrong kind of value"
	ErrSyntax        = "ERR syntax error"
	ErrNotInteger    = "ERR value is not an integer or out of range"
	ErrNotFloat      = "ERR value is not a valid float"
	ErrNotFinite     = "ERR increment would produce NaN or Infinity"
	ErrOffset        = "ERR offset is out of range"
	ErrNoSuchKey     = "ERR no such key"
	ErrSameKey       = "ERR source and destination objects are the same"
	ErrRangeLimit    = "ERR LIMIT must be positive"
	ErrShard         = "ERR Invalid slot"
	ErrShardOrCount  = "ERR Invalid slot or number of keys"
	ErrNoLFU         = "ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note that when switching between policies at runtime LRU and LFU data will take some time to adjust."
	ErrLCSOptions    = "ERR If you want both the length and indexes, please just use IDX."
	ErrLCSMemory     = verdict.LCSTooLarge
	ErrNotInt32      = "ERR value is out of range, value must between -2147483648 and 2147483647"
	ErrDBIndex       = "ERR DB index is out of range"
	ErrSelectSharded = "ERR SELECT is not allowed in cluster mode"
	ErrNestedDB      = "ERR DISKV.DB must be the outermost command"
	ErrOverflow      = "ERR increment or decrement would overflow"
	ErrDecrOverflow  = "ERR decrement would overflow"
	ErrCursor        = "ERR invalid cursor"
	ErrCrossSlot     = "CROSSSLOT Keys in request don't hash to the same slot"
	ErrValueTooLarge = verdict.ValueTooLarge
	ErrExpireNX      = "ERR NX and XX, GT or LT options at the same time are not compatible"
	ErrExpireGTLT    = "ERR GT and LT options at the same time are not compatible"
	ErrKeyTooLarge   = verdict.KeyTooLarge
	ErrNested        = "ERR DISKV.ONCE cannot be nested"
	ErrOnceNotLogged = "ERR DISKV.ONCE cannot wrap a command that bypasses the log"
	ErrQueryOnly     = "ERR internal error: this command cannot go through the log"
	ErrNeedsLog      = "ERR the command needs the log"
	ErrNotARead      = "ERR internal error: not a read"
	ErrOnceKeyless   = "ERR DISKV.ONCE needs a write, or a command with keys"
	ErrOnceSeq       = "ERR DISKV.ONCE needs a positive operation number"
)

// Call is one execution of a command, or a check of its arguments without the
// state.
type Call struct {
	Env        Env                                       // nil during a check
	Space      *keyspace.Space                           // takes the changes; nil on a view, where only reads run
	DBs        *[keyspace.MaxDatabases]keyspace.Database // of the space or the view
	Settings   *Settings                                 // read-only
	Level      release.Level                             // 0 in a check that does not know it
	Needed     release.Level                             // by the options; see [Call.Uses]
	DB         *keyspace.Database                        // the selected one
	Spec       *Spec
	Args       [][]byte
	Out        []byte    // the reply is appended here
	Shard      shard.ID  // of the first key
	Crossed    bool      // other keys are in other shards
	User       *acl.User // nil if it was deleted
	Restricted bool      // commands need a check against User
	Mode       Mode
	// Logged marks a command of the log, and the look of a leader at its keys.
	Logged   bool
	NoTouch  bool    // the command does not count as an access to its keys
	Inspects bool    // a leader looks at the keys of a blocked client, which never reads the disk, and so pays for no value
	Waiting  bool    // the command is an attempt for a blocked client
	Wait     *Demand // if set, the check of a blocking command describes it here
	// Log is the log time. Now decides which keys have expired. In a query it
	// may be later than Log, otherwise both are equal. Both are in ms.
	Log, Now   int64
	NowIsBound bool // Now is only an upper bound; see [Call.Present]
	MustRetry  bool // the answer depends on a key that expires between Log and Now, or that waiters must get first
	MaxValue   int
	Databases  int          // the command may name databases below this number
	Budget     *work.Budget // nil during a check
	Lookups    *Lookups     // the same
	// WrongType is set by the first value of a wrong type. The command then
	// changes nothing more, and [Call.Run] replaces its reply.
	WrongType bool
	// MaySendBack marks a logged read that runs again as a query if it overdraws its budget.
	MaySendBack bool
	// InScript marks a command that a script has called.
	InScript bool
	// StopsAtChange marks a write in a dry run that must call [Call.NeedLog] before its first change.
	StopsAtChange bool
	// Cold marks a command of a script that has met a huge hash, set or sorted set.
	Cold bool
	// FewReplicas refuses writes, because fewer replicas than min-replicas-to-write are online.
	FewReplicas bool
	// LowDisk refuses a script that needs more space. Outside the log it marks a trial on a low disk.
	LowDisk bool
	// FromSource marks a command of the server that the group follows. Nothing has expired for
	// it, because that server sends a deletion when its own clock says so.
	FromSource bool
	// FromValkey gives the JSON edits of such a command the meaning of Valkey.
	FromValkey bool
	// DeepPaths says whether such edits create the missing objects of their paths. CreatedPaths means that one has.
	DeepPaths    deeppaths.Setting
	CreatedPaths bool
	// Moved has the elements of an LMOVEM for its echo, in the order of their pushes.
	Moved [][]byte
	// Searched marks a query whose only key has been looked up. Found is its item, or zero.
	Searched bool
	Found    keyspace.Item
	// Sink takes the reply of a read on a view in parts, and keeps none; see [Call.Spill]. It is
	// nil for all other calls.
	Sink func(part []byte)
	// Estimates has the results of PFCOUNT in the present script.
	Estimates hll.Estimates
	// Recent has those of earlier commands, and saves time but no work. It is nil on a view.
	Recent *hll.Recent
	// RecentNodes has the measurements of earlier approximate trims, in the same way.
	RecentNodes *stream.Recent
	// Scratch takes the key of one search in a collection.
	Scratch [48]byte
}

// Demand describes the elements for which a blocking command waits.
type Demand struct {
	Timeout int64    // ms; 0: none
	Keys    [][]byte // that have the elements
	Least   int64    // it takes nothing from a key with fewer elements
	Count   int64    // the most elements that the command takes
	Target  [][]byte // the key that gets the elements, if there is one
	AtLast  bool     // it takes from the tail of a list
}

// Run executes or checks a command. It frees the working memory that the command has held. The
// reply stays counted, unless a script or a sink takes it.
func (c *Call) Run(spec *Spec) {
	c.Spec = spec
	if c.Checking() {
		if spec.Flags&ArityOnly == 0 {
			spec.run(c)
		}
		return
	}
	before := len(c.Out)
	if before > work.StepBytes { // of a transaction: the built-in append must not be the one to copy it
		c.Out = c.Budget.Grow(c.Out, PartBytes)
	}
	c.Budget.Enter()
	spec.run(c)
	c.Budget.Leave()
	if c.WrongType {
		c.Out, c.WrongType = resp.AppendError(c.Out[:before], ErrWrongType), false
	}
	if spec.Flags&(Write|Pops|Blocking) == Write && c.Space.Journal.Note != nil {
		c.noteAsked(spec, c.Out[min(before, len(c.Out)):])
	}
	if !c.InScript && c.Sink == nil {
		c.Budget.Keep(replyCopies * (len(c.Out) - before))
	}
}

// NeedLog ends a trial. Its member then submits the command.
func (c *Call) NeedLog() { c.Budget.Abandon(ErrNeedsLog) }

// Checking reports whether c only checks the arguments.
func (c *Call) Checking() bool { return c.Env == nil }

// Spend takes work from the command's budget. It returns false if the command
// must stop: the budget is overdrawn, or a value has the wrong type.
func (c *Call) Spend(work int) bool { return !c.WrongType && c.Budget.Spend(work) }

// ShardOf returns the shard of one of the command's keys.
func (c *Call) ShardOf(key []byte) shard.ID {
	if !c.Crossed {
		return c.Shard
	}
	c.Spend(work.Hash * len(key))
	return shard.Of(key)
}

// Peek is [Call.Get] for a command that does not need the value, so the item may be cold.
func (c *Call) Peek(key []byte) (keyspace.Item, bool) {
	if !c.Spend(c.Budget.Find(key)) {
		return keyspace.Item{}, false
	}
	c.MustRetry = c.MustRetry || c.Withheld(key)
	it, ok := c.Found, c.Found != keyspace.Item{}
	if !c.Searched || !bytes.Equal(key, c.Args[1]) {
		it, ok = c.DB.Get(c.ShardOf(key), key)
	}
	if !ok || !c.Exists(it) {
		if c.reads() {
			c.Lookups.Misses++
			c.Notify(missEvents, "keymiss", key)
		}
		return keyspace.Item{}, false
	}
	if c.reads() {
		c.Lookups.Hits++
	}
	if c.InScript && scattered(it) {
		c.Cold = true
	}
	if !c.NoTouch && c.Spec.Flags&NoTouch == 0 {
		c.Env.Access(c, it, it)
	}
	return it, true
}

// scattered reports whether an item is a collection that outgrows the cache, and whose commands do not stay at its ends.
func scattered(it keyspace.Item) bool {
	kind, large := it.Kind(), it.Piece.Tree()
	return large != nil && large.Bytes() >= work.ColdBytes && (kind == keyspace.TypeHash || kind == keyspace.TypeSet || kind == keyspace.TypeZSet)
}

// reads reports whether the command looks its keys up for their values. The conditions of EXEC count as no reads.
func (c *Call) reads() bool {
	return c.Spec.Flags&(ReadOnly|HasConditions) == ReadOnly || c.Spec.Flags&ReturnsOld != 0 && c.Spec.reply.values(c.Args) > 0
}

// Lookups counts the keys that reads have found, and those that they have not.
type Lookups struct {
	Hits, Misses int64
	Opened       int64 // values of any command, with values-on-disk
	Fetched      int64 // those that a view has read from files
}

// Add adds the counts of other reads.
func (l *Lookups) Add(more Lookups) {
	l.Hits += more.Hits
	l.Misses += more.Misses
	l.Opened += more.Opened
	l.Fetched += more.Fetched
}

// The numbers of keys in one prefetch.
const minPrefetched, maxPrefetched = 4, 64

// Ahead precedes the work on each key of a command whose keys are every step-th argument from the
// first on. i is the position of the key. Ahead prefetches the keys in groups.
func (c *Call) Ahead(i, step int) {
	rest := c.Args[i:]
	if (i-1)%(maxPrefetched*step) == 0 && len(rest) >= minPrefetched*step && !c.Budget.Overdrawn() {
		c.Env.Prefetch(c.DB, rest[:min(len(rest), maxPrefetched*step)], step)
	}
}

// Typed returns the item of a key like Get. A value of another type ends the
// command with WRONGTYPE. A command reads all keys in this way before its first
// change.
func (c *Call) Typed(key []byte, want keyspace.Type) (keyspace.Item, bool) {
	it, ok := c.Peek(key)
	if ok && it.Kind() != want {
		c.WrongType = true
		return keyspace.Item{}, false
	}
	if !ok || c.ready(it) {
		return it, ok
	}
	return c.Load(it)
}

// GetString returns the item of a key that must hold a string.
func (c *Call) GetString(key []byte) (keyspace.Item, bool) { return c.Typed(key, keyspace.TypeString) }

// Alive reports whether a key with the given expiry exists. If the key expires
// between Log and Now, Alive marks the answer as open.
func (c *Call) Alive(expiry int64) bool {
	if expiry == 0 || expiry > c.Now || c.FromSource {
		return true
	}
	if expiry > c.Log {
		c.MustRetry = true
	}
	return false
}

// Present returns Now for a reply that shows the time. If that is only an upper bound, it marks the answer as open.
func (c *Call) Present() int64 {
	c.MustRetry = c.MustRetry || c.NowIsBound
	return c.Now
}

// Passed reports whether a new expiry deletes its key or field at once; 0 means never.
func (c *Call) Passed(expiry int64) bool {
	return expiry != 0 && expiry <= c.Now && (!c.FromSource || expiry < 0)
}

// Store sets a key to a string. The expiry must not have passed.
func (c *Call) Store(key, value []byte, expiry int64) {
	if c.Spend(c.Budget.Find(key)) && c.SpendBytes(len(value)) && c.Budget.Hold(len(value)) {
		c.Put(c.NewString(key, value, expiry))
	}
}

// Assign is Store with the events of SET. If the expiry has passed, it removes the key.
func (c *Call) Assign(key, value []byte, expiry int64) {
	if c.Passed(expiry) {
		c.MustRetry = c.MustRetry || !c.Logged && expiry > c.Log // in the log it may not have passed yet
		c.expire(key)
		return
	}
	c.Set(key, value, expiry)
	if expiry != 0 {
		c.Notify(GenericEvents, "expire", key)
	}
}

// Set is Store with the events of a SET that keeps the expiry.
func (c *Call) Set(key, value []byte, expiry int64) {
	if c.Settings.Events == 0 {
		c.Store(key, value, expiry)
		return
	}
	old := c.Replacing(key)
	c.Store(key, value, expiry)
	c.NotifyReplaced(old, key, keyspace.TypeString)
	c.Notify(StringEvents, "set", key)
}

// StoreCopy sets a key to the value and expiry of an item. Both share a large value.
func (c *Call) StoreCopy(key []byte, of keyspace.Item) {
	defer c.NotifyReplaced(c.Replacing(key), key, of.Kind())
	c.Note(key, keyspace.Discarded)
	c.notifyRecreated(key)
	switch {
	case !c.Spend(c.Budget.Find(key) + c.Prices().Bytes(of.FlatLen())):
	case of.IsSealed():
		c.ShareTrees()
		c.put(keyspace.NewSealed(key, new(of.Sealed()), of.Expiry()), (*keyspace.Space).PutShared)
	case of.Large() != nil:
		c.ShareTrees()
		c.Budget.Share(of.Key())
		c.put(keyspace.NewLarge(of.Kind(), key, of.Large(), of.Expiry()), (*keyspace.Space).PutShared)
	default:
		c.Put(keyspace.NewItem(of.Kind(), key, of.Flat(), of.Expiry()))
	}
}

// ShareTrees precedes the storage of a tree that may have nodes of another key.
func (c *Call) ShareTrees() {
	c.Space.ShareTrees()
	if e := c.echoer(); e != nil {
		e.Sharing()
	}
}

// Put stores an item. The caller has already spent the work for it.
func (c *Call) Put(it keyspace.Item) { c.put(it, (*keyspace.Space).Put) }

func (c *Call) put(it keyspace.Item, into func(*keyspace.Space, *keyspace.Database, shard.ID, keyspace.Item) (keyspace.Item, bool)) {
	c.Budget.Share(it.Key())
	c.putEdited(it, into)
}

// putEdited is put for a string whose private pages stay private.
func (c *Call) putEdited(it keyspace.Item, into func(*keyspace.Space, *keyspace.Database, shard.ID, keyspace.Item) (keyspace.Item, bool)) {
	if !c.Settings.Policy.LFU() {
		it.Touch(c.Now)
	} else if before, ok := c.DB.Get(c.ShardOf(it.Key()), it.Key()); ok {
		c.Env.Access(c, it, before)
	} else {
		it.Touch(c.Now)
	}
	old, existed := into(c.Space, c.DB, c.ShardOf(it.Key()), it)
	c.Budget.Appended = nil
	c.notifyPut(it.Key(), old, existed)
}

// Remove removes a key and reports whether the key existed.
func (c *Call) Remove(key []byte) bool {
	if !c.Spend(c.Budget.Find(key)) {
		return false
	}
	c.Budget.Appended = nil
	c.Budget.Share(key)
	old, existed := c.Space.Remove(c.DB, c.ShardOf(key), key)
	if existed && !c.Exists(old) {
		c.notifyGone(old)
		return false
	}
	return existed
}

// Del is Remove with the event of DEL.
func (c *Call) Del(key []byte) bool {
	existed := c.Remove(key)
	if existed {
		c.Notify(GenericEvents, "del", key)
	}
	return existed
}

// expire removes a key whose new expiry has passed. At feature level 0.1 that is a DEL.
func (c *Call) expire(key []byte) {
	if !c.Has(release.ExpiredOnWrite) {
		c.Del(key)
	} else if c.Remove(key) {
		c.Space.Journal.ExpiredKeys++
		c.Notify(ExpiredEvents, "expired", key)
	}
}

// SetExpiry gives an item a new expiry; 0 means never. If the expiry has already
// passed, it removes the key.
func (c *Call) SetExpiry(it keyspace.Item, expiry int64) {
	if c.Passed(expiry) {
		c.expire(it.Key())
		return
	}
	if expiry != 0 {
		c.Notify(GenericEvents, "expire", it.Key())
	} else if it.Expiry() != 0 {
		c.Notify(GenericEvents, "persist", it.Key())
	}
	cost := c.Prices().Again
	if n := it.FlatLen(); n < SmallString && c.Has(release.CheapLoops) {
		cost += c.Prices().Bytes(n) // the value shares its memory with the expiry
	}
	if c.Spend(cost) {
		c.Space.SetExpiry(c.DB, c.ShardOf(it.Key()), it, expiry) // keeps the spare capacity for APPEND
	}
}

// Going reports whether the command may continue; see [Call.Spend].
func (c *Call) Going() bool { return c.Spend(0) }

// Use makes the call continue in a database.
func (c *Call) Use(db *keyspace.Database) {
	if c.DB != db {
		c.DB = db
		c.Budget.ForgetKeys()
	}
}

// Note tells a history what the command does to a key of the selected database. It has no effect on the state.
func (c *Call) Note(key []byte, act keyspace.Act) {
	c.Space.Journal.Acts |= act
	if note := c.Space.Journal.Note; note != nil {
		note(c.DB.Number, key, act)
	}
}

// noteAsked tells a history of the keys that a write was to change, unless its reply is an error.
func (c *Call) noteAsked(spec *Spec, reply []byte) {
	if FailedAt(reply, 0) {
		return
	}
	for n, key := range spec.ownKeys(c.Args) {
		if !slices.Contains(spec.KeyFlags(c.Args, n), "RO") {
			c.Space.Journal.Note(c.DB.Number, key, keyspace.Asked)
		}
	}
}

// NoteAdded tells a history that the command has added members to a key, unless it has failed.
func (c *Call) NoteAdded(key []byte) {
	if c.Space.Journal.Note != nil && !c.WrongType {
		c.Note(key, keyspace.Added)
	}
}

// TriesOnLowDisk reports whether the call is a trial on a low disk, which is undone if it changes anything.
func (c *Call) TriesOnLowDisk() bool { return c.LowDisk && !c.Logged }

// Mode is the way in which a command runs. Only the log may change the state.
type Mode uint8

// The modes. The last three are *dry runs*: they execute a write outside the log, and undo it.
const (
	// Query is a read with its whole budget.
	Query Mode = iota
	// InLog is a command of the log, which every member runs.
	InLog
	// FirstTry is a read that starts again on a view if it takes long.
	FirstTry
	// Rider is a read between two commands of a slot.
	Rider
	// Trial asks whether a query can answer a write, because it changes nothing.
	Trial
	// Probe asks only whether a write would change anything.
	Probe
	// Rehearsal runs scripts to their end, and asks whether a low disk would refuse them.
	Rehearsal
)

// IsDry reports whether the mode is that of a dry run.
func (m Mode) IsDry() bool { return m >= Trial }

// Withheld reports whether blocked clients must get the elements of a key before the call sees it. Within a slot they have no such right.
func (c *Call) Withheld(key []byte) bool {
	return !c.Logged && c.Mode != Rider && c.Env.Withholds(c.DB.Number, key)
}

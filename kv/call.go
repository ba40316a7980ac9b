package kv

import (
	"math"

	"diskv/internal/acl"
	"diskv/internal/resp"
	"diskv/shard"
)

// Error replies, in the words of Redis 7.0 where Redis has the same error.
const (
	errWrongType     = "WRONGTYPE Operation against a key holding the wrong kind of value"
	errSyntax        = "ERR syntax error"
	errNotInteger    = "ERR value is not an integer or out of range"
	errNotFloat      = "ERR value is not a valid float"
	errNotFinite     = "ERR increment would produce NaN or Infinity"
	errOffset        = "ERR offset is out of range"
	errNoSuchKey     = "ERR no such key"
	errSameKey       = "ERR source and destination objects are the same"
	errRangeLimit    = "ERR LIMIT must be positive"
	errShard         = "ERR Invalid slot"
	errShardOrCount  = "ERR Invalid slot or number of keys"
	errNoLFU         = "ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note that when switching between policies at runtime LRU and LFU data will take some time to adjust."
	errLCSOptions    = "ERR If you want both the length and indexes, please just use IDX."
	errLCSMemory     = "ERR Insufficient memory, transient memory for LCS exceeds max-value-bytes"
	errNotInt32      = "ERR value is out of range, value must between -2147483648 and 2147483647"
	errDBIndex       = "ERR DB index is out of range"
	errSelectSharded = "ERR SELECT is not allowed in cluster mode"
	errNestedDB      = "ERR DISKV.DB must be the outermost command"
	errOverflow      = "ERR increment or decrement would overflow"
	errDecrOverflow  = "ERR decrement would overflow"
	errCursor        = "ERR invalid cursor"
	errCrossSlot     = "CROSSSLOT Keys in request don't hash to the same slot"
	errValueTooLarge = "ERR string exceeds maximum allowed size (max-value-bytes)"
	errExpireNX      = "ERR NX and XX, GT or LT options at the same time are not compatible"
	errExpireGTLT    = "ERR GT and LT options at the same time are not compatible"
	errKeyTooLarge   = "ERR key exceeds maximum allowed size (65536 bytes)"
	errNested        = "ERR DISKV.ONCE cannot be nested"
	errOnceNotLogged = "ERR DISKV.ONCE cannot wrap a command that bypasses the log"
	errQueryOnly     = "ERR internal error: this command cannot go through the log"
	errNotARead      = "ERR internal error: not a read"
	errOnceKeyless   = "ERR DISKV.ONCE needs a write, or a command with keys"
	errOnceSeq       = "ERR DISKV.ONCE needs a positive operation number"
)

// call is one execution of a command, or a check of its arguments without the
// state.
type call struct {
	s          *Store    // nil during a check
	db         *database // the selected one
	spec       *Spec
	args       [][]byte
	out        []byte    // the reply is appended here
	shard      shard.ID  // of the first key
	crossed    bool      // other keys are in other shards
	user       *acl.User // nil if it was deleted
	restricted bool      // commands need a check against user
	// logged marks a command of the log. It is false for a query.
	logged  bool
	noTouch bool  // see [Command]
	waiting bool  // see [Command]
	wait    *Wait // if set, the check of a blocking command describes it here
	// log is the log time. now decides which keys have expired. In a query it
	// may be later than log, otherwise both are equal. Both are in ms.
	log, now  int64
	open      bool // the answer depends on a key that expires between log and now, or that waiters are due
	maxValue  int
	databases int     // the command may name databases below this number
	budget    *budget // nil during a check
	// wrongType is set by the first value of a wrong type. The command then
	// changes nothing more, and [call.run] replaces its reply.
	wrongType bool
	// inScript marks a command that a script has called.
	inScript bool
	// fewReplicas is [Command.FewReplicas].
	fewReplicas bool
}

// run executes or checks a command.
func (c *call) run(spec *Spec) {
	before := len(c.out)
	c.spec = spec
	spec.run(c)
	if c.wrongType {
		c.out, c.wrongType = resp.AppendError(c.out[:before], errWrongType), false
	}
}

// checking reports whether c only checks the arguments.
func (c *call) checking() bool { return c.s == nil }

// fail appends an error reply.
func (c *call) fail(text string) { c.out = resp.AppendError(c.out, text) }

// spend takes work from the command's budget. It returns false if the command
// must stop: the budget is overdrawn, or a value has the wrong type.
func (c *call) spend(work int) bool { return !c.wrongType && c.budget.spend(work) }

// room spends the budget for n bytes of reply and makes room for them. It
// returns false if the budget is overdrawn.
func (c *call) room(n int) bool {
	if !c.spend(workReply * n) {
		return false
	}
	if cap(c.out)-len(c.out) < n {
		// Doubling copies a large reply less often than append does.
		bigger := make([]byte, len(c.out), max(2*len(c.out), len(c.out)+n))
		copy(bigger, c.out)
		c.out = bigger
	}
	return true
}

// shardOf returns the shard of one of the command's keys.
func (c *call) shardOf(key []byte) shard.ID {
	if !c.crossed {
		return c.shard
	}
	c.spend(workHash * len(key))
	return shard.Of(key)
}

// get returns the item of a key, whatever its type, unless the key is absent or
// expired.
func (c *call) get(key []byte) (item, bool) {
	if !c.spend(c.budget.find(key)) {
		return item{}, false
	}
	c.open = c.open || !c.logged && c.s.waiters.withholds(c.db.number, key)
	it, ok := c.db.get(c.shardOf(key), key)
	if !ok || !c.alive(it.expiry()) {
		if c.s.events&missEvents != 0 && (c.spec.Flags&ReadOnly != 0 || c.spec.Group == "string" && c.spec.reply.values(c.args) > 0) {
			c.notify(missEvents, "keymiss", key)
		}
		return item{}, false
	}
	if !c.noTouch && c.spec.Flags&noTouch == 0 {
		c.access(it, it)
	}
	return it, true
}

// typed returns the item of a key like get. A value of another type ends the
// command with WRONGTYPE. A command reads all keys in this way before its first
// change.
func (c *call) typed(key []byte, want Type) (item, bool) {
	it, ok := c.get(key)
	if ok && it.kind() != want {
		c.wrongType = true
		return item{}, false
	}
	return it, ok
}

// getString returns the item of a key that must hold a string.
func (c *call) getString(key []byte) (item, bool) { return c.typed(key, TypeString) }

// alive reports whether a key with the given expiry exists. If the key expires
// between log time and now, alive marks the answer as open.
func (c *call) alive(expiry int64) bool {
	if expiry == 0 || expiry > c.now {
		return true
	}
	if expiry > c.log {
		c.open = true
	}
	return false
}

// store sets a key to a string. The expiry must not have passed.
func (c *call) store(key, value []byte, expiry int64) {
	if c.spend(c.budget.find(key) + len(value)) {
		c.put(newItem(TypeString, key, value, expiry))
	}
}

// assign is store with the events of SET. If the expiry has passed, it removes the key.
func (c *call) assign(key, value []byte, expiry int64) {
	if expiry != 0 && expiry <= c.now {
		c.del(key)
		return
	}
	c.store(key, value, expiry)
	if c.notify(stringEvents, "set", key); expiry != 0 {
		c.notify(genericEvents, "expire", key)
	}
}

// storeCopy sets a key to the value and expiry of an item. Both share a large value.
func (c *call) storeCopy(key []byte, of item) {
	switch {
	case !c.spend(c.budget.find(key) + len(of.flat())):
	case of.large() != nil:
		c.put(newLarge(of.kind(), key, of.large(), of.expiry()))
	default:
		c.put(newItem(of.kind(), key, of.flat(), of.expiry()))
	}
}

// put stores an item. The caller has already spent the work for it.
func (c *call) put(it item) {
	if !c.s.policy.lfu() {
		it.touch(c.now)
	} else if before, ok := c.db.get(c.shardOf(it.key()), it.key()); ok {
		c.access(it, before)
	} else {
		it.touch(c.now)
	}
	c.s.put(c.db, c.shardOf(it.key()), it)
	c.budget.appended = nil
	c.notifyPut(it.key())
}

// remove removes a key and reports whether the key existed.
func (c *call) remove(key []byte) bool {
	if !c.spend(c.budget.find(key)) {
		return false
	}
	c.budget.appended = nil
	old, existed := c.s.remove(c.db, c.shardOf(key), key)
	if existed && !c.alive(old.expiry()) {
		c.notify(expiredEvents, "expired", key)
		return false
	}
	return existed
}

// del is remove with the event of DEL.
func (c *call) del(key []byte) bool {
	existed := c.remove(key)
	if existed {
		c.notify(genericEvents, "del", key)
	}
	return existed
}

// live gives an item a new expiry; 0 means never. If the expiry has already
// passed, it removes the key.
func (c *call) live(it item, expiry int64) {
	if expiry != 0 && expiry <= c.now {
		c.del(it.key())
		return
	}
	if expiry != 0 {
		c.notify(genericEvents, "expire", it.key())
	} else if it.expiry() != 0 {
		c.notify(genericEvents, "persist", it.key())
	}
	if c.spend(workAgain) {
		c.s.put(c.db, c.shardOf(it.key()), it.withExpiry(expiry)) // APPEND keeps its room
	}
}

func (c *call) ok() { c.out = resp.AppendSimple(c.out, "OK") }

func (c *call) null() { c.out = resp.AppendNull(c.out) }

func (c *call) number(n int) { c.out = resp.AppendInt(c.out, int64(n)) }

// array appends the head of an array.
func (c *call) array(n int) { c.out = resp.AppendArray(c.out, n) }

// yes appends 1 for true and 0 for false.
func (c *call) yes(answer bool) {
	n := int64(0)
	if answer {
		n = 1
	}
	c.out = resp.AppendInt(c.out, n)
}

// integer parses argument i. If that is no integer, it fails the call and
// returns false.
func (c *call) integer(i int) (int64, bool) {
	n, ok := resp.ParseInt(c.args[i])
	if !ok {
		c.fail(errNotInteger)
	}
	return n, ok
}

// atLeast is integer with a lower limit, and with one error for both faults.
func (c *call) atLeast(i int, least int64, refusal string) (int64, bool) {
	n, ok := resp.ParseInt(c.args[i])
	if !ok || n < least {
		c.fail(refusal)
		return 0, false
	}
	return n, true
}

// optionalCount parses the arguments "key [count]". The count is 1 by default.
func (c *call) optionalCount() (int64, bool) {
	switch len(c.args) {
	case 2:
		return 1, true
	case 3:
		return c.atLeast(2, 0, "ERR value is out of range, must be positive")
	}
	c.fail(errSyntax)
	return 0, false
}

// fits reports whether a value may have n bytes. If not, it fails the call.
func (c *call) fits(n int) bool {
	if n > c.maxValue {
		c.fail(errValueTooLarge)
		return false
	}
	return true
}

// moment is a point in time as a command states it.
type moment struct {
	given    int64 // in ms
	relative bool  // counts from now, otherwise from the Unix epoch
}

// expiry converts m to ms of log time. The zero moment becomes 0, which means
// never. It returns false if the result is out of range.
func (c *call) expiry(m moment) (int64, bool) {
	if m == (moment{}) {
		return 0, true
	}
	if !m.relative {
		at := c.s.logOf(m.given)
		if at == 0 {
			at = -1 // long ago; 0 would mean never
		}
		return at, true
	}
	if m.given > math.MaxInt64-c.now {
		return 0, false
	}
	return c.now + m.given, true
}

// millis converts n to ms. n is in seconds, or in ms already. It returns false
// if the result is out of range.
func millis(n int64, seconds bool) (int64, bool) {
	if !seconds {
		return n, true
	}
	if n > math.MaxInt64/1000 || n < math.MinInt64/1000 {
		return 0, false
	}
	return n * 1000, true
}

// is reports whether arg equals word, ignoring case. The word must be in upper
// case.
func is(arg []byte, word string) bool {
	if len(arg) != len(word) {
		return false
	}
	for i, b := range arg {
		if b >= 'a' && b <= 'z' {
			b -= 'a' - 'A'
		}
		if b != word[i] {
			return false
		}
	}
	return true
}

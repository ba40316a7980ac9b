package str

import (
	"math"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/value"
)

// setOptions are the options of SET key value and GETEX key.
type setOptions struct {
	nx, xx, get, keep, persist bool

	condition condition
	expected  []byte // of the condition

	unit  string // of the given time: EX, PX, EXAT or PXAT; empty: no time
	given []byte
}

// allow reports whether the present state of a key meets the conditions.
func (o *setOptions) allow(c *command.Call, old keyspace.Item, found bool) bool {
	if !found {
		return !o.xx && (!o.condition.given || o.condition.negated)
	}
	return !o.nx && (!o.condition.given || o.condition.holds(c, old, o.expected))
}

// set implements SET key value [NX | XX | condition] [GET] [EX n | PX n | EXAT n | PXAT n | KEEPTTL].
func set(c *command.Call) {
	if len(c.Args) > 3 {
		setWithOptions(c)
	} else if c.Fits(len(c.Args[2])) && !c.Checking() {
		c.Set(c.Args[1], c.Args[2], 0)
		c.OK()
	}
}

func setWithOptions(c *command.Call) {
	var o setOptions
	if !o.parse(c, 3, false) {
		return
	}
	at, ok := timeOf(c, "set", o.unit, o.given)
	if !ok || !c.Fits(len(c.Args[2])) || c.Checking() {
		return
	}
	key := c.Args[1]
	expiry, ok := c.Expiry(at)
	if !ok {
		c.Fail(value.BadExpireTime("set"))
		return
	}
	var old keyspace.Item
	var found bool
	switch {
	case o.get || o.condition.given:
		old, found = c.GetString(key)
	case o.nx || o.xx || o.keep:
		old, found = c.Peek(key)
	}
	if found && !o.condition.accepts(c, o.expected) {
		return
	}
	if o.get {
		c.Bulk(old, found)
	}
	if !o.allow(c, old, found) {
		if !o.get {
			c.Out = resp.AppendNull(c.Out)
		}
		return
	}
	if o.keep {
		c.Set(key, c.Args[2], old.Expiry())
	} else {
		c.Assign(key, c.Args[2], expiry)
	}
	if !o.get {
		c.OK()
	}
}

// parse reads the options of SET or GETEX, starting at argument from. If
// they are wrong, it fails the call and returns false. It does not parse the
// time yet.
func (o *setOptions) parse(c *command.Call, from int, getex bool) (ok bool) {
	p := value.OptionsFrom(c, from)
	for p.More() {
		switch unit := timeUnit(p.Peek()); {
		// A client may give the same unit twice, and the later number counts. Two different units are an error.
		case unit != "" && !o.keep && !o.persist && (o.unit == "" || o.unit == unit) && p.Takes(unit, 1):
			o.unit, o.given = unit, p.Bytes()
		case getex:
			o.persist = o.unit == "" && p.Flag("PERSIST")
			p.Require(o.persist, command.ErrSyntax)
		case !o.xx && !o.condition.given && p.Flag("NX"):
			o.nx = true
		case !o.nx && !o.condition.given && p.Flag("XX"):
			o.xx = true
		case p.Flag("GET"):
			o.get = true
		case o.unit == "" && p.Flag("KEEPTTL"):
			o.keep = true
		case !o.nx && !o.xx && !o.condition.given && p.Left() > 1 && conditionNamed(c, p.Peek()).given:
			o.condition = conditionNamed(c, p.Bytes())
			o.expected = p.Bytes()
		default:
			p.Fail(command.ErrSyntax)
		}
	}
	return p.OK()
}

// timeUnit returns a word in upper case if it names the unit of an expiry.
func timeUnit(word []byte) string {
	switch {
	case command.Is(word, "EX"):
		return "EX"
	case command.Is(word, "PX"):
		return "PX"
	case command.Is(word, "EXAT"):
		return "EXAT"
	case command.Is(word, "PXAT"):
		return "PXAT"
	}
	return ""
}

// timeOf parses the expiry of a command that sets a value. No unit means no
// expiry. If the time is wrong, it fails the call and returns false.
func timeOf(c *command.Call, theCommand, unit string, given []byte) (at command.Moment, ok bool) {
	if unit == "" {
		return command.Moment{}, true
	}
	n, ok := resp.ParseInt(given)
	if !ok {
		c.Fail(command.ErrNotInteger)
		return command.Moment{}, false
	}
	ms, ok := command.Millis(n, unit == "EX" || unit == "EXAT")
	if !ok || ms <= 0 {
		c.Fail(value.BadExpireTime(theCommand))
		return command.Moment{}, false
	}
	return command.Moment{Given: ms, Relative: unit == "EX" || unit == "PX"}, true
}

// expiryOf is timeOf with the result in ms of log time. It is 0 without a unit, and in a check.
func expiryOf(c *command.Call, unit string, given []byte) (expiry int64, ok bool) {
	at, ok := timeOf(c, c.Spec.Name, unit, given)
	if !ok || c.Checking() {
		return 0, ok
	}
	expiry, ok = c.Expiry(at)
	if !ok {
		c.Fail(value.BadExpireTime(c.Spec.Name))
	}
	return expiry, ok
}

// setNX implements SETNX key value.
func setNX(c *command.Call) {
	if !c.Fits(len(c.Args[2])) || c.Checking() {
		return
	}
	_, found := c.Peek(c.Args[1])
	if !found {
		c.Assign(c.Args[1], c.Args[2], 0)
	}
	c.Yes(!found)
}

// setEX implements SETEX key seconds value.
func setEX(c *command.Call) { setFor(c, "setex", "EX") }

// pSetEX implements PSETEX key milliseconds value.
func pSetEX(c *command.Call) { setFor(c, "psetex", "PX") }

// setFor sets a value with a time to live.
func setFor(c *command.Call, command, unit string) {
	at, ok := timeOf(c, command, unit, c.Args[2])
	if !ok || !c.Fits(len(c.Args[3])) || c.Checking() {
		return
	}
	expiry, ok := c.Expiry(at)
	if !ok {
		c.Fail(value.BadExpireTime(command))
		return
	}
	c.Assign(c.Args[1], c.Args[3], expiry)
	c.OK()
}

// getSet implements GETSET key value.
func getSet(c *command.Call) {
	if !c.Fits(len(c.Args[2])) || c.Checking() {
		return
	}
	old, found := c.GetString(c.Args[1])
	c.Bulk(old, found)
	c.Assign(c.Args[1], c.Args[2], 0)
}

// getDel implements GETDEL key.
func getDel(c *command.Call) {
	old, found := c.GetString(c.Args[1])
	c.Bulk(old, found)
	c.Del(c.Args[1])
}

// getEX implements GETEX key [EX n | PX n | EXAT n | PXAT n | PERSIST]. At feature
// level 0.1, a wrong time is an error only if the key exists.
func getEX(c *command.Call) {
	var o setOptions
	ok := o.parse(c, 2, true)
	if !ok || c.Checking() {
		return
	}
	if c.Has(release.ValkeyErrors) {
		if _, ok := expiryOf(c, o.unit, o.given); !ok {
			return
		}
	}
	it, found := c.GetString(c.Args[1])
	if !found || o.unit == "" && (!o.persist || it.Expiry() == 0 && c.Has(release.IdlePersist)) {
		c.Bulk(it, found)
		return
	}
	expiry, ok := expiryOf(c, o.unit, o.given)
	if !ok {
		return
	}
	c.Bulk(it, true)
	c.SetExpiry(it, expiry)
}

// mset implements MSET key value ...
func mset(c *command.Call) {
	if pairs(c) && !c.Checking() {
		storePairs(c, true)
		c.OK()
	}
}

// msetNX implements MSETNX key value ...
func msetNX(c *command.Call) {
	if !pairs(c) || c.Checking() {
		return
	}
	for i := 1; i < len(c.Args); i += 2 {
		c.Ahead(i, 2)
		if _, found := c.Peek(c.Args[i]); found {
			c.Yes(false)
			return
		}
	}
	const cachedPairs = 2048 // the look-ups have left the way to so many keys in the processor's cache
	storePairs(c, len(c.Args)/2 > cachedPairs)
	c.Yes(true)
}

// msetEX implements MSETEX numkeys key value ... [NX | XX] [EX n | PX n | EXAT n |
// PXAT n | KEEPTTL]. It sets all keys or none.
func msetEX(c *command.Call) {
	first, last, _ := command.KeyRange(c.Spec, c.Args)
	if refusal := numKeysRefusal(c, last >= first); refusal != "" {
		c.Fail(refusal)
		return
	}
	var o setOptions
	ok := o.parse(c, last+2, false)
	if !ok {
		return
	}
	if o.get || o.condition.given {
		c.Fail(command.ErrSyntax)
		return
	}
	at, ok := timeOf(c, "msetex", o.unit, o.given)
	for i := first; ok && i <= last; i += 2 {
		ok = c.Fits(len(c.Args[i+1]))
	}
	if !ok || c.Checking() {
		return
	}
	expiry, ok := c.Expiry(at)
	if !ok {
		c.Fail(value.BadExpireTime("msetex"))
		return
	}
	for i := first; ok && i <= last; i += 2 {
		old, found := c.Peek(c.Args[i])
		ok = o.allow(c, old, found)
	}
	for i := first; ok && i <= last; i += 2 {
		if o.keep {
			old, _ := c.Peek(c.Args[i])
			c.Set(c.Args[i], c.Args[i+1], old.Expiry())
		} else {
			c.Assign(c.Args[i], c.Args[i+1], expiry)
		}
	}
	c.Yes(ok)
}

// numKeysRefusal returns the error for the first argument of MSETEX, or "". complete means that
// so many pairs follow.
func numKeysRefusal(c *command.Call, complete bool) string {
	switch n, _ := resp.ParseInt(c.Args[1]); {
	case !c.Has(release.ValkeyErrors):
		return firstNumKeysRefusal(n, complete)
	case n <= 0 || n > math.MaxInt32:
		return "ERR invalid numkeys value or out of range"
	case complete:
		return ""
	}
	return command.ErrSyntax
}

// pairs reports whether the arguments are keys and values. If not, it fails the
// call.
func pairs(c *command.Call) bool {
	if len(c.Args)%2 == 0 {
		c.Fail(command.WrongArguments(c.Spec.Name))
		return false
	}
	for i := 2; i < len(c.Args); i += 2 {
		if !c.Fits(len(c.Args[i])) {
			return false
		}
	}
	return true
}

func storePairs(c *command.Call, prefetch bool) {
	for i := 1; i < len(c.Args); i += 2 {
		if prefetch {
			c.Ahead(i, 2)
		}
		c.Assign(c.Args[i], c.Args[i+1], 0)
	}
}

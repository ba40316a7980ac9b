package legacy

import (
	"errors"
	"fmt"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/internal/wire"
	"diskv/shard"
)

// errMalformed reports a command that the leader would have refused. The leader checked the
// syntax of a command and the shard of its keys before it logged the command.
var errMalformed = errors.New("malformed command")

// spec describes a command.
type spec struct {
	arity int // number of arguments with the name; negative: at least that many
	key   int // position of the first key; 0: none
	run   func(*call)
}

// specs has every command that can be in the log. A read gets there in a session or a
// transaction, and matters for the reply that the session remembers.
var specs = map[string]spec{
	"append":      {3, 1, appendValue},
	"copy":        {-3, 1, copyKey},
	"decr":        {2, 1, func(c *call) { c.add(-1) }},
	"decrby":      {3, 1, func(c *call) { c.add(-c.integer(2)) }},
	"del":         {-2, 1, del},
	"expire":      {-3, 1, func(c *call) { c.expire("EX") }},
	"expireat":    {-3, 1, func(c *call) { c.expire("EXAT") }},
	"flushall":    {-1, 0, flush},
	"flushdb":     {-1, 0, flush},
	"getdel":      {2, 1, getDel},
	"getex":       {-2, 1, getEX},
	"getset":      {3, 1, func(c *call) { c.set(c.args[2], options{get: true}) }},
	"incr":        {2, 1, func(c *call) { c.add(1) }},
	"incrby":      {3, 1, func(c *call) { c.add(c.integer(2)) }},
	"incrbyfloat": {3, 1, incrByFloat},
	"mset":        {-3, 1, func(c *call) { c.mset(false) }},
	"msetnx":      {-3, 1, func(c *call) { c.mset(true) }},
	"persist":     {2, 1, persist},
	"pexpire":     {-3, 1, func(c *call) { c.expire("PX") }},
	"pexpireat":   {-3, 1, func(c *call) { c.expire("PXAT") }},
	"psetex":      {4, 1, func(c *call) { c.set(c.args[3], options{unit: "PX", time: c.args[2]}) }},
	"rename":      {3, 1, func(c *call) { c.rename(false) }},
	"renamenx":    {3, 1, func(c *call) { c.rename(true) }},
	"set":         {-3, 1, func(c *call) { c.set(c.args[2], c.options(3)) }},
	"setex":       {4, 1, func(c *call) { c.set(c.args[3], options{unit: "EX", time: c.args[2]}) }},
	"setnx":       {3, 1, setNX},
	"setrange":    {4, 1, setRange},
	"unlink":      {-2, 1, del},

	"cluster|countkeysinslot": {3, 0, countKeysInShard},
	"cluster|getkeysinslot":   {4, 0, keysInShard},
	"dbsize":                  {1, 0, dbsize},
	"diskv.range":             {-3, 1, rangeKeys},
	"exists":                  {-2, 1, exists},
	"expiretime":              {2, 1, func(c *call) { c.timeLeft(1000, 0) }},
	"get":                     {2, 1, func(c *call) { c.value(c.get(1)) }},
	"getrange":                {4, 1, getRange},
	"keys":                    {2, 0, matchKeys},
	"lcs":                     {-3, 1, lcs},
	"memory|usage":            {-3, 2, object(memoryUsage)},
	"mget":                    {-2, 1, mget},
	"object|encoding":         {3, 2, object(objectEncoding)},
	"object|freq":             {3, 2, object(func(c *call, _ *item) { c.fail(errNoLFU) })},
	"object|help":             {2, 0, objectHelp},
	"object|idletime":         {3, 2, object(func(c *call, _ *item) { c.fail(errNoIdleTime) })},
	"object|refcount":         {3, 2, object(objectRefCount)},
	"pexpiretime":             {2, 1, func(c *call) { c.timeLeft(1, 0) }},
	"pttl":                    {2, 1, func(c *call) { c.timeLeft(1, c.now) }},
	"strlen":                  {2, 1, func(c *call) { c.int(int64(len(c.bytes(1)))) }},
	"substr":                  {4, 1, getRange},
	"touch":                   {-2, 1, exists},
	"ttl":                     {2, 1, func(c *call) { c.timeLeft(1000, c.now) }},
	"type":                    {2, 1, typeOf},
}

// call is the execution of a command or a transaction.
type call struct {
	s         *store
	now       int64 // ms
	limit     int   // bytes that a value may have
	keyed     bool
	shard     shard.ID // of all keys
	name      string
	args      [][]byte
	out       []byte // the reply, in RESP3
	malformed bool
}

// step is a command with its entry in specs.
type step struct {
	spec
	name string
	args [][]byte
}

// apply executes a command of the log:
//
//	version u8, 1 | flags u8, 1: in a session | value limit u32 |
//	only in a session: birth u64, random u64, number u64 | count u32 | arguments: length u32, bytes
func (s *store) apply(command []byte) error {
	s.reap(reapPerCommand)
	if len(command) > 0 && command[0] == migrationVersion {
		return s.migrate(command)
	}
	r := wire.NewReader(command)
	if r.Uint8() != 1 {
		r.Fail(errVersion)
	}
	inSession := r.Bool()
	c := &call{s: s, now: s.now(), limit: int(r.Uint32())}
	if c.limit == 0 || c.limit > maxValue {
		c.limit = maxValue
	}
	var op session
	if inSession {
		op.id, op.seq = readSessionID(r), r.Uint64()
	}
	args := make([][]byte, r.Count(4))
	for i := range args {
		args[i] = r.Bytes(maxValue)
	}
	if err := r.Close(); err != nil {
		return err
	}
	run := c.prepare(args)
	if !c.malformed && (!c.keyed || s.serves[c.shard]) && (!inSession || s.sessions.admits(op, c.now)) {
		run()
		op.shard = c.shard
		if len(c.out) <= maxReply {
			op.reply = c.out
		}
		if inSession {
			s.sessions.remember(op)
		}
	}
	if c.malformed {
		return fmt.Errorf("%w: %.40q", errMalformed, args[:min(len(args), 1)])
	}
	return nil
}

// prepare finds the shard of a command or a transaction, and returns its execution.
func (c *call) prepare(args [][]byte) (run func()) {
	if len(args) >= 3 && word(args[0]) == "DISKV.EXEC" {
		t := c.readTransaction(args)
		return func() { c.transact(t) }
	}
	st := c.resolve(args)
	return func() { c.execute(st) }
}

// resolve finds the entry of a command, and notes the shard of its keys.
func (c *call) resolve(args [][]byte) step {
	st := step{args: args}
	if len(args) > 0 {
		st.name = strings.ToLower(string(args[0]))
	}
	st.spec = specs[st.name]
	if st.run == nil && len(args) > 1 {
		st.spec = specs[st.name+"|"+strings.ToLower(string(args[1]))]
	}
	if st.run == nil || len(args) != st.arity && (st.arity > 0 || len(args) < -st.arity) {
		c.malformed = true
	} else if st.key > 0 {
		c.route(args[st.key])
	}
	return st
}

func (c *call) route(key []byte) { c.keyed, c.shard = true, shard.Of(key) }

func (c *call) execute(st step) {
	c.name, c.args = st.name, st.args
	st.run(c)
}

// word returns an argument in upper case.
func word(arg []byte) string { return strings.ToUpper(string(arg)) }

// has reports whether an option follows the first three arguments.
func (c *call) has(option string) bool {
	for _, arg := range c.args[3:] {
		if word(arg) == option {
			return true
		}
	}
	return false
}

// integer returns an argument that the leader has found to be a number.
func (c *call) integer(i int) int64 {
	var n int64
	ok := i < len(c.args)
	if ok {
		n, ok = resp.ParseInt(c.args[i])
	}
	c.malformed = c.malformed || !ok
	return n
}

func (c *call) alive(it *item) bool { return it.expiry == 0 || it.expiry > c.now }

// get returns the item of the key in an argument, or nil if it is absent or has expired.
func (c *call) get(i int) *item {
	if it := c.s.shards[c.shard].get(string(c.args[i])); it != nil && c.alive(it) {
		return it
	}
	return nil
}

// content returns the value and the expiry of the key in an argument, or zeros.
func (c *call) content(i int) (value []byte, expiry int64) {
	if it := c.get(i); it != nil {
		return it.value, it.expiry
	}
	return nil, 0
}

func (c *call) bytes(i int) []byte {
	value, _ := c.content(i)
	return value
}

// store gives the key in an argument a value, which it keeps. A past expiry removes the key.
func (c *call) store(i int, value []byte, expiry int64) {
	it := &item{key: string(c.args[i]), value: value, expiry: expiry, changed: c.s.slot}
	if c.alive(it) {
		c.s.put(c.shard, it)
	} else {
		c.remove(i)
	}
}

func (c *call) remove(i int) { c.s.remove(c.shard, string(c.args[i])) }

// fits reports whether a value may have n bytes, and fails otherwise.
func (c *call) fits(n int) bool {
	if n > c.limit {
		c.fail(errTooLarge)
	}
	return n <= c.limit
}

func (c *call) fail(text string) { c.out = resp.AppendError(c.out, text) }
func (c *call) ok()              { c.out = resp.AppendSimple(c.out, "OK") }
func (c *call) null()            { c.out = resp.AppendNull(c.out) }
func (c *call) int(n int64)      { c.out = resp.AppendInt(c.out, n) }
func (c *call) bulk(b []byte)    { c.out = resp.AppendBulk(c.out, b) }
func (c *call) text(s string)    { c.out = resp.AppendBulkString(c.out, s) }
func (c *call) array(n int)      { c.out = resp.AppendArray(c.out, n) }

func (c *call) bool(yes bool) {
	if yes {
		c.int(1)
	} else {
		c.int(0)
	}
}

// value answers the value of an item, or null for nil.
func (c *call) value(it *item) {
	if it == nil {
		c.null()
	} else {
		c.bulk(it.value)
	}
}

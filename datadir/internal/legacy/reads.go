package legacy

import (
	"fmt"
	"strings"

	"diskv/internal/ordered"
	"diskv/internal/redis/resp"
	"diskv/shard"
)

// Bounds of the commands that look at many keys.
const (
	keysMaxLooked = 200_000
	keysMaxReply  = 16 << 20
	rangeDefault  = 1000
	rangeMaxKeys  = 10_000 // also of CLUSTER GETKEYSINSLOT
	rangeMaxReply = 1 << 20
)

const (
	errPattern    = "ERR it takes too long to match keys with the pattern: use a simpler one"
	errNoIdleTime = "ERR idle time is not tracked: reads leave nothing behind"
	errNoLFU      = "ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note that when switching between policies at runtime LRU and LFU data will take some time to adjust."
)

var errTooManyKeys = fmt.Sprintf("ERR KEYS looks at no more than %d keys and answers no more than %d bytes: use SCAN", keysMaxLooked, keysMaxReply)

func mget(c *call) {
	c.array(len(c.args) - 1)
	for i := 1; i < len(c.args); i++ {
		c.value(c.get(i))
	}
}

func exists(c *call) {
	n := int64(0)
	for i := 1; i < len(c.args); i++ {
		if c.get(i) != nil {
			n++
		}
	}
	c.int(n)
}

func typeOf(c *call) {
	name := "string"
	if c.get(1) == nil {
		name = "none"
	}
	c.out = resp.AppendSimple(c.out, name)
}

func getRange(c *call) {
	value, start, end := c.bytes(1), c.integer(2), c.integer(3)
	reversed := start < 0 && end < 0 && start > end
	n := int64(len(value))
	if start < 0 {
		start = max(start+n, 0)
	}
	if end < 0 {
		end = max(end+n, 0)
	}
	end = min(end, n-1)
	if reversed || start > end {
		c.bulk(nil)
	} else {
		c.bulk(value[start : end+1])
	}
}

// timeLeft answers the time from since to the expiry of a key, rounded to a unit. Both are in ms.
func (c *call) timeLeft(unit, since int64) {
	switch it := c.get(1); {
	case it == nil:
		c.int(-2)
	case it.expiry == 0:
		c.int(-1)
	default:
		n := it.expiry - since
		c.int(n/unit + (n%unit+unit/2)/unit)
	}
}

// object returns a command that describes the key in the third argument, or answers null.
func object(describe func(*call, *item)) func(*call) {
	return func(c *call) {
		if it := c.get(2); it != nil {
			describe(c, it)
		} else {
			c.null()
		}
	}
}

func objectEncoding(c *call, it *item) {
	switch _, number := resp.ParseInt(it.value); {
	case number:
		c.text("int")
	case len(it.value) <= 44:
		c.text("embstr")
	default:
		c.text("raw")
	}
}

func objectRefCount(c *call, it *item) {
	if n, number := resp.ParseInt(it.value); number && n >= 0 && n < 10_000 {
		c.int(1<<31 - 1)
	} else {
		c.int(1)
	}
}

func memoryUsage(c *call, it *item) {
	n := 80 + len(it.key) + len(it.value)
	if it.expiry != 0 {
		n += 48
	}
	c.int(int64(n))
}

func objectHelp(c *call) {
	lines := strings.Split(`OBJECT <subcommand> [<arg> [value] [opt] ...]. Subcommands are:
ENCODING <key>
    Return the kind of internal representation used in order to store the value
    associated with a <key>.
FREQ <key>
    Return the access frequency index of the <key>. The returned integer is
    proportional to the logarithm of the recent access frequency of the key.
IDLETIME <key>
    Return the idle time of the <key>, that is the approximated number of
    seconds elapsed since the last access to the key.
REFCOUNT <key>
    Return the number of references of the value associated with the specified
    <key>.
HELP
    Prints this help.`, "\n")
	c.array(len(lines))
	for _, line := range lines {
		c.out = resp.AppendSimple(c.out, line)
	}
}

func dbsize(c *call) {
	n := int64(c.s.count())
	ordered.Of(c.s.deadlines).Ascend(func(d deadline) bool {
		if d.at <= c.now {
			n--
		}
		return d.at <= c.now
	})
	c.int(n)
}

// namedShard returns the shard with the number in the third argument.
func (c *call) namedShard() *keys {
	id := c.integer(2)
	if id < 0 || id >= shard.Count {
		c.malformed = true
		return nil
	}
	return c.s.shards[id]
}

func countKeysInShard(c *call) {
	n := int64(0)
	for it := range c.namedShard().from("") {
		if c.alive(it) {
			n++
		}
	}
	c.int(n)
}

// list collects the elements of a reply.
type list struct {
	n       int
	encoded []byte
}

func (l *list) add(element string) {
	l.n, l.encoded = l.n+1, resp.AppendBulkString(l.encoded, element)
}

func (c *call) list(l list) { c.out = append(resp.AppendArray(c.out, l.n), l.encoded...) }

func keysInShard(c *call) {
	var found list
	most := min(c.integer(3), rangeMaxKeys)
	for it := range c.namedShard().from("") {
		if int64(found.n) == most || len(found.encoded) > rangeMaxReply {
			break
		}
		if c.alive(it) {
			found.add(it.key)
		}
	}
	c.list(found)
}

// matchKeys is KEYS. It looks only at the keys with the literal prefix of the pattern.
func matchKeys(c *call) {
	g := glob{pattern: string(c.args[1]), steps: maxMatchSteps}
	prefix := g.pattern
	if i := strings.IndexAny(prefix, `*?[\`); i >= 0 {
		prefix = prefix[:i]
	}
	var found list
	looked := 0
	for _, k := range &c.s.shards {
		for it := range k.from(prefix) {
			if !strings.HasPrefix(it.key, prefix) || prefix == g.pattern && shard.Of([]byte(it.key)) != shard.Of(c.args[1]) {
				break
			}
			looked++
			if looked > keysMaxLooked || len(found.encoded) > keysMaxReply {
				c.fail(errTooManyKeys)
				return
			}
			if g.match(it.key) && c.alive(it) {
				found.add(it.key)
			}
			if g.steps < 0 {
				c.fail(errPattern)
				return
			}
		}
	}
	c.list(found)
}

// rangeKeys is DISKV.RANGE start end [LIMIT n] [REV].
func rangeKeys(c *call) {
	limit, reverse := int64(rangeDefault), c.has("REV")
	for i := 3; i < len(c.args); i++ {
		if word(c.args[i]) == "LIMIT" {
			limit = min(c.integer(i+1), rangeMaxKeys)
		}
	}
	start, end := &item{key: string(c.args[1])}, &item{key: string(c.args[2])}
	tag := shard.Tag(c.args[2])
	if reverse {
		tag = shard.Tag(c.args[1])
	}
	var found list
	var last, next *item
	looked := 0
	visit := func(it *item) bool {
		if int64(found.n/2) == limit || looked == rangeMaxKeys || len(found.encoded) > rangeMaxReply {
			next = it
			if reverse {
				next = last // replaces end, which is outside the range
			}
			return false
		}
		looked, last = looked+1, it
		if string(shard.Tag([]byte(it.key))) == string(tag) && c.alive(it) {
			found.add(it.key)
			found.add(string(it.value))
		}
		return true
	}
	switch k := c.s.shards[c.shard]; {
	case k == nil:
	case reverse:
		ordered.Of(k.tree).DescendLessOrEqual(end, func(it *item) bool { return it.key >= start.key && (it.key == end.key || visit(it)) })
	default:
		ordered.Of(k.tree).AscendRange(start, end, visit)
	}
	c.array(2)
	if next == nil {
		c.null()
	} else {
		c.text(next.key)
	}
	c.list(found)
}

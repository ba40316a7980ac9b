package kv

import (
	"errors"
	"slices"

	"diskv/internal/rdb"
	"diskv/internal/seq"
	"diskv/internal/stream"
)

var dumpCommands = []*Spec{
	{"dump", 2, ReadOnly, 1, 1, 1, "RO access", manyValues, "generic", "2.6.0", "O(N)", "Serialize a value in the format of Redis", nil, dumpKey},
	{"restore", -4, Write | DenyOOM | dangerous, 1, 1, 1, "OW update", short, "generic", "2.6.0", "O(N*log(N))", "Set a key to a serialized value", nil, restoreKey},
	{"restore-asking", -4, Write | DenyOOM | keyspace | dangerous, 1, 1, 1, "OW update", short, "server", "3.0.0", "O(N*log(N))", "RESTORE, as MIGRATE sends it in a cluster", nil, restoreKey},
}

const (
	errDumpFooter = "ERR DUMP payload version or checksum are wrong"
	errDumpFormat = "ERR Bad data format"

	workRow = 384 // to convert a row of a stream
)

// dumpKey implements DUMP key.
func dumpKey(c *call) {
	if c.checking() {
		return
	}
	it, found := c.get(c.args[1])
	if !found {
		c.null()
		return
	}
	if !c.spend(2*workStep*it.count() + 2*it.valueLen() + rdb.ChecksumWork(it.valueLen())) {
		return
	}
	if v := c.export(it); c.going() {
		c.bytes(v.Encode())
	}
}

// export returns the value of an item. It is incomplete if the budget is overdrawn.
func (c *call) export(it item) (v rdb.Value) {
	if it.kind() == TypeString {
		return rdb.Value{Kind: rdb.KindString, Strings: [][]byte{it.value()}}
	}
	switch all := c.collectionOf(it); it.kind() {
	case TypeList:
		v.Kind, v.Strings = rdb.KindList, make([][]byte, 0, all.len())
		for _, e := range all.forward(0, all.len()) {
			v.Strings = append(v.Strings, e.Key)
		}
	case TypeSet:
		v.Kind, v.Strings = rdb.KindSet, make([][]byte, 0, all.len())
		for member := range (&dictionary{all}).all() {
			v.Strings = append(v.Strings, member)
		}
	case TypeHash:
		v.Kind, v.Strings = rdb.KindHash, make([][]byte, 0, 2*all.len())
		for field, value := range (&dictionary{all}).all() {
			v.Strings = append(v.Strings, field, value)
		}
	case TypeZSet:
		z := sortedSet{all}
		v.Kind, v.Strings, v.Scores = rdb.KindZSet, make([][]byte, 0, z.len()), make([]float64, 0, z.len())
		for m := range z.ranks(0, z.len(), true) { // Redis inserts fastest in this order
			v.Strings, v.Scores = append(v.Strings, m.member), append(v.Scores, m.score)
		}
	case TypeStream:
		if c.spend(workRow * all.len()) {
			v.Kind, v.Stream = rdb.KindStream, stream.Read(&all.entries)
			for _, e := range v.Stream.Entries {
				c.spend(workStep * e.Fields.Len())
			}
		}
	}
	return v
}

// restoreOptions are the options of RESTORE. An absent number is -1.
type restoreOptions struct {
	replace, absolute bool
	idle, frequency   int64
}

func (c *call) restoreOptions() (o restoreOptions, ok bool) {
	o, ok = restoreOptions{idle: -1, frequency: -1}, true
	for i := 4; i < len(c.args) && ok; i++ {
		switch {
		case is(c.args[i], "REPLACE"):
			o.replace = true
		case is(c.args[i], "ABSTTL"):
			o.absolute = true
		case c.valued(i, "IDLETIME") && o.frequency < 0:
			i++
			o.idle, ok = c.integerFrom(i, 0, "ERR Invalid IDLETIME value, must be >= 0")
		case c.valued(i, "FREQ") && o.idle < 0:
			i++
			if o.frequency, ok = c.integer(i); ok && (o.frequency < 0 || o.frequency > maxFrequency) {
				c.fail("ERR Invalid FREQ value, must be >= 0 and <= 255")
				return o, false
			}
		default:
			c.fail(errSyntax)
			return o, false
		}
	}
	return o, ok
}

// restoreKey implements RESTORE key ttl payload [REPLACE] [ABSTTL] [IDLETIME seconds | FREQ n].
func restoreKey(c *call) {
	o, ok := c.restoreOptions()
	if !ok || c.checking() {
		return
	}
	key := c.args[1]
	if _, found := c.get(key); found && !o.replace {
		c.fail("BUSYKEY Target key name already exists.")
		return
	}
	ttl, ok := c.integerFrom(2, 0, "ERR Invalid TTL value, must be >= 0")
	if !ok {
		return
	}
	expiry, ok := c.expiry(moment{given: ttl, relative: ttl > 0 && !o.absolute})
	if !ok {
		c.fail(badExpireTime("restore"))
		return
	}
	it, refusal := c.deserialize(key, c.args[3], expiry)
	switch {
	case refusal != "":
		c.fail(refusal)
	case expiry != 0 && expiry <= c.now:
		c.del(key)
		c.ok()
	default:
		c.remove(key) // for the event "new"
		c.put(it)
		c.restoreAccess(key, o)
		c.notify(genericEvents, "restore", key)
		c.ok()
	}
}

// deserialize returns the item for a payload, without storing it.
func (c *call) deserialize(key, payload []byte, expiry int64) (it item, refusal string) {
	v, err := rdb.Decode(payload, c.spend)
	if errors.Is(err, rdb.ErrFooter) {
		return it, errDumpFooter
	} else if err != nil {
		return it, errDumpFormat
	}
	for _, s := range v.Strings {
		if len(s) > c.maxValue {
			return it, errValueTooLarge
		}
		if !c.spend(workStep + len(s)) {
			return it, errBudget
		}
	}
	if !c.spend(workKey + len(key)) {
		return it, errBudget
	}
	if v.Kind == rdb.KindString {
		return newItem(TypeString, key, v.Strings[0], expiry), ""
	}
	draft, ok := c.draftOf(key, v)
	if !ok || !c.going() {
		return it, errDumpFormat
	}
	return newCollection(draft.kind, key, draft.entries, expiry), ""
}

// draftOf builds a value that is no string. It returns false for an impossible stream.
func (c *call) draftOf(key []byte, v rdb.Value) (collection, bool) {
	switch v.Kind {
	case rdb.KindList:
		l := list{c.replacement(key, TypeList)}
		for part := range slices.Chunk(v.Strings, 4096) {
			if c.going() {
				l.push(atTail, part...)
			}
		}
		return l.collection, true
	case rdb.KindSet:
		s, entries := dictionary{c.replacement(key, TypeSet)}, make([]seq.Entry, len(v.Strings))
		for i := range entries {
			entries[i].Key = v.Strings[i]
		}
		s.fill(entries)
		return s.collection, true
	case rdb.KindHash:
		h, entries := dictionary{c.replacement(key, TypeHash)}, make([]seq.Entry, len(v.Strings)/2)
		for i := range entries {
			entries[i] = seq.Entry{Key: v.Strings[2*i], Value: v.Strings[2*i+1]}
		}
		h.fill(entries)
		return h.collection, true
	case rdb.KindZSet:
		z, members := sortedSet{c.replacement(key, TypeZSet)}, make([]scored, len(v.Strings))
		for i := range members {
			members[i] = scored{v.Strings[i], v.Scores[i]}
		}
		z.fill(members)
		return z.collection, true
	}
	s := c.replacement(key, TypeStream)
	n, size := v.Stream.Size()
	if !c.spend(workEntry*n + size + sortWork(n-len(v.Stream.Entries), size)) {
		return s, false
	}
	rows, err := v.Stream.Rows()
	s.splice(0, 0, rows...)
	return s, err == nil
}

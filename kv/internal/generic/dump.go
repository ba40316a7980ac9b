package generic

import (
	"cmp"
	"errors"
	"slices"

	"diskv/internal/data/datatype"
	"diskv/internal/redis/rdb"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/types"
	"diskv/kv/internal/value"
)

var dumpCommands = command.Group("generic", []command.Entry{
	{Name: "dump", Arity: 2, Flags: command.ReadOnly | command.ArityOnly, Keys: command.OneKey("RO access"), Run: dumpKey, Reply: command.ManyValues,
		Syntax: "@key", Tips: "nondeterministic_output", Since: "2.6.0", Complexity: "O(N)", Summary: "Serialize a value in the format of Redis"},
	{Name: "restore", Arity: -4, Flags: command.Write | command.DenyOOM | command.InDangerous | command.DropsValues, Keys: command.OneKey("OW update"), Run: restoreKey,
		Syntax: "@key #ttl serialized-value [REPLACE] [ABSTTL] [IDLETIME:#seconds|FREQ:#frequency]",
		Since:  "2.6.0", Complexity: "O(N*log(N))", Summary: "Set a key to a serialized value"},
	{Name: "restore-asking", Arity: -4, Flags: command.Write | command.DenyOOM | command.InKeyspace | command.InDangerous | command.DropsValues, Keys: command.OneKey("OW update"),
		Run:    restoreKey,
		Syntax: "@key #ttl serialized-value [REPLACE] [ABSTTL] [IDLETIME:#seconds|FREQ:#frequency]",
		Group:  "server", Since: "3.0.0", Complexity: "O(N*log(N))", Summary: "RESTORE, as MIGRATE sends it in a cluster"},
})

const errDumpFooter = "ERR DUMP payload version or checksum are wrong"

// dumpKey implements DUMP key.
func dumpKey(c *command.Call) {
	it, found := c.Get(c.Args[1])
	if !found {
		c.Null()
		return
	}
	if draft.MayBatch(c) {
		replyPayload(c, it)
	} else {
		dumpWhole(c, it)
	}
}

// replyPayload appends the payload of an item in parts. A first pass finds its length, so no
// memory but the reply holds it.
func replyPayload(c *command.Call, it keyspace.Item) {
	kind, write := types.Of(it.Kind()).Dump(c, it, rdb.Dialect(c.Settings.Dialect))
	size := rdb.Size(write)
	if !c.Room(len("$\r\n\r\n") + 20) {
		return
	}
	c.Out = command.AppendBulkHead(c.Out, size)
	send := rdb.Write
	if rdb.Dialect(c.Settings.Dialect) == rdb.Redis62 && c.Has(release.Redis62Payloads) {
		send = rdb.WriteForRedis62
	}
	send(kind, write, func(piece []byte) {
		for part := range slices.Chunk(piece, command.PartBytes/2) {
			if c.Spend(len(part)/2) && c.Room(len(part)) {
				c.Out = append(c.Out, part...)
			}
		}
	})
	c.Out = append(c.Out, "\r\n"...)
}

// restoreOptions are the options of RESTORE. An absent number is -1.
type restoreOptions struct {
	replace, absolute bool
	idle, frequency   int64
}

func parseRestoreOptions(c *command.Call) (o restoreOptions, ok bool) {
	o = restoreOptions{idle: -1, frequency: -1}
	p := value.OptionsFrom(c, 4)
	for p.More() {
		switch {
		case p.Flag("REPLACE"):
			o.replace = true
		case p.Flag("ABSTTL"):
			o.absolute = true
		case p.Paid("IDLETIME"):
			p.Require(o.frequency < 0, command.ErrSyntax)
			o.idle = p.IntegerFrom(0, "ERR Invalid IDLETIME value, must be >= 0")
		case p.Paid("FREQ"):
			p.Require(o.idle < 0, command.ErrSyntax)
			o.frequency = p.Integer()
			p.Require(o.frequency >= 0 && o.frequency <= keyspace.MaxFrequency, "ERR Invalid FREQ value, must be >= 0 and <= 255")
		default:
			p.Fail(command.ErrSyntax)
		}
	}
	return o, p.OK()
}

// restoreKey implements RESTORE key ttl payload [REPLACE] [ABSTTL] [IDLETIME seconds | FREQ n].
func restoreKey(c *command.Call) {
	o, ok := parseRestoreOptions(c)
	if !ok || c.Checking() {
		return
	}
	key := c.Args[1]
	if _, found := c.Peek(key); found && !o.replace {
		c.Fail("BUSYKEY Target key name already exists.")
		return
	}
	ttl, ok := c.Integer(2)
	if !ok {
		return
	}
	if ttl < 0 {
		c.Fail("ERR Invalid TTL value, must be >= 0")
		return
	}
	expiry, ok := c.Expiry(command.Moment{Given: ttl, Relative: ttl > 0 && !o.absolute})
	if !ok {
		c.Fail(value.BadExpireTime("restore"))
		return
	}
	it, refusal := deserialize(c, key, c.Args[3], expiry)
	switch {
	case refusal != "":
		c.Fail(refusal)
	case c.Passed(expiry):
		c.Del(key)
		c.OK()
	default:
		old := c.Replacing(key)
		c.Note(key, keyspace.Discarded)
		c.Remove(key) // for the event "new"
		c.Put(it)
		restoreAccess(c, key, o)
		c.Notify(command.GenericEvents, "restore", key)
		c.NotifyReplaced(old, key, it.Kind())
		c.OK()
	}
}

// deserialize returns the item for a payload, without storing it.
func deserialize(c *command.Call, key, payload []byte, expiry int64) (it keyspace.Item, refusal string) {
	var large value.Builder // takes all parts but the last one
	add := func(part rdb.Value) bool {
		if large == nil {
			large = typeOfPayload(c, &part).(value.InParts).Builder(c, key)
		}
		refusal = large.Add(part)
		return refusal == ""
	}
	var v rdb.Value
	var err error
	if draft.MayBatch(c) {
		decoder := c.Env.Decoder()
		defer decoder.Reset()
		v, err = decoder.InParts(payload, c.Level, c.Budget, add)
	} else {
		v, err = rdb.Decode(payload, c.Budget)
	}
	switch foreign, isForeign := errors.AsType[rdb.ForeignError](err); {
	case errors.Is(err, rdb.ErrFooter):
		return it, errDumpFooter
	case isForeign && draft.MayBatch(c):
		return it, value.ErrBadPayload + ": " + foreign.Error()
	case err != nil:
		return it, cmp.Or(refusal, value.ErrBadPayload)
	case large != nil:
		return value.Build(large, v, expiry)
	}
	return typeOfPayload(c, &v).Restore(c, key, v, expiry)
}

// typeOfPayload returns the type of a decoded value. The decoder has refused those that the level lacks.
func typeOfPayload(c *command.Call, v *rdb.Value) value.Type {
	return types.Of(keyspace.Type(datatype.Named(v.TypeName(), c.Level)))
}

// restoreAccess applies the options of RESTORE to the key that it has just stored.
func restoreAccess(c *command.Call, key []byte, o restoreOptions) {
	switch it, _ := c.DB.Get(c.ShardOf(key), key); {
	case o.frequency >= 0:
		it.SetAccess(c.Now, o.frequency)
	case o.idle > 0 && !c.Settings.Policy.LFU():
		it.Touch((c.Now/1000 - min(o.idle, keyspace.AccessSeconds/2)) * 1000)
	}
}

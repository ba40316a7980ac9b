package hash

import (
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/value"
)

const (
	fieldsSyntax = "FIELDS:(#numfields field...)"
	perField     = "O(log(N)) for each field."
)

var hashExpiryCommands = command.Group("hash", []command.Entry{
	{Name: "hexpire", Arity: -6, Flags: command.Write | command.Fast, Keys: command.OneKey("RW update"), Run: expireFields("EX"), Level: release.FieldExpiry,
		Syntax: "@key #seconds [NX|([XX] [GT|LT])] " + fieldsSyntax, Since: "7.4.0", Complexity: perField, Summary: "Let fields expire after some seconds"},
	{Name: "hexpireat", Arity: -6, Flags: command.Write | command.Fast, Keys: command.OneKey("RW update"), Run: expireFields("EXAT"), Level: release.FieldExpiry,
		Syntax: "@key ^unix-time-seconds [NX|([XX] [GT|LT])] " + fieldsSyntax,
		Since:  "7.4.0", Complexity: perField, Summary: "Let fields expire at a Unix time in seconds"},
	{Name: "hexpiretime", Arity: -5, Flags: command.ReadOnly | command.Fast, Keys: command.OneKey("RO access"),
		Run: fieldTimes(1000, false), Level: release.FieldExpiry,
		Syntax: "@key " + fieldsSyntax, Since: "7.4.0", Complexity: perField, Summary: "Return the Unix times at which fields expire, in seconds"},
	{Name: "hgetdel", Arity: -5, Flags: command.Write | command.Fast | command.Pops, Keys: command.OneKey("RW access delete"),
		Run: hgetDel, Reply: command.ValuePerKey, Level: release.FieldExpiry,
		Syntax: "@key " + fieldsSyntax, Since: "8.0.0", Complexity: perField, Summary: "Return the values of fields and remove the fields"},
	{Name: "hgetex", Arity: -5, Flags: command.Write | command.Fast | command.ReturnsOld, Keys: command.OneKey("RW access update"),
		Run: hgetEX, Reply: command.ValuePerKey, Level: release.FieldExpiry,
		Syntax: "@key [" + command.ExpirySyntax + "|PERSIST] " + fieldsSyntax,
		Since:  "8.0.0", Complexity: perField, Summary: "Return the values of fields and optionally set their expiry"},
	{Name: "hpersist", Arity: -5, Flags: command.Write | command.Fast, Keys: command.OneKey("RW update"), Run: hpersist, Level: release.FieldExpiry,
		Syntax: "@key " + fieldsSyntax, Since: "7.4.0", Complexity: perField, Summary: "Remove the expiry of fields"},
	{Name: "hpexpire", Arity: -6, Flags: command.Write | command.Fast, Keys: command.OneKey("RW update"), Run: expireFields("PX"), Level: release.FieldExpiry,
		Syntax: "@key #milliseconds [NX|([XX] [GT|LT])] " + fieldsSyntax, Since: "7.4.0", Complexity: perField, Summary: "Let fields expire after some milliseconds"},
	{Name: "hpexpireat", Arity: -6, Flags: command.Write | command.Fast, Keys: command.OneKey("RW update"), Run: expireFields("PXAT"), Level: release.FieldExpiry,
		Syntax: "@key ^unix-time-milliseconds [NX|([XX] [GT|LT])] " + fieldsSyntax,
		Since:  "7.4.0", Complexity: perField, Summary: "Let fields expire at a Unix time in milliseconds"},
	{Name: "hpexpiretime", Arity: -5, Flags: command.ReadOnly | command.Fast, Keys: command.OneKey("RO access"),
		Run: fieldTimes(1, false), Level: release.FieldExpiry,
		Syntax: "@key " + fieldsSyntax, Since: "7.4.0", Complexity: perField, Summary: "Return the Unix times at which fields expire, in milliseconds"},
	{Name: "hpttl", Arity: -5, Flags: command.ReadOnly | command.Fast, Keys: command.OneKey("RO access"), Run: fieldTimes(1, true), Level: release.FieldExpiry,
		Syntax: "@key " + fieldsSyntax, Since: "7.4.0", Complexity: perField, Summary: "Return the times to live of fields in milliseconds"},
	{Name: "hsetex", Arity: -6, Flags: command.Write | command.DenyOOM | command.Fast, Keys: command.OneKey("RW insert"), Run: hsetEX, Level: release.FieldExpiry,
		Syntax: "@key [NX|XX] [FNX|FXX] [" + command.ExpirySyntax + "|KEEPTTL] FIELDS:(#numfields (field value)...)",
		Since:  "8.0.0", Complexity: perField, Summary: "Set fields and optionally their expiry"},
	{Name: "httl", Arity: -5, Flags: command.ReadOnly | command.Fast, Keys: command.OneKey("RO access"), Run: fieldTimes(1000, true), Level: release.FieldExpiry,
		Syntax: "@key " + fieldsSyntax, Since: "7.4.0", Complexity: perField, Summary: "Return the times to live of fields in seconds"},
})

// The replies for one field.
const (
	noField      = -2
	noDate       = -1
	dateRefused  = 0
	dateChanged  = 1
	fieldExpired = 2
)

// expireFields returns HEXPIRE key time [NX | XX | GT | LT] FIELDS n field ..., or one of its
// relatives. unit is the option of HSETEX for the same kind of time.
func expireFields(unit string) func(*command.Call) {
	return func(c *command.Call) {
		var o value.ExpireOptions
		names, ok := parseFields(c, 3, 1, o.Parse)
		if !ok {
			return
		}
		date, ok := fieldDate(c, unit, c.Args[2])
		if !ok || c.Checking() {
			return
		}
		defer c.LimitGrowth(c.Env.Memory())
		h := draft.OpenHash(c, c.Args[1])
		result, changed := dateChanged, 0
		if c.Passed(date) {
			result = fieldExpired
		}
		c.Array(len(names))
		for i := 0; i < len(names) && c.Going(); i++ {
			h.Update(names[i], func(f draft.Field) (int64, bool) {
				switch {
				case !f.Found:
					c.Number(noField)
				case !o.Allow(f.Date, date):
					c.Number(dateRefused)
				default:
					c.Number(result)
					changed++
					h.Name(names[i])
					return date, result == dateChanged
				}
				return f.Date, true
			})
		}
		saveDates(c, &h, date, changed)
	}
}

// saveDates saves a hash in which some fields have got a date. The date may be 0, or past.
func saveDates(c *command.Call, h *draft.Hash, date int64, fields int) {
	event := "hexpire"
	switch {
	case fields == 0:
		return
	case date == 0:
		event = "hpersist"
	case c.Passed(date):
		event = "hexpired"
		c.Space.Journal.ExpiredFields += fields
	}
	h.InPlace()
	h.Touch()
	h.Save(event)
}

// hpersist implements HPERSIST key FIELDS n field ...
func hpersist(c *command.Call) {
	names, ok := parseOnlyFields(c, errFieldCount)
	if !ok || c.Checking() {
		return
	}
	h, changed := draft.OpenHash(c, c.Args[1]), 0
	c.Array(len(names))
	for i := 0; i < len(names) && c.Going(); i++ {
		h.Update(names[i], func(f draft.Field) (int64, bool) {
			switch {
			case !f.Found:
				c.Number(noField)
			case f.Date == 0:
				c.Number(noDate)
			default:
				c.Number(dateChanged)
				changed++
				h.Name(names[i])
			}
			return 0, true
		})
	}
	saveDates(c, &h, 0, changed)
}

// fieldTimes returns HTTL key FIELDS n field ..., or one of its relatives. The replies are in
// units of the given number of ms.
func fieldTimes(unit int64, relative bool) func(*command.Call) {
	return func(c *command.Call) {
		names, ok := parseOnlyFields(c, command.ErrSyntax)
		if !ok || c.Checking() {
			return
		}
		h := draft.OpenHash(c, c.Args[1])
		c.Array(len(names))
		for i := 0; i < len(names) && c.Going(); i++ {
			switch f := h.Field(names[i]); {
			case !f.Found:
				c.Number(noField)
			case f.Date == 0:
				c.Number(noDate)
			case c.Room(len(":9223372036854775807\r\n")):
				c.Out = resp.AppendInt(c.Out, value.TimeLeft(c, f.Date, unit, relative))
			}
		}
	}
}

// hgetDel implements HGETDEL key FIELDS n field ...
func hgetDel(c *command.Call) {
	names, ok := parseOnlyFields(c, errFieldCount)
	if !ok || c.Checking() {
		return
	}
	h := draft.OpenHash(c, c.Args[1])
	h.InPlace()
	c.Array(len(names))
	for i := 0; i < len(names) && c.Going(); i++ {
		replyField(c, h.Remove(names[i]))
	}
	h.Save("hdel")
}

func replyField(c *command.Call, f draft.Field) {
	if f.Found {
		c.Bytes(f.Value)
	} else {
		c.Null()
	}
}

// hgetEX implements HGETEX key [EX | PX | EXAT | PXAT time | PERSIST] FIELDS n field ...
func hgetEX(c *command.Call) {
	o := fieldOptions{allowed: "PERSIST"}
	names, ok := parseFields(c, 2, 1, o.parse)
	if !ok || c.Checking() {
		return
	}
	defer c.LimitGrowth(c.Env.Memory())
	h, changed := draft.OpenHash(c, c.Args[1]), 0
	date, ok := o.date(c)
	if !ok {
		return
	}
	c.Array(len(names))
	for i := 0; i < len(names) && c.Going(); i++ {
		h.Update(names[i], func(f draft.Field) (int64, bool) {
			replyField(c, f)
			if !f.Found || o.unit == "" || date == 0 && f.Date == 0 {
				return f.Date, true
			}
			changed++
			h.Name(names[i])
			return date, !c.Passed(date)
		})
	}
	saveDates(c, &h, date, changed)
}

// hsetEX implements HSETEX key [NX | XX] [FNX | FXX] [EX | PX | EXAT | PXAT time | KEEPTTL]
// FIELDS n field value ...
func hsetEX(c *command.Call) {
	o := fieldOptions{allowed: "KEEPTTL", conditional: true}
	pairs, ok := parseFields(c, 2, 2, o.parse)
	if !ok || c.Checking() {
		return
	}
	h := draft.OpenHash(c, c.Args[1])
	if o.key == "NX" && h.Existed() || o.key == "XX" && !h.Existed() {
		c.Yes(false)
		return
	}
	date, ok := o.date(c)
	if !ok {
		return
	}
	for i := 0; o.fields != "" && i < len(pairs) && c.Going(); i += 2 {
		if h.Has(pairs[i]) != (o.fields == "FXX") {
			c.Yes(false)
			return
		}
	}
	h.InPlace()
	switch {
	case o.unit == "KEEPTTL":
		h.PutAll(pairs, draft.KeepDate)
		h.Save("hset")
	case date == 0:
		h.PutAll(pairs, 0)
		h.Save("hset")
	case !c.Passed(date):
		h.PutAll(pairs, date)
		h.Save("hset", "hexpire")
	default:
		setExpiredFields(c, &h, pairs)
	}
	c.Yes(true)
}

// setExpiredFields is HSETEX with a date in the past. The fields count as set and expired, even if
// they never existed.
func setExpiredFields(c *command.Call, h *draft.Hash, pairs [][]byte) {
	var names [][]byte
	for i := 0; i < len(pairs) && c.Going(); i += 2 {
		h.Remove(pairs[i])
		if c.Settings.Events.NameFields() {
			names = append(names, pairs[i])
		}
	}
	for _, event := range []string{"hset", "hexpire", "hexpired"} {
		c.Notify(command.EventsOf(keyspace.TypeHash), event, c.Args[1])
		c.NotifyFields(event, c.Args[1], names)
	}
	if !h.Existed() {
		c.Notify(command.GenericEvents, "del", c.Args[1])
	}
	if c.Going() {
		c.Space.Journal.ExpiredFields += len(pairs) / 2
	}
	h.Save()
}

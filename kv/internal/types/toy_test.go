package types

import (
	"errors"
	"slices"
	"strconv"

	"diskv/internal/data/datatype"
	"diskv/internal/data/seq"
	"diskv/internal/redis/rdb"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/value"
)

// This file is a whole new type. types_test.go takes it everywhere that a value can go.

const toyNumber, toyName = datatype.Limit - 1, "toy-tally"

// A real type has these two lines in the tables. Package kv imports this one, so it starts later.
func init() {
	datatype.Rows[toyNumber] = datatype.Row{Name: toyName, Events: 'd', Group: "toy", Category: "@toy", Level: release.Current}
	byNumber[toyNumber] = toy{}
}

// toy counts names. Its entries are the names in their order, each with its count in decimal.
type toy struct{ value.Defaults }

func (toy) Commands() []*command.Spec {
	return command.Group("toy", []command.Entry{
		{Name: "toy.add", Arity: -3, Flags: command.Write | command.DenyOOM, Keys: command.OneKey("RW update"), Run: toyAdd, Level: release.Current,
			Syntax: "@key name [BY:#count]", Since: "0.3.0", Complexity: "O(log(N))", Summary: "Count a name, and return its count"},
	})
}

func toyAdd(c *command.Call) {
	by := int64(1)
	p := value.OptionsFrom(c, 3)
	for p.More() {
		if p.Takes("BY", 1) {
			by = p.Integer()
		} else {
			p.Fail(command.ErrSyntax)
		}
	}
	if !p.OK() || c.Checking() {
		return
	}
	v := draft.Open(c, c.Args[1], toyNumber)
	from, text, found := v.Search(c.Args[2])
	to := from
	if found {
		to++
	}
	count, _ := resp.ParseInt(text)
	v.Splice(from, to, seq.Entry{Key: c.Args[2], Value: strconv.AppendInt(nil, count+by, 10)})
	v.Save("toy.add")
	c.Number(int(count + by))
}

func (toy) Check(p value.Part) error {
	if p.Entries.Form != 0 {
		return p.UnknownForm()
	}
	return p.CheckEntries(value.Ascending, func(e seq.Entry) error {
		if _, ok := resp.ParseInt(e.Value); !ok {
			return errors.New("has no count")
		}
		return nil
	})
}

func (toy) Dump(c *command.Call, it keyspace.Item, _ rdb.Dialect) (rdb.Kind, func(*rdb.Writer)) {
	v := draft.Of(c, it)
	items := func(yield func(rdb.ModuleItem) bool) {
		for _, e := range v.Each(0, v.Len()) {
			count, _ := resp.ParseInt(e.Value)
			if !yield(rdb.ModuleItem{Tag: rdb.ModuleText, Text: e.Key}) || !yield(rdb.ModuleItem{Tag: rdb.ModuleSigned, Number: uint64(count)}) {
				return
			}
		}
	}
	return rdb.KindModule, func(w *rdb.Writer) { w.Module(toyName, 0, items) }
}

func (t toy) Restore(c *command.Call, key []byte, v rdb.Value, expiry int64) (keyspace.Item, string) {
	return value.RestoreWhole(draft.Replacement(c, key, toyNumber), v, expiry, func(to *draft.Collection) bool {
		out := to.Insert(0)
		for pair := range slices.Chunk(v.Module.Items, 2) {
			if len(pair) < 2 || !out.Add(pair[0].Text, strconv.AppendInt(nil, int64(pair[1].Number), 10)) {
				return false
			}
		}
		out.Finish()
		return t.Check(value.Part{Entries: &to.Entries, Last: true, Level: c.Level}) == nil
	})
}

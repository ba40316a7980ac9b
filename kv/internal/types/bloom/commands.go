package bloom

import (
	"fmt"
	"slices"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/value"
	"diskv/kv/internal/work"
)

const (
	grows   = command.Write | command.DenyOOM
	perItem = "O(k) for each item, where k is the number of hash functions"
)

var (
	readKey = command.OneKey("RO access")
	addKey  = command.OneKey("RW access insert")
)

var commands = func() []*command.Spec {
	entries := []command.Entry{
		{Name: "bf.add", Arity: 3, Flags: grows | command.ArityOnly, Keys: addKey, Run: addOne, Echo: command.AsGiven,
			Syntax: "@key item", Since: "1.0.0", Complexity: perItem, Summary: "Add an item to a Bloom filter"},
		{Name: "bf.card", Arity: 2, Flags: command.ReadOnly | command.Fast | command.ArityOnly, Keys: readKey, Run: cardinality,
			Syntax: "@key", Since: "2.4.4", Complexity: "O(1)", Summary: "Count the items that a Bloom filter has taken as new"},
		{Name: "bf.debug", Arity: 2, Flags: command.ReadOnly, Keys: readKey, Run: debug, Reply: command.OneValue,
			Syntax: "@key", Since: "1.0.0", Complexity: "O(N) for N layers", Summary: "Describe the layers of a Bloom filter"},
		{Name: "bf.exists", Arity: 3, Flags: command.ReadOnly | command.ArityOnly, Keys: readKey, Run: exists,
			Syntax: "@key item", Since: "1.0.0", Complexity: perItem, Summary: "Ask whether a Bloom filter may have an item"},
		{Name: "bf.info", Arity: -2, Flags: command.ReadOnly | command.Fast, Keys: readKey, Run: info, ShapeOf: infoShape,
			Syntax: "@key [CAPACITY|SIZE|FILTERS|ITEMS|EXPANSION|ERROR|TIGHTENING|MAXSCALEDCAPACITY]", Since: "1.0.0", Complexity: "O(1)", Summary: "Describe a Bloom filter"},
		{Name: "bf.insert", Arity: -4, Flags: grows, Keys: addKey, Run: insert, Reply: command.OneValue, Echo: withoutValkeyOptions,
			Syntax: "@key [CAPACITY:#capacity] [ERROR:%error] [EXPANSION:#expansion] [NOCREATE] [NONSCALING] [VALIDATESCALETO:#total] ITEMS item...",
			Since:  "1.0.0", Complexity: perItem, Summary: "Add items to a Bloom filter, and create it with options"},
		{Name: "bf.loadchunk", Arity: 4, Flags: grows, Keys: command.OneKey("RW update"), Run: loadChunk, Echo: command.AsGiven,
			Syntax: "@key #iterator data", Since: "1.0.0", Complexity: "O(N) for N bytes", Summary: "Restore a part of a Bloom filter"},
		{Name: "bf.madd", Arity: -3, Flags: grows | command.ArityOnly, Keys: addKey, Run: addMany, Reply: command.OneValue, Echo: command.AsGiven,
			Syntax: "@key item...", Since: "1.0.0", Complexity: perItem, Summary: "Add items to a Bloom filter"},
		{Name: "bf.mexists", Arity: -3, Flags: command.ReadOnly | command.ArityOnly, Keys: readKey, Run: exists, Reply: command.OneValue,
			Syntax: "@key item...", Since: "1.0.0", Complexity: perItem, Summary: "Ask whether a Bloom filter may have items"},
		{Name: "bf.reserve", Arity: -4, Flags: grows | command.Fast, Keys: command.OneKey("RW insert"), Run: reserve, Echo: command.AsGiven,
			Syntax: "@key %error_rate #capacity [EXPANSION:#expansion] [NONSCALING]", Since: "1.0.0", Complexity: "O(N) for a capacity of N", Summary: "Create an empty Bloom filter"},
		{Name: "bf.scandump", Arity: 3, Flags: command.ReadOnly, Keys: readKey, Run: scanDump, Reply: command.OneValue,
			Syntax: "@key #iterator", Since: "1.0.0", Complexity: "O(N) for N bytes", Summary: "Return the next part of a Bloom filter"},
	}
	for i := range entries {
		entries[i].Level = release.Documents
	}
	return command.Group("bf", entries)
}()

const (
	errNotFound = "ERR not found"
	errFull     = "ERR non scaling filter is full"
	errTooLarge = "ERR the filter would exceed 512 MiB or its lowest error rate: use several filters, or a higher error rate"
)

// The events have the names of Valkey's. Redis has none.
const (
	eventAdd     = "bloom.add"
	eventReserve = "bloom.reserve"
	eventLoad    = "bloom.load"
)

// The limits of Redis 8.0. A higher error rate counts as maxError.
const (
	maxError     = 0.25
	maxCapacity  = 1 << 30
	maxExpansion = 1 << 15
)

// shape has the options of a new filter.
type shape struct {
	error               float64
	capacity, expansion int64
	fixed               bool
}

var defaultShape = shape{error: 0.01, capacity: 100, expansion: 2}

func (s shape) header() (h header, ok bool) {
	h = header{options: scaling, expansion: uint32(s.expansion)}
	rate := min(s.error, maxError)
	if s.fixed || s.expansion == 0 {
		h.options = nonScaling
	} else {
		rate *= tightening
	}
	return h, h.addLayer(uint64(s.capacity), rate)
}

// fraction reads a number.
func fraction(c *command.Call, p *value.Options, refusal string) (f float64) {
	if i := p.Skip(1); p.OK() {
		var ok bool
		f, ok = value.ParseDoubleAt(c, i, refusal)
		p.Check(ok)
	}
	return f
}

// within reads an integer that has an error for its syntax, and one for its range.
func within(p *value.Options, least, most int64, bad, outside string) int64 {
	n, ok := resp.ParseInt(p.Bytes())
	p.Require(ok, bad)
	p.Require(n >= least && n <= most, outside)
	return n
}

// reserve implements BF.RESERVE key error_rate capacity [EXPANSION expansion] [NONSCALING].
func reserve(c *command.Call) {
	s, p, expands := defaultShape, value.OptionsFrom(c, 2), false
	p.Require(len(c.Args) <= 7, command.WrongArguments(c.Spec.Name))
	s.error = fraction(c, &p, "ERR bad error rate")
	p.Require(s.error > 0 && s.error < 1, "ERR error rate must be in the range (0.000000, 1.000000)")
	s.capacity = within(&p, 1, maxCapacity, "ERR bad capacity", "ERR capacity must be in the range [1, 1073741824]")
	for p.More() {
		switch {
		case p.Flag("NONSCALING"):
			s.fixed = true
		case p.Takes("EXPANSION", 1):
			s.expansion = within(&p, 0, maxExpansion, "ERR bad expansion", "ERR expansion must be in the range [0, 32768]")
			expands = s.expansion > 0
		case p.Flag("EXPANSION"):
			p.Fail("ERR no expansion")
		default:
			p.Fail(command.ErrSyntax)
		}
	}
	p.Require(!s.fixed || !expands, "Nonscaling filters cannot expand")
	if !p.OK() || c.Checking() {
		return
	}
	if f := open(c); f.Existed {
		c.Fail("ERR item exists")
	} else if f.ensure(s) {
		f.save(eventReserve)
		c.OK()
	}
}

// ensure creates an absent filter. It returns false if the call has failed or must stop.
func (f *filter) ensure(s shape) bool {
	if f.Existed || !f.C.Going() {
		return f.C.Going()
	}
	h, ok := s.header()
	if !ok {
		f.C.Fail(errTooLarge)
		return false
	}
	f.create(h)
	return f.C.Going()
}

// addOne implements BF.ADD key item.
func addOne(c *command.Call) {
	if f := open(c); f.ensure(defaultShape) {
		f.answer(c.Args[2])
		f.save(eventAdd)
	}
}

// answer adds an item, and appends the result. It returns false after an error.
func (f *filter) answer(item []byte) bool {
	added, refusal := f.add(item)
	c := f.C
	replicated := c.FromSource && !c.InScript && c.Has(release.ModuleStreams)
	switch {
	case refusal == "":
		replyBool(c, added)
	case replicated && refusal == errFull: // the source has had the same error, and passes the command on all the same
		replyBool(c, false)
	case replicated: // within an array, the error would not stop the link
		c.Budget.Abandon(refusal)
	default:
		c.Fail(refusal)
	}
	return refusal == ""
}

func replyBool(c *command.Call, answer bool) {
	if c.Room(len("#t\r\n")) {
		c.Out = resp.AppendBool(c.Out, answer)
	}
}

// addAll adds items. As in Redis, the reply ends with the first error.
func (f *filter) addAll(items [][]byte) {
	c, count := f.C, 0
	start := len(c.Out)
	for going := true; going && count < len(items) && c.Going(); count++ {
		going = f.answer(items[count])
	}
	c.InsertAt(start, resp.AppendArray(nil, count))
	f.save(eventAdd)
}

// addMany implements BF.MADD key item [item ...].
func addMany(c *command.Call) {
	if f := open(c); f.ensure(defaultShape) {
		f.addAll(c.Args[2:])
	}
}

// maxOptions bounds the arguments of BF.INSERT before its items.
const maxOptions = 64

// scaleWork is the price of [header.largestCapacity].
const scaleWork = 1 << 20

// insert implements BF.INSERT key [option ...] ITEMS item [item ...].
func insert(c *command.Call) {
	const badError, badCapacity, badExpansion = "Bad error rate", "Bad capacity", "Bad expansion"
	s, p, creates, total := defaultShape, value.OptionsFrom(c, 2), true, int64(0)
	for p.More() && !p.Flag("ITEMS") {
		switch {
		case p.Index() > maxOptions:
			p.Fail(command.ErrSyntax)
		case p.Takes("ERROR", 1):
			s.error = fraction(c, &p, badError)
			p.Require(s.error > 0 && s.error < 1, badError)
		case p.Takes("CAPACITY", 1):
			s.capacity = within(&p, 1, maxCapacity, badCapacity, badCapacity)
		case p.Takes("EXPANSION", 1):
			s.expansion = within(&p, 0, maxExpansion, badExpansion, badExpansion)
		case p.Flag("NOCREATE"):
			creates = false
		case p.Flag("NONSCALING"):
			s.fixed = true
		case p.Takes("VALIDATESCALETO", 1):
			total = p.AtLeast(1, badCapacity)
		case p.Takes("TIGHTENING", 1):
			const refusal = "ERR diskv has the filters of Redis, whose TIGHTENING is 0.5: omit the option"
			p.Require(fraction(c, &p, refusal) == tightening, refusal)
		case p.Flag("SEED"):
			p.Fail("ERR diskv has the filters of Redis, which have no SEED: omit the option")
		default:
			p.Fail("Unknown argument received")
		}
	}
	p.Require(p.Left() > 0, command.WrongArguments(c.Spec.Name))
	if !p.OK() || c.Checking() {
		return
	}
	if total > 0 && c.Spend(scaleWork) {
		if h, ok := s.header(); !ok || h.largestCapacity() < uint64(total) {
			c.Fail("ERR the filter cannot reach the capacity of VALIDATESCALETO")
			return
		}
	}
	if f := open(c); !f.Existed && !creates {
		c.Fail(errNotFound)
	} else if f.ensure(s) {
		f.addAll(c.Args[p.Index():])
	}
}

// withoutValkeyOptions is the echo of BF.INSERT. Those options change nothing in a filter.
func withoutValkeyOptions(c *command.Call, _ []byte) [][]byte {
	words := c.Args
	for i := 2; !command.Is(words[i], "ITEMS"); i++ {
		if command.Is(words[i], "VALIDATESCALETO") || command.Is(words[i], "TIGHTENING") {
			words, i = slices.Concat(words[:i], words[i+2:]), i-1
		}
	}
	return words
}

// exists implements BF.EXISTS key item and BF.MEXISTS key item [item ...]. A key of another type has no items.
func exists(c *command.Call) {
	v := draft.Collection{C: c}
	if it, found := c.Get(c.Args[1]); found && it.Kind() == keyspace.TypeBloom {
		v = draft.Of(c, it)
	}
	f := filterOf(v)
	if c.Spec.Arity < 0 {
		c.Array(len(c.Args) - 2)
	}
	for i := 2; i < len(c.Args) && c.Going(); i++ {
		replyBool(c, f.has(probesOf(c, c.Args[i])))
	}
}

// cardinality implements BF.CARD key.
func cardinality(c *command.Call) {
	c.Number(int(open(c).items))
}

// existing returns the filter of the first key. It returns nil if the call is a check, or has failed.
func existing(c *command.Call) *filter {
	if c.Checking() {
		return nil
	}
	f := open(c)
	if !f.Existed {
		c.Fail(errNotFound)
		return nil
	}
	return f
}

// fact is a field of BF.INFO.
type fact struct {
	option, name string
	reply        func(*filter)
}

// factsOfRedis is the number of facts in the whole reply. The later ones are Valkey's.
const factsOfRedis = 5

var facts = []fact{
	{"CAPACITY", "Capacity", func(f *filter) { f.C.Number(int(f.capacity())) }},
	{"SIZE", "Size", func(f *filter) { f.C.Number(32 + 64*len(f.layers) + int(f.bytes())) }}, // as Redis counts it
	{"FILTERS", "Number of filters", func(f *filter) { f.C.Number(len(f.layers)) }},
	{"ITEMS", "Number of items inserted", func(f *filter) { f.C.Number(int(f.items)) }},
	{"EXPANSION", "Expansion rate", func(f *filter) { f.ifScaling(func() { f.C.Number(int(f.expansion)) }) }},
	{"ERROR", "Error rate", func(f *filter) {
		rate := f.layers[0].error
		if f.options == scaling {
			rate /= tightening
		}
		f.replyDouble(rate)
	}},
	{"TIGHTENING", "Tightening ratio", func(f *filter) { f.ifScaling(func() { f.replyDouble(tightening) }) }},
	{"MAXSCALEDCAPACITY", "Max scaled capacity", func(f *filter) {
		if f.C.Spend(scaleWork) {
			f.C.Number(int(f.largestCapacity()))
		}
	}},
}

func (f *filter) ifScaling(reply func()) {
	if f.options == scaling {
		reply()
	} else {
		f.C.Null()
	}
}

func (f *filter) replyDouble(x float64) {
	f.C.Out = append(resp.AppendShortest(append(f.C.Out, ','), x), "\r\n"...)
}

// info implements BF.INFO key [field].
func info(c *command.Call) {
	wanted := facts[:factsOfRedis]
	if len(c.Args) > 3 {
		c.Fail(command.WrongArguments(c.Spec.Name))
		return
	}
	if len(c.Args) == 3 {
		i := slices.IndexFunc(facts, func(each fact) bool { return command.Is(c.Args[2], each.option) })
		if i < 0 {
			c.Fail("Invalid information value")
			return
		}
		wanted = facts[i : i+1]
	}
	if f := existing(c); f != nil && c.Spend(work.Entry*len(wanted)) {
		c.Out = resp.AppendMap(c.Out, len(wanted))
		for _, each := range wanted {
			c.Out = resp.AppendSimple(c.Out, each.name)
			each.reply(f)
		}
	}
}

func infoShape(args [][]byte) resp.Shape {
	if len(args) > 2 {
		return resp.ValuesOnly
	}
	return 0
}

// debug implements BF.DEBUG key.
func debug(c *command.Call) {
	const lineWork = 1024
	if f := existing(c); f != nil {
		c.Array(1 + len(f.layers))
		c.Texts(fmt.Sprintf("size:%d", f.items))
		for i := 0; i < len(f.layers) && c.Spend(lineWork); i++ {
			l := &f.layers[i]
			c.Texts(fmt.Sprintf("bytes:%d bits:%d hashes:%d hashwidth:64 capacity:%d size:%d ratio:%.6g", l.bytes, l.bits, l.hashes, l.capacity, l.items, l.error))
		}
	}
}

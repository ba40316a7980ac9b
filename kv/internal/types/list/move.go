package list

import (
	"bytes"
	"slices"

	"diskv/internal/data/seq"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/effect"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/value"
	"diskv/kv/internal/work"
)

// amountSyntax has the last arguments of LMOVEM and BLMOVEM.
const amountSyntax = "[(COUNT:#count|EXACTLY:#exactly) (OBO|BULK)]"

// elementBytes is the memory for the reference to a moved element.
const elementBytes = 24

// bulkMove has the arguments of LMOVEM or BLMOVEM after their keys.
type bulkMove struct {
	fromTail, toTail bool
	least, most      int64 // numbers of elements
	keepsOrder       bool  // BULK; otherwise each element is pushed as it is popped
}

// parseBulkMove parses LEFT|RIGHT LEFT|RIGHT [timeout] [COUNT|EXACTLY n OBO|BULK].
func parseBulkMove(c *command.Call) (m bulkMove, ok bool) {
	m.least, m.most = 1, 1
	m.fromTail, ok = value.ParseSide(c, 3, "LEFT", "RIGHT")
	if ok {
		m.toTail, ok = value.ParseSide(c, 4, "LEFT", "RIGHT")
	}
	if ok && c.Spec.Flags&command.Blocking != 0 {
		ok = value.ParseTimeout(c, 5)
	}
	i := -c.Spec.Arity
	if !ok || len(c.Args) == i {
		return m, ok
	}
	if len(c.Args) != i+3 {
		c.Fail(command.ErrSyntax)
		return m, false
	}
	exactly, ok := value.ParseSide(c, i, "COUNT", "EXACTLY")
	if ok {
		m.most, ok = c.AtLeast(i+1, 1, value.ErrCount)
	}
	if ok {
		m.keepsOrder, ok = value.ParseSide(c, i+2, "OBO", "BULK")
	}
	if exactly {
		m.least = m.most
	}
	return m, ok
}

// lmoveMany implements LMOVEM and BLMOVEM. It replies with the elements in their order in the destination.
func lmoveMany(c *command.Call) {
	m, ok := parseBulkMove(c)
	if c.Wait != nil {
		c.Wait.Keys, c.Wait.Target = c.Args[1:2], c.Args[2:3]
		c.Wait.Least, c.Wait.Count = m.least, m.most
	}
	if !ok || c.Checking() {
		return
	}
	v, ok := value.FirstFilled(c, c.Args[1:2], keyspace.TypeList)
	if !ok {
		return
	}
	if int64(v.Count()) < m.least {
		c.Null()
		return
	}
	defer c.LimitMove(c.Env.Memory()) // the elements may come from blocks on disk
	from := &list{v}
	to := from
	if !bytes.Equal(c.Args[1], c.Args[2]) {
		to = new(list)
		to.open(c, c.Args[2])
		to.InPlace()
	}
	if c.Going() {
		m.run(from, to)
	}
}

// run moves the elements, and saves the lists, which may be the same.
func (m *bulkMove) run(from, to *list) {
	c := from.C
	elements := from.detach(m.fromTail, int(min(m.most, int64(from.Count()))))
	if m.keepsOrder && m.fromTail == m.toTail {
		slices.Reverse(elements)
	}
	c.Array(len(elements))
	for i := 0; i < len(elements) && c.Going(); i++ {
		element := elements[i]
		if !m.toTail {
			element = elements[len(elements)-1-i]
		}
		c.Bytes(element)
		if to.Blocks != nil {
			c.Budget.Sealed -= seq.SizeOf(len(element), 0) // as for the arguments of a push
		}
	}
	if !c.Going() {
		return
	}
	c.Moved = elements
	pushed := to.push(m.toTail, elements...)
	if to == from {
		to.saveGrown(pushed, popEvent(m.fromTail))
		return
	}
	c.Note(to.Key, pushAt(m.toTail))
	to.saveGrown(pushed)
	from.Save(popEvent(m.fromTail))
}

// detach removes n elements at an end, and returns them in that order. The list must not be edited in place.
func (l *list) detach(tail bool, n int) (elements [][]byte) {
	if going := l.openEnd(tail, n); !going {
		return nil
	}
	from, to := l.end(tail, n)
	for _, e := range l.Walk(from, to, tail) {
		elements = draft.Append(l.C, elements, e.Key, elementBytes)
	}
	l.cut(tail, n)
	return elements
}

// asPopAndPush is the echo of LMOVEM, which came with Redis 8.10.
var asPopAndPush command.Echo = func(c *command.Call, _ []byte) [][]byte {
	source, destination, elements := c.Args[1], c.Args[2], c.Moved
	c.Moved = nil
	pop, push := "LPOP", "LPUSH"
	if command.Is(c.Args[3], "RIGHT") {
		pop = "RPOP"
	}
	if command.Is(c.Args[4], "RIGHT") {
		push = "RPUSH"
	}
	to := effect.WithoutItems(c, destination)
	to.Command(pop, source, effect.Decimal(int64(len(elements))))
	pushes := to.Batch(push)
	for i := 0; i < len(elements) && to.Going(work.Visit); i++ {
		pushes.Add(elements[i])
	}
	pushes.Flush()
	if it, _ := c.DB.Get(c.Shard, source); bytes.Equal(source, destination) && it.Expiry() != 0 {
		return command.AsExpiry(c, source) // the pop may have removed the key
	}
	return nil
}

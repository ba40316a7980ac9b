package lua

import "diskv/internal/data/piece"

// Go's collector frees the values of a script, at times that differ between members. So the
// budget sees a count instead: every allocation adds to it, and a walk from the roots replaces
// it with the size of the reachable values. The walk frees nothing but abandoned coroutines.

// account is the count of a run's memory, in bytes.
type account struct {
	spare    int // held, but not allocated yet
	held     int // of the budget
	live     int // at the last walk
	reserved int // in use outside of values
	fresh    int // allocated in small parts since the last wait for room
	texts    float64
	measure  func() int // the walk; nil if garbage stays in the count
}

// holdBytes is the memory that an account takes from the budget at once.
const holdBytes = 64 << 10

// allocate counts memory before its allocation. It may walk, so all values in use must be
// on a stack or pinned.
func (m *meter) allocate(bytes int) {
	m.spare -= bytes
	if m.spare < 0 {
		m.provide(bytes)
	}
}

// provide holds the memory for an allocation. It walks when the allocations since the last
// walk exceed the remaining room, so garbage leaves half of the free memory to commands.
func (m *meter) provide(bytes int) {
	used, spare := m.held-m.spare, holdBytes
	if m.measure != nil && used-m.live > m.budget.Spare()+m.spare {
		m.live = m.measure() + m.reserved + bytes
		used, spare = m.live, max(spare, m.live/32) // a script at the limit must not walk at every step
	}
	more := used + spare - m.held
	m.held, m.spare = used+spare, spare
	if more < 0 {
		m.budget.Free(-more)
	} else if !m.budget.Hold(more) {
		panic(abort{ErrBudget})
	}
	m.fresh += spare + min(bytes, piece.LargeBuffer/2)
	if m.fresh >= piece.LargeBuffer { // many small values outrun the collector as a large one does
		m.fresh = 0
		m.awaitRoom(piece.LargeBuffer)
	}
}

// awaitRoom waits until the process has room for some bytes. That differs between members, so it must not settle any work.
func (m *meter) awaitRoom(bytes int) {
	for wait := piece.WaitForRoom(bytes); wait(); {
		m.budget.Pass(piece.WaitWork)
	}
}

// Collect returns the memory of dropped values to the budget, while a Go function of the run
// uses the budget for other work. That function must call [Call.Settle] afterwards.
func (vm *VM) Collect() {
	if vm.account.measure == nil {
		return
	}
	switch r := recovered(func() { vm.live = vm.measure() + vm.reserved }).(type) {
	case nil:
		kept := min(vm.held, vm.live)
		vm.budget.Free(vm.held - kept)
		vm.held, vm.spare = kept, kept-vm.live
	case abort: // the budget is overdrawn, and Settle ends the run
	default:
		panic(r)
	}
}

// reserve counts memory that no value refers to, until release.
func (m *meter) reserve(bytes int) {
	m.allocate(bytes)
	m.reserved += bytes
}

func (m *meter) release(bytes int) { m.reserved -= bytes }

// named returns a new string with a number, by which a walk counts it once. Addresses would not
// do, because Go shares some strings.
func (m *meter) named(s string) Value {
	if m.measure == nil {
		return String(s)
	}
	m.texts++
	return Value{ref: s, num: m.texts}
}

// pin makes a root of a value that only Go's stack refers to. It returns the argument of unpin.
func (th *thread) pin(v Value) int {
	th.pins = append(th.pins, v)
	return len(th.pins) - 1
}

func (th *thread) unpin(first int) { th.pins = th.pins[:first] }

// beside evaluates y while its left operand is pinned.
func (c *Call) beside(left Value, y eval) Value {
	if left.isNumber() {
		return y(c)
	}
	pin := c.thread.pin(left)
	v := y(c)
	c.thread.unpin(pin)
	return v
}

// Prices of a walk.
const (
	walkValueWork  = 4
	walkObjectWork = 32
)

// walk adds up the sizes of the reachable values.
type walk struct {
	vm     *VM
	bytes  int
	queue  []any             // marked tables, functions and threads whose content is not counted yet
	texts  map[uint64]uint64 // a bit for each counted string
	chunks map[*Chunk]bool
}

// measure returns the size of all reachable values.
func (vm *VM) measure() int {
	vm.spares.drop()
	vm.epoch = vm.epoch%255 + 1
	w := walk{vm: vm, texts: map[uint64]uint64{}, chunks: map[*Chunk]bool{}}
	w.nodes(vm.globals)
	w.thread(vm.main)
	for _, th := range vm.started {
		if th.status == "normal" {
			w.value(Value{ref: th})
		}
	}
	w.drain()
	w.sweepCoroutines()
	return w.bytes
}

func (w *walk) value(v Value) {
	switch r := v.ref.(type) {
	case string:
		w.text(uint64(v.num), len(r))
	case *Table:
		w.object(r, r.id, &r.epoch)
	case *Function:
		w.object(r, r.id, &r.epoch)
	case *thread:
		w.object(r, r.id, &r.epoch)
	case *Value:
		w.bytes += cellBytes
		w.value(*r)
	case *Buffer:
		w.bytes += r.paid
	}
}

func (w *walk) values(list []Value) {
	for i := range list {
		w.vm.spend(walkValueWork)
		w.value(list[i])
	}
}

// text counts a string once. Constants have no number, and belong to their chunk.
func (w *walk) text(number uint64, length int) {
	if number == 0 {
		return
	}
	w.vm.spend(walkObjectWork)
	word, bit := w.texts[number/64], uint64(1)<<(number%64)
	if word&bit == 0 {
		w.texts[number/64] = word | bit
		w.bytes += stringBytes + length
	}
}

// object queues a table, function or thread once. Those of the libraries belong to no run.
func (w *walk) object(o any, id uint32, epoch *uint8) {
	if id > w.vm.firstID && *epoch != w.vm.epoch {
		*epoch = w.vm.epoch
		w.queue = append(w.queue, o)
	}
}

func (w *walk) drain() {
	for len(w.queue) > 0 {
		w.vm.spend(walkObjectWork)
		last := len(w.queue) - 1
		o := w.queue[last]
		w.queue = w.queue[:last]
		switch o := o.(type) {
		case *Table:
			w.table(o)
		case *Function:
			w.function(o)
		case *thread:
			w.thread(o)
		}
	}
}

func (w *walk) table(t *Table) {
	w.bytes += tableBytes + len(t.array)*valueBytes + len(t.nodes)*nodeBytes
	if t.meta != nil {
		w.value(t.meta.Value())
	}
	w.values(t.array)
	w.nodes(t)
}

// nodes also counts the keys without a value, which stay until the table grows.
func (w *walk) nodes(t *Table) {
	for i := range t.nodes {
		w.vm.spend(2 * walkValueWork)
		w.value(t.nodes[i].key)
		w.value(t.nodes[i].val)
	}
}

func (w *walk) function(f *Function) {
	w.bytes += functionBytes + 8*len(f.up)
	for _, cell := range f.up {
		w.vm.spend(2 * walkValueWork)
		w.value(Value{ref: cell})
	}
	if f.proto != nil && !w.chunks[f.proto.of] {
		w.chunks[f.proto.of] = true
		w.bytes += f.proto.of.bytes
	}
}

// thread also clears the unused parts of a thread, so that Go frees the uncounted values.
func (w *walk) thread(th *thread) {
	w.bytes += threadBytes + len(th.stack)*valueBytes + len(th.calls)*callBytes + th.paid
	w.vm.spend(len(th.stack) + walkObjectWork*len(th.calls))
	clear(th.stack[th.top:])
	clear(th.pins[len(th.pins):cap(th.pins)])
	for _, c := range th.calls[th.depth:] {
		*c = Call{vm: th.vm, thread: th}
	}
	for _, c := range th.calls[:th.depth] {
		w.value(c.fn.Value())
		if c.fn.proto != nil {
			w.values(c.slots)
		}
	}
	if th.body != nil {
		w.value(th.body.Value())
	}
	w.values(th.stack[:th.top])
	w.values(th.pins)
	w.values(th.passed)
}

// sweepCoroutines ends the coroutines that two walks in a row have not reached. One walk may
// miss a coroutine on its way to a variable.
func (w *walk) sweepCoroutines() {
	vm, kept := w.vm, 0
	for i, th := range vm.started {
		if th.epoch == vm.epoch {
			th.missed = 0
		} else {
			th.missed++
		}
		if th.status != "dead" && th.missed < 2 {
			vm.started[i], vm.started[kept] = vm.started[kept], th
			kept++
		}
	}
	for _, th := range vm.started[kept:] {
		vm.spend(16 * walkObjectWork)
		vm.pass(th.native)
		th.stop()
		th.status = "dead"
	}
	clear(vm.started[kept:])
	vm.started = vm.started[:kept]
	for _, th := range vm.started {
		w.value(Value{ref: th})
	}
	w.drain()
}

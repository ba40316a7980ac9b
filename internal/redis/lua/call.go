package lua

import "strconv"

// Function is a function of a script or of Go.
type Function struct {
	id    uint32
	epoch uint8       // see [VM]
	name  string      // of a Go function
	run   func(*Call) // of Go
	proto *proto      // of a script
	up    []*Value    // for a Go function: the values that it keeps
}

// proto is a compiled function of a source.
type proto struct {
	of       *Chunk
	params   int
	vararg   bool
	slots    int
	boxed    []int // the parameters that inner functions capture
	upvalues []upvalue
	weight   int // bytes of Go's stack for a call
	body     execute
}

// Call is an active call of a function. A Go function reads its arguments from
// it, pushes its results, and charges its work.
type Call struct {
	vm      *VM
	thread  *thread
	fn      *Function
	line    int       // that the function has reached
	method  bool      // it has called a method last
	use     resultUse // of the results of its present call
	tails   int       // functions that ended in a tail call to this one
	args    []Value
	slots   []Value // the local variables
	base    int     // of slots in the stack
	extra   []Value // the arguments of ...
	results []Value
	next    *Function // the function of a tail call
}

// thread is a coroutine, or the main thread of a run.
type thread struct {
	vm     *VM
	id     uint32
	epoch  uint8   // see [VM]
	stack  []Value // local variables, arguments and results
	top    int
	pins   []Value // see pin
	calls  []*Call
	depth  int
	native int // bytes of Go's stack that the calls use, at most
	paid   int // the highest native so far
	coroutine
}

const (
	firstStack  = 128 // values
	firstCalls  = 8
	firstNative = 8 << 10 // bytes of Go's stack
	goWeight    = 512
)

func (vm *VM) newThread() *thread {
	th := &thread{vm: vm, id: vm.nextID()}
	th.reset()
	return th
}

// reset returns a thread to its first state, so that no run depends on earlier ones.
func (th *thread) reset() {
	if len(th.stack) != firstStack {
		th.stack = make([]Value, firstStack)
	} else {
		clear(th.stack)
	}
	if len(th.calls) != firstCalls {
		th.calls = make([]*Call, firstCalls)
		for i := range th.calls {
			th.calls[i] = &Call{vm: th.vm, thread: th}
		}
	}
	for _, c := range th.calls {
		if c.fn == nil {
			break // the run went no deeper
		}
		*c = Call{vm: th.vm, thread: th}
	}
	if cap(th.pins) > firstStack {
		th.pins = nil
	}
	clear(th.pins[:cap(th.pins)])
	th.pins = th.pins[:0]
	th.top = 0
	th.depth = 0
	th.native = 0
	th.paid = firstNative
}

func (th *thread) push(v Value) {
	if th.top == len(th.stack) {
		th.room(1)
	}
	th.stack[th.top] = v
	th.top++
}

// room makes the stack larger by n values at least. Older calls keep their part
// of the old stack.
func (th *thread) room(n int) {
	size := max(2*len(th.stack), th.top+n+firstStack)
	if size > th.vm.rules.maxStack {
		th.throw("stack overflow")
	}
	next := make([]Value, size)
	copy(next, th.stack[:th.top])
	for _, c := range th.calls[:th.depth] {
		if c.fn.proto != nil {
			clear(next[c.base:][:len(c.slots)]) // these copies would keep old values alive
		}
	}
	th.stack = next
	th.vm.charge(size>>6, size*valueBytes) // last, because results above top must survive a walk
}

// descend reserves bytes of Go's stack. Growth is dear: Go doubles the stack and
// adjusts every frame.
func (th *thread) descend(weight int) {
	th.native += weight
	if th.native > th.paid {
		if th.native > th.vm.rules.maxNative {
			th.throw("stack overflow")
		}
		th.vm.allocate(th.native - th.paid)
		th.vm.spend((th.native - th.paid) * th.vm.rules.growth / 4)
		th.paid = th.native
	}
}

// enter begins a call.
func (th *thread) enter(f *Function, weight int) *Call {
	vm := th.vm
	th.descend(weight)
	if th.depth == len(th.calls) {
		vm.charge(1, callBytes)
		th.calls = append(th.calls, &Call{vm: vm, thread: th})
	}
	c := th.calls[th.depth]
	th.depth++
	c.fn = f
	c.tails = 0
	c.method = false
	c.use = mayRead
	return c
}

func (th *thread) leave(weight int) {
	th.depth--
	th.native -= weight
}

// call calls f with the arguments on the stack from base on. The results stay
// valid until the next push; the caller resets top.
func (th *thread) call(f *Function, base int) []Value {
	if f.run == nil {
		return th.callScript(f, base)
	}
	c := th.enter(f, goWeight)
	mark, pins := th.top, len(th.pins)
	c.args = th.stack[base:mark:mark]
	th.vm.steps(th.vm.rules.call + len(c.args))
	f.run(c)
	th.unpin(pins)
	th.leave(goWeight)
	return th.stack[mark:th.top]
}

func (th *thread) callScript(f *Function, start int) []Value {
	p := f.proto
	weight := p.weight
	c := th.enter(f, weight)
	for {
		base, given := start, th.top-start
		if p.vararg {
			c.extra = nil
			if given > p.params {
				base = th.top
				c.extra = th.stack[start+p.params : base : base]
				given = p.params
			}
		}
		top := base + p.slots
		if top > len(th.stack) {
			c.slots = nil
			th.room(p.slots)
		}
		slots := th.stack[base:top:top]
		if base != start {
			copy(slots, th.stack[start:start+given])
		}
		if given < len(slots) {
			clear(slots[min(given, p.params):])
		}
		c.slots = slots
		c.base = base
		th.top = top
		for _, i := range p.boxed {
			slots[i] = c.cell(slots[i])
		}
		switch p.body(c) {
		case returned:
			th.leave(weight)
			return c.results
		case tailCall:
			f = c.next
			p = f.proto
			c.fn = f
			c.tails++
			th.descend(p.weight - weight)
			weight = p.weight
			th.top = start + copy(th.stack[start:], c.results)
		default:
			th.leave(weight)
			return nil
		}
	}
}

// cell moves a variable to a place of its own, which functions can share.
func (c *Call) cell(v Value) Value {
	c.vm.charge(1, cellBytes)
	p := oneSpare(&c.vm.spares.values)
	*p = v
	return Value{ref: p}
}

// Error is an error that scripts can catch.
type Error struct {
	Value Value
	// Chunk and Line are the position in the innermost function of a script.
	Chunk string
	Line  int
}

func (e *Error) Error() string {
	if s, ok := e.Value.Str(); ok {
		return s
	}
	return "(error object is a " + e.Value.Kind().String() + " value)"
}

// throw raises an error with the position of the running function.
func (th *thread) throw(message string) {
	th.vm.chargeFlat(16, 3*len(message))
	th.raise(th.vm.str(th.where(0) + message))
}

func (th *thread) raise(v Value) {
	th.vm.charge(th.vm.rules.raise+th.depth, 64)
	t := &Error{Value: v}
	for i := th.depth - 1; i >= 0 && t.Line == 0; i-- {
		if c := th.calls[i]; c.fn.proto != nil {
			t.Chunk, t.Line = c.fn.proto.of.name, c.line
		}
	}
	panic(t)
}

// where returns the position of a function, as messages begin: 0 is the running
// one, 1 its caller. Go functions and functions that ended have none.
func (th *thread) where(level int) string {
	for i := th.depth - 1; i >= 0; i-- {
		c := th.calls[i]
		if level == 0 {
			if c.fn.proto == nil {
				return ""
			}
			return c.fn.proto.of.name + ":" + strconv.Itoa(c.line) + ": "
		}
		level--
		if c.fn.proto != nil {
			level -= c.tails
			if level < 0 {
				return ""
			}
		}
	}
	return ""
}

// protect calls f and returns the error that it raised, if any. The error of an
// exhausted budget passes through.
func (th *thread) protect(f func()) *Error {
	depth, native, pins := th.depth, th.native, len(th.pins)
	switch r := recovered(f).(type) {
	case nil:
		return nil
	case *Error:
		th.vm.spend(2 * (th.native - native) >> th.vm.rules.flatShift) // Go has visited every frame
		th.depth, th.native = depth, native
		th.unpin(pins)
		return r
	default:
		panic(r)
	}
}

func recovered(f func()) (r any) {
	defer func() { r = recover() }()
	f()
	return nil
}

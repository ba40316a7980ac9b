package lua

import (
	"fmt"
	"slices"
)

// The compiler turns the syntax tree into Go functions. Each block charges the
// steps of its statements at once; work that depends on values charges itself.
type (
	eval    func(*Call) Value
	test    func(*Call) bool
	spread  func(*Call) // pushes any number of values
	execute func(*Call) signal
)

// signal says how a statement ended.
type signal uint8

const (
	proceed signal = iota
	broken
	returned
	tailCall
)

type compiler struct {
	meter *meter
	chunk *Chunk
	steps int // of the current block
	depth int // of the tree, and so of Go's stack
	deep  int
	line  int
}

const (
	maxDepth   = 1000
	nodeWeight = 192 // bytes of Go's stack for a level of the tree
)

// Chunk is a compiled source. It never changes, and any VM can load it.
type Chunk struct {
	name  string // of the source, in messages
	main  *proto
	bytes int // its memory

	watched []string
	read    uint64 // has a bit for each of these global names that the source reads
}

// Reads reports whether the source reads a global name, which [Compile] must have watched.
func (c *Chunk) Reads(global string) bool { return c.read>>slices.Index(c.watched, global)&1 != 0 }

// Bytes returns an estimate of the chunk's memory.
func (c *Chunk) Bytes() int { return c.bytes }

// Compile compiles a source and takes the work from the budget. The work is more
// than the size of the chunk in bytes. Messages call the source by the name. The
// error is [ErrBudget], [ErrInternal], or a syntax error with its position.
func Compile(name, source string, budget Budget, rules Rules, watched ...string) (chunk *Chunk, err error) {
	m := newMeter(budget, rules.Weighing())
	r := recovered(func() { chunk = compile(name, source, &m, watched...) })
	return chunk, m.finish(r)
}

func compile(name, source string, m *meter, watched ...string) *Chunk {
	chunk, before := &Chunk{name: name, watched: watched}, m.reserved
	defer func() { m.reserved = before }()
	chunk.main = (&compiler{meter: m, chunk: chunk}).function(parse(name, source, m))
	chunk.bytes = m.reserved - before
	return chunk
}

func (k *compiler) down(line int) {
	if line > 0 {
		k.line = line
	}
	k.meter.pass(k.meter.rules.token / 4)
	k.steps++
	k.depth++
	k.deep = max(k.deep, k.depth)
	if k.depth > maxDepth {
		panic(syntaxError{fmt.Sprintf("%s:%d: expression has too many parts", k.chunk.name, k.line)})
	}
}

func (k *compiler) up() { k.depth-- }

func (k *compiler) function(f *function) *proto {
	inner := &compiler{meter: k.meter, chunk: k.chunk, line: f.line, depth: k.depth}
	p := &proto{
		of: k.chunk, params: len(f.params), vararg: f.vararg,
		slots: f.slots, upvalues: f.upvalues,
	}
	for _, v := range f.params {
		if v.captured {
			p.boxed = append(p.boxed, v.slot)
		}
	}
	p.body = inner.block(f.body, 2+f.slots>>3)
	p.weight = (inner.deep - k.depth + 4) * nodeWeight
	return p
}

// block compiles statements. Extra is the number of steps of each run besides
// those of the statements.
func (k *compiler) block(b *block, extra int) execute {
	outer := k.steps
	k.steps = extra
	k.down(0)
	list := make([]execute, len(b.list))
	for i, s := range b.list {
		list[i] = k.statement(s)
	}
	k.up()
	steps := k.steps
	k.steps = outer
	if len(list) == 1 {
		only := list[0]
		return func(c *Call) signal {
			c.vm.spend(max(steps*c.vm.rules.node>>2, c.vm.rules.block))
			return only(c)
		}
	}
	return func(c *Call) signal {
		c.vm.spend(max(steps*c.vm.rules.node>>2, c.vm.rules.block))
		for _, s := range list {
			if r := s(c); r != proceed {
				return r
			}
		}
		return proceed
	}
}

func (k *compiler) statement(s statement) execute {
	k.down(0)
	defer k.up()
	switch s := s.(type) {
	case *localStatement:
		return k.local(s)
	case *localFunction:
		f := k.closure(s.f)
		slot := s.v.slot
		if !s.v.captured {
			return func(c *Call) signal { c.slots[slot] = f(c); return proceed }
		}
		return func(c *Call) signal {
			cell := c.cell(Nil) // first, since the function may refer to itself
			c.slots[slot] = cell
			*cell.ref.(*Value) = f(c)
			return proceed
		}
	case *assignment:
		return k.assign(s)
	case *callStatement:
		f := k.discardedCall(s.call)
		return func(c *Call) signal {
			top := c.thread.top
			f(c)
			c.thread.top = top
			return proceed
		}
	case *doStatement:
		return k.block(s.body, 0)
	case *whileLoop:
		return k.while(s)
	case *repeatLoop:
		return k.repeat(s)
	case *ifStatement:
		return k.branch(s)
	case *numericFor:
		return k.numericFor(s)
	case *genericFor:
		return k.genericFor(s)
	case *returnStatement:
		return k.returns(s)
	case *breakStatement:
		return func(*Call) signal { return broken }
	}
	panic(fmt.Sprintf("lua: unknown statement %T", s))
}

// declare returns a function that gives a new variable its first value.
func declare(v *variable) func(*Call, Value) {
	slot := v.slot
	if v.captured {
		return func(c *Call, x Value) { c.slots[slot] = c.cell(x) }
	}
	return func(c *Call, x Value) { c.slots[slot] = x }
}

func (k *compiler) local(s *localStatement) execute {
	markUnread(s)
	if len(s.vars) == 1 && len(s.values) == 1 {
		x, slot := k.expression(s.values[0]), s.vars[0].slot
		if !s.vars[0].captured {
			return func(c *Call) signal { c.slots[slot] = x(c); return proceed }
		}
		return func(c *Call) signal { c.slots[slot] = c.cell(x(c)); return proceed }
	}
	k.steps += len(s.vars)
	vars := make([]func(*Call, Value), len(s.vars))
	for i, v := range s.vars {
		vars[i] = declare(v)
	}
	push := k.list(s.values)
	return func(c *Call) signal {
		c.vm.spend(len(vars) * c.vm.rules.target)
		th := c.thread
		base := th.top
		push(c)
		values := th.stack[base:th.top]
		for i, set := range vars {
			if i < len(values) {
				set(c, values[i])
			} else {
				set(c, Nil)
			}
		}
		th.top = base
		return proceed
	}
}

func (k *compiler) branch(s *ifStatement) execute {
	conditions := make([]test, len(s.conditions))
	for i, e := range s.conditions {
		conditions[i] = k.condition(e)
	}
	bodies := make([]execute, len(s.bodies))
	for i, b := range s.bodies {
		bodies[i] = k.block(b, 0)
	}
	if len(conditions) == 1 && len(bodies) == 1 {
		condition, body := conditions[0], bodies[0]
		return func(c *Call) signal {
			if condition(c) {
				return body(c)
			}
			return proceed
		}
	}
	return func(c *Call) signal {
		for i, condition := range conditions {
			if condition(c) {
				return bodies[i](c)
			}
		}
		if len(bodies) > len(conditions) {
			return bodies[len(bodies)-1](c)
		}
		return proceed
	}
}

func (k *compiler) returns(s *returnStatement) execute {
	if len(s.values) == 1 {
		if e, ok := s.values[0].(*call); ok {
			return k.tailCall(e)
		}
		if _, ok := s.values[0].(*varargs); !ok {
			x := k.expression(s.values[0])
			return func(c *Call) signal {
				v := x(c)
				th := c.thread
				th.push(v)
				c.results = th.stack[th.top-1 : th.top]
				return returned
			}
		}
	}
	push := k.list(s.values)
	return func(c *Call) signal {
		th := c.thread
		base := th.top
		push(c)
		c.results = th.stack[base:th.top]
		return returned
	}
}

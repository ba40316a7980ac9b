package lua

import (
	"errors"
	"fmt"
	"math"
)

// VM runs scripts, one at a time. It has Lua's own libraries; the caller adds
// others and then calls Seal. A script leaves nothing in it, so one VM serves all
// scripts.
type VM struct {
	meter
	globals *Table
	visible *Table    // resolves global names in this run
	strings *Table    // the metatable of strings
	next    *Function // of pairs
	step    *Function // of ipairs
	main    *thread
	ids     uint32
	firstID uint32 // of a run
	epoch   uint8  // marks the values that the last walk has reached
	recent  recentStrings
	random  uint64
	seeded  bool   // by the script, or onDraw has heard of this run
	onDraw  func() // nil: none
	spares  spares
	idle    Allowance // the budget between runs
	started []*thread // coroutines of this run

	measurer func() int // measure; made once, because a method value allocates
}

// New returns a VM with Lua's own libraries.
func New() *VM {
	vm := &VM{meter: newMeter(new(Allowance(math.MaxInt)), First())}
	vm.globals = vm.NewTable(0, 64)
	vm.globals.SetString("_G", vm.globals.Value())
	vm.globals.SetString("_VERSION", String("Lua 5.1"))
	vm.openBase()
	vm.openString()
	vm.openTable()
	vm.openMath()
	vm.openCoroutine()
	vm.main = vm.newThread()
	vm.measurer = vm.measure
	return vm
}

// Globals returns the table of the global variables. After Seal the caller may
// still change the values of its keys, but must add no keys, tables or functions between runs.
func (vm *VM) Globals() *Table { return vm.globals }

// Library adds an empty global table.
func (vm *VM) Library(name string) *Table {
	t := vm.NewTable(0, 32)
	vm.globals.SetString(name, t.Value())
	return t
}

// Register adds a Go function to a table.
func (t *Table) Register(name string, f func(*Call)) {
	t.SetString(name, t.vm.newFunction(name, f).Value())
}

func (vm *VM) newFunction(name string, f func(*Call)) *Function {
	vm.charge(4, 2*functionBytes)
	fn := oneSpare(&vm.spares.functions)
	fn.id = vm.nextID()
	fn.name = name
	fn.run = f
	return fn
}

// instantiate returns a function of a script, without its upvalues. The caller has charged it.
func (vm *VM) instantiate(p *proto) *Function {
	fn := oneSpare(&vm.spares.functions)
	fn.id = vm.nextID()
	fn.proto = p
	return fn
}

// pushClosure adds a Go function to the results. The function refers to the given values.
func (c *Call) pushClosure(run func(*Call), keeps ...Value) {
	f := c.vm.newFunction("", run)
	for i := range keeps {
		f.up = append(f.up, &keeps[i])
	}
	c.Push(f.Value())
}

// Seal makes the globals and the given tables read-only for scripts, with all
// tables in them. Reading an absent key of one of them becomes an error.
func (vm *VM) Seal(others ...*Table) {
	strict := vm.NewTable(0, 1)
	strict.Register("__index", func(c *Call) {
		c.Errorf("Script attempted to access nonexistent global variable '%s'", c.String(2))
	})
	for _, t := range append(others, vm.globals) {
		t.meta = strict
		t.protect()
	}
	strict.protect()
	vm.strings.protect()
	vm.firstID = vm.ids
	vm.spares.drop() // the libraries outlive all runs
}

func (t *Table) protect() {
	if t == nil || t.readOnly {
		return
	}
	t.readOnly = true
	for i := range t.nodes {
		t.nodes[i].val.Table().protect()
	}
}

func (vm *VM) nextID() uint32 {
	vm.ids = max(vm.ids+1, vm.firstID+1) // a long run wraps around
	return vm.ids
}

// ErrInternal wraps a panic during a run or a compilation. A crash would repeat on
// every replica and at every restart, so the caller gets the choice.
var ErrInternal = errors.New("internal error of the Lua evaluator")

// Run calls main, which may load and call scripts, and takes the work from the
// budget. Seed is the seed of math.random. Tables and functions of a run must not
// be used after it. The error is an [*Error], [ErrBudget] or [ErrInternal].
func (vm *VM) Run(budget Budget, rules Rules, seed int32, main func(*Call)) error {
	if vm.firstID == 0 {
		panic("lua: Run before Seal")
	}
	vm.meter = newMeter(budget, rules)
	vm.ids = vm.firstID
	vm.epoch = 0
	vm.visible = vm.globals
	if rules.collects {
		vm.account.measure = vm.measurer
	}
	vm.seed(seed)
	vm.seeded = false
	r := recovered(func() { vm.main.call(vm.newFunction("", main), 0) })
	vm.endCoroutines()
	vm.main.reset()
	vm.recent.clear()
	vm.spares.reclaim()
	err := vm.finish(r)
	vm.idle = math.MaxInt
	vm.meter = newMeter(&vm.idle, First()) // for the caller's changes of globals
	return err
}

// errorOf converts the result of recover.
func errorOf(r any) error {
	switch r := r.(type) {
	case nil:
		return nil
	case *Error:
		return r
	case syntaxError:
		return r
	case abort:
		return r.err
	}
	return fmt.Errorf("%w: %v", ErrInternal, r)
}

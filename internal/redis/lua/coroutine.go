package lua

import "iter"

// coroutine is the state of a thread that a script made. It runs on a Go coroutine:
// resume and yield pass control directly, so the order of events is fixed.
type coroutine struct {
	status string
	body   *Function
	missed int // walks in a row that have not reached it
	resume func() (struct{}, bool)
	stop   func()
	yield  func(struct{}) bool
	passed []Value // from resume to the coroutine, or back
	fault  any     // the panic that ended it
}

// killed unwinds a coroutine that never ended.
type killed struct{}

func (vm *VM) openCoroutine() {
	lib := vm.Library("coroutine")
	lib.Register("create", func(c *Call) { c.Push(Value{ref: c.create()}) })
	lib.Register("resume", func(c *Call) {
		th, ok := c.Arg(1).ref.(*thread)
		if !ok {
			c.ArgError(1, "coroutine expected")
		}
		results, fault := c.resume(th, c.args[1:])
		c.Push(Bool(fault == nil))
		if fault != nil {
			c.Push(fault.Value)
			return
		}
		c.thread.pushAll(results)
	})
	lib.Register("running", func(c *Call) {
		if c.thread == c.vm.main {
			c.Push(Nil)
		} else {
			c.Push(Value{ref: c.thread})
		}
	})
	lib.Register("status", func(c *Call) {
		th, ok := c.Arg(1).ref.(*thread)
		if !ok {
			c.ArgError(1, "coroutine expected")
		}
		if th == c.thread {
			c.Push(String("running"))
		} else {
			c.Push(String(th.status))
		}
	})
	lib.Register("wrap", func(c *Call) {
		th := c.create()
		c.pushClosure(func(c *Call) {
			results, fault := c.resume(th, c.args)
			if fault != nil {
				if s, ok := fault.Value.Str(); ok {
					fault.Value = c.vm.str(c.thread.where(1) + s)
				}
				c.Raise(fault.Value)
			}
			c.thread.pushAll(results)
		}, Value{ref: th})
	})
	lib.Register("yield", func(c *Call) {
		th := c.thread
		if th == c.vm.main {
			th.throw("attempt to yield across metamethod/C-call boundary")
		}
		c.Charge(16, len(c.args)*valueBytes)
		th.passed = append([]Value(nil), c.args...)
		th.status = "suspended"
		if !th.yield(struct{}{}) {
			panic(killed{})
		}
		th.pushAll(th.passed)
	})
}

func (c *Call) create() *thread {
	f, ok := c.Arg(1).ref.(*Function)
	if !ok || f.proto == nil {
		c.ArgError(1, "Lua function expected")
	}
	vm := c.vm
	c.Charge(1000, threadBytes+firstStack*valueBytes+firstCalls*callBytes)
	th := vm.newThread()
	th.status, th.body = "suspended", f
	th.resume, th.stop = iter.Pull(func(yield func(struct{}) bool) {
		th.yield = yield
		th.fault = recovered(func() {
			th.pushAll(th.passed)
			th.passed = th.call(f, 0)
		})
		th.status = "dead"
	})
	vm.started = append(vm.started, th)
	return th
}

// resume continues a coroutine until it yields or ends.
func (c *Call) resume(th *thread, args []Value) ([]Value, *Error) {
	c.Charge(16, len(args)*valueBytes)
	if th.status != "suspended" {
		status := th.status
		if th == c.thread {
			status = "running"
		}
		return nil, &Error{Value: c.vm.str("cannot resume " + status + " coroutine")}
	}
	th.passed = append([]Value(nil), args...)
	th.status, c.thread.status = "normal", "normal"
	th.resume()
	switch r := th.fault.(type) {
	case nil:
		return th.passed, nil
	case *Error:
		th.fault = nil
		return nil, r
	default:
		panic(r) // the budget is exhausted
	}
}

// endCoroutines ends all coroutines of a run that wait for ever.
func (vm *VM) endCoroutines() {
	for _, th := range vm.started {
		vm.budget.Pass(threadBytes + th.native)
		th.stop()
	}
	vm.started = nil
}

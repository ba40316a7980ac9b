// Package probe lends the memory in which the code of a command runs outside any command.
//
// Each wait of a blocked client has its arguments and its keys looked at several times, and each look needs a call on the heap.
// That garbage would be larger than the wait itself, so the calls are reused. No result depends on that.
package probe

import (
	"sync"

	"diskv/kv/internal/command"
	"diskv/kv/internal/work"
)

// Probe is a call, and the values to which it may point.
type Probe struct {
	Call    command.Call
	Budget  work.Budget
	Lookups command.Lookups
	Demand  command.Demand
}

var unused = sync.Pool{New: func() any { return new(Probe) }}

// Borrow returns a zero probe. Any goroutine may call it.
func Borrow() *Probe { return unused.Get().(*Probe) }

// Return ends the use of a probe.
func (p *Probe) Return() {
	*p = Probe{}
	unused.Put(p)
}

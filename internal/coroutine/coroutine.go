// Package coroutine runs an iterator step by step, and keeps the place of its panics.
package coroutine

import (
	"fmt"
	"iter"
	"runtime/debug"
)

// Pull is [iter.Pull], which raises a panic again on the caller's goroutine. Here the panic's
// value also has the stack of its origin.
func Pull[V any](seq iter.Seq[V]) (next func() (V, bool), stop func()) {
	return iter.Pull(func(yield func(V) bool) {
		defer func() {
			if v := recover(); v != nil {
				panic(fmt.Sprintf("%v\n\n%s", v, debug.Stack()))
			}
		}()
		seq(yield)
	})
}

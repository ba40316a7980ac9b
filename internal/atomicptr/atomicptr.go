// Package atomicptr is [atomic.Pointer] for the fields of structs.
//
// Go compiles the methods of a generic type again in each package that can reach it through fields. For the pointers
// of a member that makes thousands of functions; see docs/dev/testing.md. So [To] has no methods. The functions are
// compiled only where they are called, and become the same instructions.
package atomicptr

import (
	"sync/atomic"
	"unsafe"
)

// To is an atomic pointer to a T. The zero value is nil. It must not be copied.
type To[T any] struct {
	noCopy noCopy //nolint:unused // a blank name would need an equality function for each T
	target *T
}

// noCopy makes go vet report copies.
type noCopy struct{}

func (*noCopy) Lock()   {}
func (*noCopy) Unlock() {}

// Load returns the pointer.
func Load[T any](p *To[T]) *T {
	return (*T)(atomic.LoadPointer((*unsafe.Pointer)(unsafe.Pointer(&p.target))))
}

// Store sets the pointer.
func Store[T any](p *To[T], next *T) {
	atomic.StorePointer((*unsafe.Pointer)(unsafe.Pointer(&p.target)), unsafe.Pointer(next))
}

// Swap sets the pointer, and returns the previous one.
func Swap[T any](p *To[T], next *T) *T {
	return (*T)(atomic.SwapPointer((*unsafe.Pointer)(unsafe.Pointer(&p.target)), unsafe.Pointer(next)))
}

// CompareAndSwap sets the pointer if it is old, and reports whether it was.
func CompareAndSwap[T any](p *To[T], old, next *T) bool {
	return atomic.CompareAndSwapPointer((*unsafe.Pointer)(unsafe.Pointer(&p.target)), unsafe.Pointer(old), unsafe.Pointer(next))
}

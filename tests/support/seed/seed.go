// Package seed gives tests their seed. It is fixed, so that a change meets the same
// choices as its parent. The variable SEED selects other ones, as make soak does.
package seed

import (
	"cmp"
	"iter"
	"os"
	"strconv"
	"testing"
)

// Of returns the seed, and logs it for a test.
func Of(tb testing.TB) uint64 {
	tb.Helper()
	text := cmp.Or(os.Getenv("SEED"), "1")
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		tb.Fatalf("SEED=%q: give a whole number", text)
	}
	tb.Logf("SEED=%d", n)
	return n
}

// Range returns n consecutive seeds. They begin at SEED - 1, which is 0 by default.
func Range[T int | uint64](tb testing.TB, n T) iter.Seq[T] {
	tb.Helper()
	first := T(max(Of(tb), 1) - 1)
	return func(yield func(T) bool) {
		for s := first; s < first+n; s++ {
			if !yield(s) {
				return
			}
		}
	}
}

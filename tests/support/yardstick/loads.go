package yardstick

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"
)

// loads do what commands and scripts mostly do. They allocate nothing, so that their times do not depend on the heap of
// the test. Each returns a sum, so that the compiler keeps its work.
var loads = [...]struct {
	name      string
	run       func(*data) int
	reference time.Duration // the best time on a virtual core of an AMD EPYC, as BenchmarkLoads shows it
}{
	{"calls", (*data).call, 1050 * time.Microsecond},
	{"searches", (*data).search, 1005 * time.Microsecond},
	{"copies", (*data).copy, 575 * time.Microsecond},
}

// data is what the loads work on. The keys and the buffers each exceed the cache that a core has for itself.
type data struct {
	steps        []func(int) int
	keys, sorted []string
	from, to     []byte
}

var sharedData = sync.OnceValue(func() *data {
	random := rand.New(rand.NewPCG(1, 2))
	d := &data{from: slices.Repeat([]byte{1}, 2<<20), to: make([]byte, 2<<20)}
	kinds := []func(int) int{
		func(n int) int { return n + 1 },
		func(n int) int { return n * 3 },
		func(n int) int { return n ^ n>>7 },
	}
	for i := range 60 {
		d.steps = append(d.steps, kinds[i%len(kinds)])
	}
	for range 50_000 {
		d.keys = append(d.keys, "key:"+strconv.FormatUint(random.Uint64(), 10))
	}
	d.sorted = slices.Sorted(slices.Values(d.keys))
	return d
})

// call makes indirect calls, as an interpreter does.
func (d *data) call() (sum int) {
	for range 8000 {
		for _, step := range d.steps {
			sum = step(sum)
		}
	}
	return sum
}

// search follows pointers and compares strings, as a lookup in a tree does.
func (d *data) search() (sum int) {
	for _, key := range d.keys[:4000] {
		at, _ := slices.BinarySearch(d.sorted, key)
		sum += at
	}
	return sum
}

// copy moves bytes in the pieces of a large value.
func (d *data) copy() (sum int) {
	const piece = 16 << 10
	for range 10 {
		for at := 0; at < len(d.from); at += piece {
			sum += copy(d.to[at:at+piece], d.from[at:])
		}
	}
	return sum
}

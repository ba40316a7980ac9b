package monitor

import (
	"math/bits"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// histogram counts positive numbers in buckets, four for each power of two. The error
// of a quantile is below one eighth. An observation takes two atomic additions and no
// memory.
//
// Bucket i holds the numbers above bound(i-1), up to and including bound(i).
type histogram struct {
	counts [buckets]atomic.Uint64
	sum    atomic.Uint64
}

// buckets reach to 2^27: two minutes in microseconds, 128 MiB in bytes. The last bucket
// also holds all larger numbers.
const buckets = 4 * 26

// bucketOf returns the bucket of a number. Zero counts as one.
func bucketOf(v uint64) int {
	v = max(v, 1) - 1
	if v < 4 {
		return int(v)
	}
	exp := bits.Len64(v) - 1
	return min(4*(exp-1)+int(v>>(exp-2)&3), buckets-1)
}

// bound returns the highest number in a bucket.
func bound(bucket int) uint64 {
	if bucket < 4 {
		return uint64(bucket) + 1
	}
	exp := bucket/4 + 1
	return uint64(4+bucket%4+1) << (exp - 2)
}

// observe counts a number.
func (h *histogram) observe(v uint64) {
	h.counts[bucketOf(v)].Add(1)
	h.sum.Add(v)
}

// observeTime counts a duration in a histogram of durations. The buckets are in
// microseconds, rounded up. The sum is in nanoseconds.
func (h *histogram) observeTime(d time.Duration) { h.observeTimes(d, 1) }

// observeTimes adds a duration n times.
func (h *histogram) observeTimes(d time.Duration, n uint64) {
	ns := uint64(max(d, 0))
	h.counts[bucketOf((ns+999)/1000)].Add(n)
	h.sum.Add(n * ns)
}

// Distribution is the content of a histogram at one time, or the difference between two
// times.
type Distribution struct {
	counts [buckets]uint64
	count  uint64
	sum    uint64
}

// empty reports whether the histogram has no observation. Only zeros leave the sum at 0.
func (h *histogram) empty() bool { return h.sum.Load() == 0 && h.counts[0].Load() == 0 }

// read copies the content of the histogram.
func (h *histogram) read() Distribution {
	var d Distribution
	if h.empty() { // as for most commands
		return d
	}
	d.sum = h.sum.Load()
	for i := range h.counts {
		d.counts[i] = h.counts[i].Load()
		d.count += d.counts[i]
	}
	return d
}

// since returns the difference from an earlier reading.
func (d *Distribution) since(before *Distribution) Distribution {
	out := Distribution{count: d.count - before.count, sum: d.sum - before.sum}
	for i := range d.counts {
		out.counts[i] = d.counts[i] - before.counts[i]
	}
	return out
}

// add adds the content of another histogram.
func (d *Distribution) add(other *Distribution) {
	d.count += other.count
	d.sum += other.sum
	for i := range d.counts {
		d.counts[i] += other.counts[i]
	}
}

// Quantile returns an estimate of the q-quantile, or zero for an empty distribution.
func (d *Distribution) Quantile(q float64) float64 {
	rank := q * float64(d.count)
	below := 0.0
	for i, n := range d.counts {
		if n == 0 || below+float64(n) < rank {
			below += float64(n)
			continue
		}
		from := 0.0
		if i > 0 {
			from = float64(bound(i - 1))
		}
		return from + (float64(bound(i))-from)*(rank-below)/float64(n)
	}
	return 0
}

// Cumulative yields the upper bound of each used bucket, with the count of all numbers up
// to that bound.
func (d *Distribution) Cumulative(yield func(bound, count uint64) bool) {
	below := uint64(0)
	for i, n := range d.counts {
		below += n
		if n > 0 && !yield(bound(i), below) {
			return
		}
	}
}

// time returns a quantile of a histogram of durations.
func (d *Distribution) time(q float64) time.Duration {
	return time.Duration(d.Quantile(q) * float64(time.Microsecond))
}

// histogramMetric returns a distribution for Prometheus, with the buckets and units of r. As a method, it would
// make each user of [Metrics] read the types of protobuf.
func histogramMetric(d *Distribution, desc *prometheus.Desc, r bucketRange) prometheus.Metric {
	cumulative := make(map[float64]uint64)
	i, below := 0, uint64(0)
	for exp := r.first; exp <= r.last; exp += r.step {
		for ; i < buckets && bound(i) <= 1<<exp; i++ {
			below += d.counts[i]
		}
		cumulative[float64(uint64(1)<<exp)/r.unit] = below
	}
	return prometheus.MustNewConstHistogram(desc, d.count, float64(d.sum)/r.sumUnit, cumulative)
}

// bucketRange selects the buckets for Prometheus, with the bounds 2^first,
// 2^(first+step), ... 2^last. Bounds and sum are divided by the units.
type bucketRange struct {
	first, last, step int
	unit, sumUnit     float64
}

var (
	// fineTimes reach from 32 us to 16.8 s, coarseTimes from 16 us in steps of four.
	fineTimes   = bucketRange{first: 5, last: 24, step: 1, unit: 1e6, sumUnit: 1e9}
	coarseTimes = bucketRange{first: 4, last: 24, step: 2, unit: 1e6, sumUnit: 1e9}
	// numbers reach from 1 to 4096, sizes from 64 bytes to 16 MiB.
	numbers = bucketRange{first: 0, last: 12, step: 1, unit: 1, sumUnit: 1}
	sizes   = bucketRange{first: 6, last: 24, step: 2, unit: 1, sumUnit: 1}
)

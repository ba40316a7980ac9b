package hll

import (
	"encoding/binary"
	"fmt"
	"math"
)

// Count estimates the number of elements. It uses the improved raw estimator of Otmar Ertl,
// "New cardinality estimation algorithms for HyperLogLog sketches" (2017).
//
// Each product has a conversion, which forbids a fused multiply-add. Square roots are
// correctly rounded on every processor.
func (r *Registers) Count() int64 {
	const m = registers
	histogram := r.histogram()
	if histogram[0] == m {
		return 0
	}
	sum := float64(m * tau(float64(m-histogram[maxRank])/m))
	for rank := maxRank - 1; rank > 0; rank-- {
		sum = float64((sum + float64(histogram[rank])) / 2)
	}
	sum += float64(m * sigma(float64(histogram[0])/m))
	if estimate := math.Round(m * m / (2 * math.Ln2) / sum); estimate < 1<<63 {
		return int64(estimate)
	}
	return math.MaxInt64
}

// histogram counts the registers by their value. Neighbours go to separate tables, so that no increment
// waits for the previous one.
func (r *Registers) histogram() (sum [64]int32) {
	var parts [4][64]int32
	for i := 0; i < registers; i += 8 {
		x := binary.LittleEndian.Uint64(r[i:])
		if x == 0 {
			sum[0] += 8
			continue
		}
		parts[0][x&63]++
		parts[1][x>>8&63]++
		parts[2][x>>16&63]++
		parts[3][x>>24&63]++
		parts[0][x>>32&63]++
		parts[1][x>>40&63]++
		parts[2][x>>48&63]++
		parts[3][x>>56&63]++
	}
	for rank := range sum {
		sum[rank] += parts[0][rank] + parts[1][rank] + parts[2][rank] + parts[3][rank]
	}
	return sum
}

// sigma is the paper's correction for the share x of empty registers. x is below 1.
func sigma(x float64) float64 {
	sum := x
	for weight, before := 1.0, -1.0; sum != before; weight *= 2 {
		x = float64(x * x)
		before, sum = sum, sum+float64(x*weight)
	}
	return sum
}

// tau is the paper's correction for the share 1-x of saturated registers.
func tau(x float64) float64 {
	if x == 0 {
		return 0
	}
	sum := 1 - x
	for weight, before := 0.5, -1.0; sum != before; weight /= 2 {
		x = math.Sqrt(x)
		before, sum = sum, sum-float64((1-x)*(1-x)*weight)
	}
	return sum / 3
}

// SelfTest checks that both encodings agree, and that estimates are close, up to 65,536
// elements.
func SelfTest() error {
	var want Registers
	var element [8]byte
	for n := int64(1); n <= 1<<16; n++ {
		binary.LittleEndian.PutUint64(element[:], uint64(n))
		i, rank := locate(element[:])
		want[i] = max(want[i], rank)
		if n&(n-1) != 0 {
			continue
		}
		for _, sparseLimit := range []int{0, MaxSize} {
			var got Registers
			merged := got.Merge(want.Encode(New(), sparseLimit))
			if !merged || got != want {
				return fmt.Errorf("encoding changes the registers of %d elements", n)
			}
		}
		if count := want.Count(); max(count-n, n-count) > 1+n/25 {
			return fmt.Errorf("the estimate for %d elements is %d", n, count)
		}
	}
	return nil
}

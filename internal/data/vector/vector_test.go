package vector

import (
	"hash/crc32"
	"math"
	"math/rand/v2"
	"testing"
)

// This file uses no library of assertions, so that it builds quickly for an emulator of another processor.

func random(r *rand.Rand, n int) []byte {
	v := make([]byte, 1)[1:] // not aligned
	for range n {
		v = Append(v, math.Ldexp(float64(r.IntN(1<<24)-1<<23), -r.IntN(8)-20))
	}
	return v
}

func of(elements ...float64) (v []byte) {
	for _, x := range elements {
		v = Append(v, x)
	}
	return v
}

// The checksum holds on every processor.
func TestKernelsHaveThePortableBits(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var all []byte
	for n := range 1000 {
		a, b := random(r, n), random(r, n)
		var products, differences sums
		products.addProducts(a, b)
		differences.addSquares(a, b)
		if got, want := [2]float32{dot(a, b), squares(a, b)}, [2]float32{products.fold(), differences.fold()}; got != want {
			t.Fatalf("%d dimensions: the kernels give %v, and portable Go %v", n, got, want)
		}
		Normalize(a)
		Normalize(b)
		all = append(all, of(float64(products[0]), float64(differences[0]), float64(Cosine.Distance(a, b)))...)
	}
	if sum := crc32.ChecksumIEEE(all); sum != 0x3f20f7f1 {
		t.Fatalf("the distances have the checksum %#x", sum)
	}
}

func TestDistances(t *testing.T) {
	unit := of(3, 4)
	Normalize(unit)
	nothing := of(0, 0)
	Normalize(nothing)
	for i, tt := range []struct{ got, want float32 }{
		{L2.Distance(of(1, 2), of(4, 6)), 25},
		{IP.Distance(of(1, 2), of(4, 6)), -15},
		{Cosine.Distance(unit, of(0, 1)), 1 - float32(0.8)},
		{Cosine.Distance(nothing, unit), 1},
		{L2.Distance(of(math.NaN()), of(1)), float32(math.Inf(1))},
	} {
		if math.Abs(float64(tt.got-tt.want)) > 1e-7 || math.IsNaN(float64(tt.got)) {
			t.Errorf("case %d: got %v, want %v", i, tt.got, tt.want)
		}
	}
}

func TestConvert(t *testing.T) {
	for e, blob := range map[Element]string{
		Float32: "\x00\x00\x80\x3f\x00\x00\x00\xc0", Float64: "\x00\x00\x00\x00\x00\x00\xf0\x3f\x00\x00\x00\x00\x00\x00\x00\xc0",
		Float16: "\x00\x3c\x00\xc0", BFloat16: "\x80\x3f\x00\xc0", Int8: "\x01\xfe",
	} {
		if got := e.Convert(nil, []byte(blob)); string(got) != string(of(1, -2)) {
			t.Errorf("type %d: got %x", e, got)
		}
	}
	if got := Float16.Convert(Uint8.Convert(nil, []byte{254}), []byte{1, 0, 0, 0xfc}); string(got) != string(of(254, 0x1p-24, math.Inf(-1))) {
		t.Errorf("got %x", got)
	}
}

func TestEstimatesAreCloseOrRefused(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for n := codeBlock; n < 1000; n += 13 {
		a, b := random(r, n), random(r, n)
		Normalize(a)
		Normalize(b)
		x, y := Encode(a), Encode(b)
		Prefetch(x)
		if got, want := codeProduct(x[elementsAt:], y[elementsAt:], x), portableCodeProduct(x[elementsAt:], y[elementsAt:]); got != want {
			t.Fatalf("%d dimensions: the kernel gives %d, and portable Go %d", n, got, want)
		}
		for _, m := range []Metric{L2, IP, Cosine} {
			if d, ok := m.Estimate(x, y, x); !ok || math.Abs(float64(d/m.Distance(a, b)-1)) > 0.01 {
				t.Fatalf("%d dimensions, metric %d: estimated %v (%v) for %v", n, m, d, ok, m.Distance(a, b))
			}
		}
		for _, first := range []float64{float64(at(a, 0)) + 0.001, math.NaN(), math.Inf(-1), 1e30} {
			other := Encode(append(of(first), a[ElementBytes:]...))
			if d, ok := L2.Estimate(x, other, x); ok {
				t.Fatalf("%d dimensions: estimated %v for the element %v", n, d, first)
			}
		}
	}
}

func BenchmarkDistance(b *testing.B) {
	r := rand.New(rand.NewPCG(1, 2))
	x, y := random(r, 768), random(r, 768)
	for b.Loop() {
		Cosine.Distance(x, y)
	}
}

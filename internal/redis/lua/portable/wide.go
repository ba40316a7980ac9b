package portable

import "math"

// wide is the sum of two numbers, with about 100 significant bits. hi is the sum
// rounded to a float64.
//
// Every product stands in a conversion or in math.FMA. Otherwise the compiler may
// fuse it with an addition on some processors.
type wide struct{ hi, lo float64 }

func of(x float64) wide { return wide{hi: x} }

// sum returns a + b exactly.
func sum(a, b float64) wide {
	s := a + b
	part := s - a
	return wide{s, (a - (s - part)) + (b - part)}
}

// product returns a * b exactly.
func product(a, b float64) wide {
	p := float64(a * b)
	return wide{p, math.FMA(a, b, -p)}
}

func (a wide) neg() wide { return wide{-a.hi, -a.lo} }

func (a wide) add(b wide) wide {
	s := sum(a.hi, b.hi)
	return sum(s.hi, s.lo+(a.lo+b.lo))
}

func (a wide) sub(b wide) wide { return a.add(b.neg()) }

func (a wide) mul(b wide) wide {
	p := product(a.hi, b.hi)
	return sum(p.hi, math.FMA(a.hi, b.lo, math.FMA(a.lo, b.hi, p.lo)))
}

func (a wide) div(b wide) wide {
	q := float64(a.hi / b.hi)
	return sum(q, float64(a.sub(b.mul(of(q))).hi/b.hi))
}

func (a wide) sqrt() wide {
	if a.hi == 0 {
		return a
	}
	r := math.Sqrt(a.hi)
	return sum(r, float64(a.sub(product(r, r)).hi/(r+r)))
}

// scale returns a * 2^n.
func (a wide) scale(n int) wide { return wide{math.Ldexp(a.hi, n), math.Ldexp(a.lo, n)} }

// Coefficients of the power series: 1/n and 1/n!.
var inverse, inverseFactorial = func() (a, b [32]wide) {
	b[0] = of(1)
	for n := 1; n < len(a); n++ {
		a[n] = of(1).div(of(float64(n)))
		b[n] = b[n-1].mul(a[n])
	}
	return a, b
}()

// series returns c[0] + c[step]*x + c[2*step]*x^2 + ...
func series(x wide, c []wide, step int) wide {
	if math.Abs(x.hi) < 0x1p-120 {
		return c[0] // subnormal numbers are slow
	}
	var s wide
	for i := (len(c) - 1) / step * step; i >= 0; i -= step {
		s = s.mul(x).add(c[i])
	}
	return s
}

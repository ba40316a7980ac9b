// Package portable computes elementary functions with the same result on every
// processor and with every release of Go.
//
// Package math does not promise that: the last bit of math.Exp differs even among
// amd64 processors, which would let replicas diverge. This package uses only
// operations that IEEE 754 defines exactly, and package math for special cases.
// Its results are almost always correctly rounded, like those of the C library.
package portable

import "math"

var (
	one    = of(1)
	ln2    = wide{0x1.62e42fefa39efp-1, math.Ln2 - 0x1.62e42fefa39efp-1}
	ln10   = log(10)
	halfPi = wide{0x1.921fb54442d18p0, 0x1.1a62633145c07p-54}
)

// halfPiRest is the error of halfPi.
const halfPiRest = math.Pi/2 - 0x1.921fb54442d18p0 - 0x1.1a62633145c07p-54

// maxExponent is an argument for which Exp overflows.
const maxExponent = 800

// special reports whether x is zero, infinite or NaN.
func special(x float64) bool { return x == 0 || math.IsInf(x, 0) || math.IsNaN(x) }

// exp returns e^x as m * 2^n.
func exp(x wide) (m wide, n int) {
	if math.Abs(x.hi) > maxExponent {
		x = of(math.Copysign(maxExponent, x.hi))
	}
	k := math.Round(x.hi / ln2.hi)
	return series(x.sub(ln2.mul(of(k))), inverseFactorial[:19], 1), int(k)
}

// Exp returns e^x.
func Exp(x float64) float64 {
	if special(x) {
		return math.Exp(x)
	}
	m, n := exp(of(x))
	return math.Ldexp(m.hi, n)
}

func log(x float64) wide {
	m, n := math.Frexp(x)
	if m < math.Sqrt2/2 {
		m, n = m+m, n-1
	}
	z := sum(m, -1).div(sum(m, 1)) // log m = 2 artanh z
	return series(z.mul(z), inverse[1:], 2).mul(z.add(z)).add(ln2.mul(of(float64(n))))
}

// Log returns the natural logarithm.
func Log(x float64) float64 {
	if special(x) || x < 0 {
		return math.Log(x)
	}
	return log(x).hi
}

// Log10 returns the decimal logarithm.
func Log10(x float64) float64 {
	if special(x) || x < 0 {
		return math.Log(x)
	}
	return log(x).div(ln10).hi
}

// Pow returns x^y.
func Pow(x, y float64) float64 {
	whole := y == math.Trunc(y)
	if special(x) || special(y) || x < 0 && !whole {
		return math.Pow(x, y)
	}
	if whole && y > 0 && y <= 64 { // exact, also halfway between two numbers
		m, n := math.Frexp(x)
		p := one
		for square, k := of(m), int(y); k > 0; square, k = square.mul(square), k>>1 {
			if k&1 != 0 {
				p = p.mul(square)
			}
		}
		return math.Ldexp(p.hi, n*int(y))
	}
	m, n := exp(log(math.Abs(x)).mul(of(max(-0x1p100, min(y, 0x1p100)))))
	if x < 0 && math.Abs(y) < 1<<53 && int64(y)&1 != 0 {
		m = m.neg()
	}
	return math.Ldexp(m.hi, n)
}

// hyperbolic returns sinh |x| and cosh x, both divided by 2^n.
func hyperbolic(x float64) (sinh, cosh wide, n int) {
	x = math.Abs(x)
	if x < 0x1p-28 || math.IsNaN(x) {
		return of(x), of(1 + float64(x*x)), 0
	}
	m, n := exp(of(x))
	small := one.div(m).scale(-2 * n)
	return m.sub(small), m.add(small), n - 1
}

// Sinh returns the hyperbolic sine.
func Sinh(x float64) float64 {
	s, _, n := hyperbolic(x)
	return math.Copysign(math.Ldexp(s.hi, n), x)
}

// Cosh returns the hyperbolic cosine.
func Cosh(x float64) float64 {
	_, c, n := hyperbolic(x)
	return math.Ldexp(c.hi, n)
}

// Tanh returns the hyperbolic tangent.
func Tanh(x float64) float64 {
	s, c, _ := hyperbolic(x)
	return math.Copysign(s.div(c).hi, x)
}

// sin returns the sine of x plus some quarter turns. From 2^50 on, neighbouring
// numbers are 14 degrees apart, and the result is NaN.
func sin(x float64, quarters int64) wide {
	if math.Abs(x) >= 1<<50 || math.IsNaN(x) {
		return of(math.NaN())
	}
	k := math.Round(x / halfPi.hi)
	r := of(x).sub(product(k, halfPi.hi)).sub(product(k, halfPi.lo)).sub(product(k, halfPiRest))
	quarters += int64(k)
	var s wide
	if quarters&1 == 0 {
		s = series(r.mul(r).neg(), inverseFactorial[1:24], 2).mul(r)
	} else {
		s = series(r.mul(r).neg(), inverseFactorial[:24], 2)
	}
	if quarters&2 != 0 {
		return s.neg()
	}
	return s
}

// Sin returns the sine, or NaN for |x| >= 2^50.
func Sin(x float64) float64 { return sin(x, 0).hi }

// Cos returns the cosine, or NaN for |x| >= 2^50.
func Cos(x float64) float64 { return sin(x, 1).hi }

// Tan returns the tangent, or NaN for |x| >= 2^50.
func Tan(x float64) float64 { return sin(x, 0).div(sin(x, 1)).hi }

// angle returns the direction of a point with y >= 0.
func angle(y, x wide) wide {
	switch {
	case x.hi < 0:
		return halfPi.add(halfPi).sub(angle(y, x.neg()))
	case y.hi > x.hi:
		return halfPi.sub(angle(x, y))
	}
	t := y.div(x)
	if t.hi < 0x1p-60 {
		return t
	}
	for range 2 { // halves the angle
		t = t.div(one.add(one.add(t.mul(t)).sqrt()))
	}
	return series(t.mul(t).neg(), inverse[1:], 2).mul(t).scale(2)
}

// Atan2 returns the direction of the point (x, y).
func Atan2(y, x float64) float64 {
	if special(x) || special(y) {
		return math.Atan2(y, x)
	}
	_, n := math.Frexp(max(math.Abs(x), math.Abs(y)))
	return math.Copysign(angle(of(math.Abs(y)).scale(1-n), of(x).scale(1-n)).hi, y)
}

// Atan returns the inverse tangent.
func Atan(x float64) float64 { return Atan2(x, 1) }

// Asin returns the inverse sine.
func Asin(x float64) float64 {
	return math.Copysign(angle(of(math.Abs(x)), one.sub(product(x, x)).sqrt()).hi, x)
}

// Acos returns the inverse cosine.
func Acos(x float64) float64 { return angle(one.sub(product(x, x)).sqrt(), of(x)).hi }

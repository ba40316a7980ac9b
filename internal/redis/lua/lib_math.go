package lua

import (
	"math"

	"diskv/internal/redis/lua/portable"
)

// seriesSteps is the price of a function of package portable.
const seriesSteps = 80

func (vm *VM) openMath() {
	lib := vm.Library("math")
	for _, f := range []struct {
		name string
		run  func(float64) float64
	}{
		{"abs", math.Abs}, {"ceil", math.Ceil}, {"floor", math.Floor}, {"sqrt", math.Sqrt},
		{"deg", func(x float64) float64 { return x / (math.Pi / 180) }},
		{"rad", func(x float64) float64 { return x * (math.Pi / 180) }},
	} {
		lib.Register(f.name, func(c *Call) { c.PushNumber(f.run(c.Number(1))) })
	}
	for _, f := range []struct {
		name string
		run  func(float64) float64
	}{
		{"acos", portable.Acos}, {"asin", portable.Asin}, {"atan", portable.Atan}, {"cos", portable.Cos},
		{"cosh", portable.Cosh}, {"exp", portable.Exp}, {"log", portable.Log}, {"log10", portable.Log10},
		{"sin", portable.Sin}, {"sinh", portable.Sinh}, {"tan", portable.Tan}, {"tanh", portable.Tanh},
	} {
		lib.Register(f.name, func(c *Call) {
			c.Charge(seriesSteps, 0)
			c.PushNumber(f.run(c.Number(1)))
		})
	}
	lib.Register("atan2", func(c *Call) {
		c.Charge(seriesSteps, 0)
		c.PushNumber(portable.Atan2(c.Number(1), c.Number(2)))
	})
	lib.Register("fmod", mathFmod)
	lib.Register("mod", mathFmod)
	lib.Register("pow", func(c *Call) { c.PushNumber(c.vm.power(c.Number(1), c.Number(2))) })
	lib.Register("frexp", func(c *Call) {
		m, e := math.Frexp(c.Number(1))
		c.PushNumber(m)
		c.Push(Int(e))
	})
	lib.Register("ldexp", func(c *Call) {
		c.PushNumber(math.Ldexp(c.Number(1), int(int32(c.Int(2)))))
	})
	lib.Register("modf", func(c *Call) {
		n := c.Number(1)
		whole, fraction := math.Trunc(n), 0.0
		if !math.IsInf(n, 0) {
			fraction = n - whole
		}
		c.PushNumber(whole)
		c.PushNumber(math.Copysign(fraction, n))
	})
	lib.Register("max", func(c *Call) { c.extreme(func(a, b float64) bool { return a > b }) })
	lib.Register("min", func(c *Call) { c.extreme(func(a, b float64) bool { return a < b }) })
	lib.Register("random", mathRandom)
	lib.Register("randomseed", mathRandomSeed)
	lib.SetString("pi", Number(math.Pi))
	lib.SetString("huge", Number(math.Inf(1)))
}

// power is the operator ^.
func (m *meter) power(x, y float64) float64 {
	m.steps(seriesSteps)
	return portable.Pow(x, y)
}

// mathFmod takes time for each bit of the quotient.
func mathFmod(c *Call) {
	x, y := c.Number(1), c.Number(2)
	_, high := math.Frexp(x)
	_, low := math.Frexp(y)
	c.Charge(2+2*max(high-low, 0), 0)
	c.PushNumber(math.Mod(x, y))
}

func (c *Call) extreme(better func(a, b float64) bool) {
	best := c.Number(1)
	for i := 2; i <= c.Len(); i++ {
		if n := c.Number(i); better(n, best) {
			best = n
		}
	}
	c.PushNumber(best)
}

// seed and draw are C's generator lrand48, as in Redis.
func (vm *VM) seed(seed int32) { vm.random = uint64(uint32(seed))<<16 | 0x330E }

func (vm *VM) draw() int32 {
	vm.random = (vm.random*0x5DEECE66D + 0xB) & (1<<48 - 1)
	return int32(vm.random >> 17)
}

// OnDraw makes each run call f before its first random number, unless the script has chosen the seed. f may overdraw the budget.
func (vm *VM) OnDraw(f func()) { vm.onDraw = f }

func mathRandomSeed(c *Call) {
	c.vm.seed(int32(c.Int(1)))
	c.vm.seeded = true
}

func mathRandom(c *Call) {
	if !c.vm.seeded && c.vm.onDraw != nil {
		c.vm.seeded = true
		c.vm.onDraw()
	}
	r := float64(c.vm.draw()%math.MaxInt32) / math.MaxInt32
	low, high := 1, 0
	switch c.Len() {
	case 0:
		c.PushNumber(r)
		return
	case 1:
		high = c.Int(1)
		if high < 1 {
			c.ArgError(1, "interval is empty")
		}
	case 2:
		low, high = c.Int(1), c.Int(2)
		if low > high {
			c.ArgError(2, "interval is empty")
		}
	default:
		c.Errorf("wrong number of arguments")
	}
	c.PushNumber(math.Floor(float64(r*float64(high-low+1))) + float64(low))
}

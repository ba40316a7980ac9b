package script

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"diskv/internal/redis/lua"
)

// jsonOptions are the settings of cjson. They last for one run.
type jsonOptions struct {
	// An array is too sparse if its highest key is above sparseSafe, and above
	// sparseRatio times the number of its keys.
	sparseConvert           bool // such an array becomes an object, not an error
	sparseRatio, sparseSafe int

	encodeDepth, decodeDepth int
	precision                int
	keepBuffer               bool // has no effect
	// Invalid numbers are NaN, the infinities, and forms that JSON lacks.
	encodeInvalid, invalidAsNull, decodeInvalid bool
}

var defaultJSON = jsonOptions{
	sparseRatio: 2, sparseSafe: 10, encodeDepth: 1000, decodeDepth: 1000, precision: 14, keepBuffer: true, decodeInvalid: true,
}

// open fills a table with the functions of cjson for these options.
func (o *jsonOptions) open(t *lua.Table) {
	t.SetString("null", lua.Null)
	t.SetString("_NAME", lua.String("cjson"))
	t.SetString("_VERSION", lua.String("2.1.0"))
	t.Register("encode", o.encode)
	t.Register("decode", o.decode)
	t.Register("new", func(c *lua.Call) {
		t := c.NewTable(0, 16)
		new(defaultJSON).open(t)
		c.Push(t.Value())
	})
	t.Register("encode_sparse_array", func(c *lua.Call) {
		switchOption(c, &o.sparseConvert)
		integerOption(c, 2, &o.sparseRatio, 0, math.MaxInt32)
		integerOption(c, 3, &o.sparseSafe, 0, math.MaxInt32)
	})
	t.Register("encode_max_depth", func(c *lua.Call) { integerOption(c, 1, &o.encodeDepth, 1, math.MaxInt32) })
	t.Register("decode_max_depth", func(c *lua.Call) { integerOption(c, 1, &o.decodeDepth, 1, math.MaxInt32) })
	t.Register("encode_number_precision", func(c *lua.Call) { integerOption(c, 1, &o.precision, 1, 14) })
	t.Register("encode_keep_buffer", func(c *lua.Call) { switchOption(c, &o.keepBuffer) })
	t.Register("decode_invalid_numbers", func(c *lua.Call) { switchOption(c, &o.decodeInvalid) })
	t.Register("encode_invalid_numbers", func(c *lua.Call) {
		if s, _ := c.Arg(1).Str(); !c.Arg(1).IsNil() {
			o.invalidAsNull = s == "null"
		}
		if o.invalidAsNull {
			c.Push(lua.String("null"))
		} else {
			switchOption(c, &o.encodeInvalid)
		}
	})
}

// integerOption sets an option to an argument, if that is given, and pushes its value.
func integerOption(c *lua.Call, arg int, option *int, low, high int) {
	n := c.OptionalInt(arg, *option)
	if n < low || n > high {
		c.ArgError(1, fmt.Sprintf("expected integer between %d and %d", low, high))
	}
	*option = n
	c.Push(lua.Int(n))
}

// switchOption is integerOption for a boolean in the first argument.
func switchOption(c *lua.Call, option *bool) {
	if v := c.Arg(1); v.Kind() == lua.KindBool {
		*option = v.Truth()
	} else if !v.IsNil() {
		s := c.String(1)
		if s != "on" && s != "off" {
			c.ArgError(1, "invalid option '"+shorten(s)+"'")
		}
		*option = s == "on"
	}
	c.Push(lua.Bool(*option))
}

func (o *jsonOptions) encode(c *lua.Call) {
	if c.Len() != 1 {
		c.ArgError(1, "expected 1 argument")
	}
	e := jsonEncoder{o, c.NewBuffer(), c}
	e.value(c.Arg(1), 1)
	c.Push(e.Value())
}

type jsonEncoder struct {
	*jsonOptions
	*lua.Buffer
	c *lua.Call
}

func (e *jsonEncoder) fail(kind lua.Kind, reason string) {
	e.c.Errorf("Cannot serialise %s: %s", kind, reason)
}

func (e *jsonEncoder) value(v lua.Value, depth int) {
	switch kind := v.Kind(); kind {
	case lua.KindNil, lua.KindUserdata:
		e.Add("null")
	case lua.KindBool:
		e.Add(strconv.FormatBool(v.Truth()))
	case lua.KindNumber:
		e.number(v)
	case lua.KindString:
		e.text(v)
	case lua.KindTable:
		if depth > e.encodeDepth {
			e.c.Errorf("Cannot serialise, excessive nesting (%d)", depth)
		}
		e.c.Nest(func() { e.table(v.Table(), depth+1) })
	default:
		e.fail(kind, "type not supported")
	}
}

func (e *jsonEncoder) number(v lua.Value) {
	n, _ := v.Number()
	switch invalid := math.IsNaN(n) || math.IsInf(n, 0); {
	case invalid && e.invalidAsNull:
		e.Add("null")
	case invalid && !e.encodeInvalid:
		e.fail(lua.KindNumber, "must not be NaN or Inf")
	default:
		e.Add(e.c.FormatNumber(n, e.precision))
	}
}

// The characters with a short escape, and the letters of these escapes.
const (
	jsonEscaped = "\"\\/\b\f\n\r\t"
	jsonLetters = `"\/bfnrt`
)

func (e *jsonEncoder) text(v lua.Value) {
	s, _ := v.Str()
	e.c.Charge(len(s)>>3, 0)
	e.AddByte('"')
	start := 0
	for i := range len(s) {
		e.c.Pass(1)
		b := s[i]
		if b >= ' ' && b != '"' && b != '\\' && b != '/' && b != 0x7f {
			continue
		}
		e.Add(s[start:i])
		start = i + 1
		if k := strings.IndexByte(jsonEscaped, b); k >= 0 {
			e.AddByte('\\')
			e.AddByte(jsonLetters[k])
		} else {
			e.Add(`\u00`)
			e.AddByte(hexDigits[b>>4])
			e.AddByte(hexDigits[b&15])
		}
	}
	e.Add(s[start:])
	e.AddByte('"')
}

func (e *jsonEncoder) table(t *lua.Table, depth int) {
	s := shapeOf(t)
	sparse := s.array && e.sparseRatio > 0 && s.highest > max(e.sparseSafe, s.keys*e.sparseRatio)
	if sparse && !e.sparseConvert {
		e.fail(lua.KindTable, "excessively sparse array")
	}
	separator := ""
	if s.array && !sparse && s.keys > 0 {
		e.AddByte('[')
		for i := range s.highest {
			e.Add(separator)
			e.value(t.GetInt(i+1), depth)
			separator = ","
		}
		e.AddByte(']')
		return
	}
	e.AddByte('{')
	for k, v := range t.All() {
		e.Add(separator)
		switch k.Kind() {
		case lua.KindString:
			e.text(k)
		case lua.KindNumber:
			e.AddByte('"')
			e.number(k)
			e.AddByte('"')
		default:
			e.fail(k.Kind(), "table key must be a number or string")
		}
		e.AddByte(':')
		e.value(v, depth)
		separator = ","
	}
	e.AddByte('}')
}

package aggregate

import (
	"math"
	"strconv"
	"strings"
	"time"

	"diskv/internal/redis/lua/portable"
	"diskv/kv/internal/geo"
	"diskv/kv/internal/search/index"
	"diskv/kv/internal/search/text"
	"diskv/kv/internal/work"
)

// function is a function of expressions. Its result is null if its first argument is, unless it takes null.
type function struct {
	least, most int
	takesNull   bool
	run         func(e *Env, args []Value) Value
}

func (f function) call(args []expression) expression {
	return func(e *Env, row Row) Value {
		values, size := make([]Value, len(args)), 0
		for i, x := range args {
			values[i] = x(e, row)
			size += values[i].size()
			if !e.Budget.Hold(values[i].size()) {
				return Value{}
			}
		}
		defer e.Budget.Free(size)
		if !e.spend(work.Entry+2*size) || values[0].Kind == Null && !f.takesNull {
			return Value{}
		}
		// No result is much larger than the arguments, but nested calls could double a text again and again.
		defer e.Budget.Free(3 * size)
		if !e.Budget.Hold(3 * size) {
			return Value{}
		}
		return f.run(e, values)
	}
}

var functions = map[string]function{
	"exists": {1, 1, true, func(_ *Env, args []Value) Value { return truthOf(args[0].Kind != Null) }},

	"abs": ofNumber(math.Abs, 0), "ceil": ofNumber(math.Ceil, 0), "floor": ofNumber(math.Floor, 0), "sqrt": ofNumber(math.Sqrt, 0),
	"exp": ofNumber(portable.Exp, work.Distance), "log": ofNumber(portable.Log, work.Distance), "log2": ofNumber(log2, work.Distance),
	"to_number": ofNumber(func(x float64) float64 { return x }, 0),

	"to_str": ofText(TextOf), "lower": ofText(func(s string) Value { return TextOf(text.Lower(s)) }), "upper": ofText(upper),
	"strlen": ofText(func(s string) Value { return NumberOf(float64(len(s))) }),
	"startswith": {2, 2, false, func(_ *Env, args []Value) Value {
		return truthOf(strings.HasPrefix(args[0].String(), args[1].String()))
	}},
	"contains": {2, 2, false, contains}, "substr": {3, 3, false, substring}, "format": {1, maxOperands, false, format}, "split": {1, 3, false, split},

	"timefmt": {1, 2, false, formatTime}, "parsetime": {2, 2, false, parseTime},
	"minute": truncated(time.Minute), "hour": truncated(time.Hour), "day": truncated(24 * time.Hour),
	"month":       ofTime(func(t time.Time) int64 { return time.Date(t.Year(), t.Month(), 1, 0, 0, 0, 0, time.UTC).Unix() }),
	"dayofweek":   ofTime(func(t time.Time) int64 { return int64(t.Weekday()) }),
	"dayofmonth":  ofTime(func(t time.Time) int64 { return int64(t.Day()) }),
	"dayofyear":   ofTime(func(t time.Time) int64 { return int64(t.YearDay() - 1) }),
	"monthofyear": ofTime(func(t time.Time) int64 { return int64(t.Month() - 1) }),
	"year":        ofTime(func(t time.Time) int64 { return int64(t.Year()) }),

	"geodistance": {2, 4, false, geoDistance},
}

// ofNumber makes a function of one number. As in Redis, any other argument gives no number.
func ofNumber(f func(float64) float64, price int) function {
	return function{1, 1, false, func(e *Env, args []Value) Value {
		x, ok := args[0].number()
		if !ok || !e.spend(price) {
			return NumberOf(math.NaN())
		}
		return NumberOf(f(x))
	}}
}

func log2(x float64) float64 {
	if fraction, exponent := math.Frexp(x); fraction == 0.5 {
		return float64(exponent - 1)
	}
	return portable.Log(x) / math.Ln2
}

func ofText(f func(string) Value) function {
	return function{1, 1, false, func(_ *Env, args []Value) Value { return f(args[0].String()) }}
}

// upper changes only letters of ASCII.
func upper(s string) Value {
	b := []byte(s)
	for i, c := range b {
		if c >= 'a' && c <= 'z' {
			b[i] -= 'a' - 'A'
		}
	}
	return TextOf(string(b))
}

// contains counts the occurrences of a text. The empty one occurs around each byte.
func contains(_ *Env, args []Value) Value {
	s, part := args[0].String(), args[1].String()
	if part == "" {
		return NumberOf(float64(len(s) + 1))
	}
	return NumberOf(float64(strings.Count(s, part)))
}

// clamped converts a number to an integer within bounds. Processors differ in the conversion of any other.
func clamped(x float64, least, most int) int {
	if !(x > float64(least)) {
		return least
	}
	return int(min(x, float64(most)))
}

// substring takes bytes. A negative offset counts from the end, and a negative count reaches the end.
func substring(e *Env, args []Value) Value {
	s := args[0].String()
	offset, count := clamped(e.numberOf(args[1]), -len(s), len(s)), clamped(e.numberOf(args[2]), -1, len(s))
	if offset < 0 {
		offset += len(s)
	}
	s = s[offset:]
	if count >= 0 {
		s = s[:min(count, len(s))]
	}
	return TextOf(strings.Clone(s)) // or it would keep the whole text in memory
}

func format(e *Env, args []Value) Value {
	var b strings.Builder
	for s, args := args[0].String(), args[1:]; ; s = s[1:] {
		before, after, found := strings.Cut(s, "%")
		b.WriteString(before)
		s = after
		switch {
		case !found:
			return TextOf(b.String())
		case strings.HasPrefix(s, "%"):
			b.WriteByte('%')
		case !strings.HasPrefix(s, "s") || len(args) == 0:
			return e.failf("format takes only %%%% and %%s, and an argument for each %%s")
		case args[0].Kind == Null:
			b.WriteString("(null)")
			args = args[1:]
		default:
			b.WriteString(args[0].String())
			args = args[1:]
		}
	}
}

// split cuts a text at any of some characters, strips others from the parts, and drops the empty ones.
func split(e *Env, args []Value) Value {
	sets := []string{",", " "}
	for i, arg := range args[1:] {
		sets[i] = arg.String()
	}
	s, list := args[0].String(), Value{Kind: List}
	if !e.spend(len(s) * (4 + len(sets[0]) + len(sets[1]))) {
		return list
	}
	for part := range strings.FieldsFuncSeq(s, func(r rune) bool { return strings.ContainsRune(sets[0], r) }) {
		part = strings.Trim(part, sets[1])
		if part != "" && e.spend(work.Entry) && e.Budget.Hold(valueMemory) {
			list.List = append(list.List, TextOf(strings.Clone(part)))
		}
	}
	e.Budget.Free(valueMemory * len(list.List))
	return list
}

// timeOf converts seconds since 1970, up to the year 9999.
func timeOf(v Value) (t time.Time, ok bool) {
	const end = 253402300800
	x, ok := v.number()
	if !ok || !(x >= 0 && x < end) {
		return t, false
	}
	return time.Unix(int64(x), 0).UTC(), true
}

func ofTime(f func(time.Time) int64) function {
	return function{1, 1, false, func(_ *Env, args []Value) Value {
		if t, ok := timeOf(args[0]); ok {
			return NumberOf(float64(f(t)))
		}
		return Value{}
	}}
}

func truncated(unit time.Duration) function {
	return ofTime(func(t time.Time) int64 { return t.Truncate(unit).Unix() })
}

// layouts has the conversions of strftime that diskv knows, as layouts of package time.
var layouts = map[byte]string{
	'Y': "2006", 'y': "06", 'm': "01", 'd': "02", 'e': "_2", 'j': "002", 'H': "15", 'I': "03", 'M': "04", 'S': "05", 'p': "PM",
	'a': "Mon", 'A': "Monday", 'b': "Jan", 'B': "January", 'F': "2006-01-02", 'T': "15:04:05", 'D': "01/02/06", 'R': "15:04", 'z': "-0700",
}

// eachConversion calls literal and convert with the parts of a format of strftime.
func eachConversion(e *Env, format string, literal func(byte), convert func(layout string)) {
	for i := 0; i < len(format) && e.spend(work.Entry); i++ {
		if format[i] != '%' || i+1 == len(format) {
			literal(format[i])
			continue
		}
		i++
		switch {
		case format[i] == '%':
			literal('%')
		case layouts[format[i]] != "":
			convert(layouts[format[i]])
		default:
			e.failf("diskv does not support %q in the format of a time", format[i-1:i+1])
		}
	}
}

func formatTime(e *Env, args []Value) Value {
	t, ok := timeOf(args[0])
	format := "%FT%TZ"
	if len(args) > 1 {
		format = args[1].String()
	}
	if !ok {
		return Value{}
	}
	if format == "%s" {
		return TextOf(strconv.FormatInt(t.Unix(), 10))
	}
	var b []byte
	eachConversion(e, format, func(c byte) { b = append(b, c) }, func(layout string) { b = t.AppendFormat(b, layout) })
	return TextOf(string(b))
}

func parseTime(e *Env, args []Value) Value {
	var whole []byte
	eachConversion(e, args[1].String(), func(c byte) { whole = append(whole, c) }, func(layout string) { whole = append(whole, layout...) })
	t, err := time.ParseInLocation(string(whole), args[0].String(), time.UTC)
	if err != nil {
		return Value{}
	}
	return NumberOf(float64(t.Unix()))
}

// geoDistance returns the metres between two places, each of which is a text or two numbers.
func geoDistance(e *Env, args []Value) Value {
	var places []geo.Point
	for ; len(args) > 0; args = args[1:] {
		p, ok := index.ParsePoint(args[0].Text)
		if !ok && len(args) > 1 {
			x, okX := args[0].number()
			y, okY := args[1].number()
			p, args = geo.Point{Longitude: x, Latitude: y}, args[1:]
			ok = okX && okY && p.Valid()
		}
		if !ok {
			return NumberOf(math.NaN())
		}
		places = append(places, p)
	}
	if len(places) != 2 || !e.spend(work.Distance) {
		return NumberOf(math.NaN())
	}
	return NumberOf(math.Round(geo.Distance(places[0], places[1])*100) / 100)
}

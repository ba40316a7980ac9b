package script

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"

	"diskv/internal/redis/lua"
)

// The tokens of JSON, as the messages of cjson call them.
const (
	objectBegin = "T_OBJ_BEGIN"
	objectEnd   = "T_OBJ_END"
	arrayBegin  = "T_ARR_BEGIN"
	arrayEnd    = "T_ARR_END"
	jsonColon   = "T_COLON"
	jsonComma   = "T_COMMA"
	jsonString  = "T_STRING"
	jsonNumber  = "T_NUMBER"
	jsonBoolean = "T_BOOLEAN"
	jsonNull    = "T_NULL"
	jsonEnd     = "T_END"
)

var jsonSymbols = [256]string{0: jsonEnd, '{': objectBegin, '}': objectEnd, '[': arrayBegin, ']': arrayEnd, ':': jsonColon, ',': jsonComma}

type jsonDecoder struct {
	*jsonOptions
	c    *lua.Call
	data string
	at   int // the next byte

	token  string    // or the description of a fault
	start  int       // of the token or fault
	scalar lua.Value // nil unless the token is a whole value
}

func (o *jsonOptions) decode(c *lua.Call) {
	if c.Len() != 1 {
		c.ArgError(1, "expected 1 argument")
	}
	d := jsonDecoder{jsonOptions: o, c: c, data: c.String(1)}
	if len(d.data) >= 2 && (d.data[0] == 0 || d.data[1] == 0) {
		c.Errorf("JSON parser does not support UTF-16 or UTF-32")
	}
	c.Charge(len(d.data)>>2, 0)
	d.scan()
	v := d.value(1)
	d.require(jsonEnd, "the end")
	c.Push(v)
}

func (d *jsonDecoder) unexpected(wanted string) {
	d.c.Errorf("Expected %s but found %s at character %d", wanted, d.token, d.start+1)
}

// require passes a token.
func (d *jsonDecoder) require(token, wanted string) {
	if d.token != token {
		d.unexpected(wanted)
	}
	d.scan()
}

// value passes the value that begins with the present token.
func (d *jsonDecoder) value(depth int) lua.Value {
	v := d.scalar
	switch {
	case !v.IsNil():
	case d.token != objectBegin && d.token != arrayBegin:
		d.unexpected("value")
	case depth > d.decodeDepth:
		d.c.Errorf("Found too many nested data structures (%d) at character %d", depth, d.at)
	case d.token == objectBegin:
		d.c.Nest(func() { v = d.object(depth + 1) })
	default:
		d.c.Nest(func() { v = d.array(depth + 1) })
	}
	d.scan()
	return v
}

func (d *jsonDecoder) object(depth int) lua.Value {
	t := d.c.NewTable(0, 0)
	d.scan()
	for first := true; d.token != objectEnd; first = false {
		if !first {
			d.require(jsonComma, "comma or object end")
		}
		key := d.scalar
		d.require(jsonString, "object key string")
		d.require(jsonColon, "colon")
		t.Set(key, d.value(depth))
	}
	return t.Value()
}

func (d *jsonDecoder) array(depth int) lua.Value {
	t := d.c.NewTable(0, 0)
	d.scan()
	for i := 1; d.token != arrayEnd; i++ {
		if i > 1 {
			d.require(jsonComma, "comma or array end")
		}
		t.SetInt(i, d.value(depth))
	}
	return t.Value()
}

// peek returns the next byte, or 0 at the end.
func (d *jsonDecoder) peek() byte {
	if d.at >= len(d.data) {
		return 0
	}
	return d.data[d.at]
}

// accept passes a text if it comes next.
func (d *jsonDecoder) accept(text string) bool {
	ok := strings.HasPrefix(d.data[d.at:], text)
	if ok {
		d.at += len(text)
	}
	return ok
}

// scan reads the next token.
func (d *jsonDecoder) scan() {
	d.c.Charge(2, 0)
	b := d.peek()
	for ; b == ' ' || b == '\t' || b == '\n' || b == '\r'; b = d.peek() {
		d.c.Pass(1)
		d.at++
	}
	d.token, d.start, d.scalar = jsonSymbols[b], d.at, lua.Nil
	switch {
	case d.token != "":
		d.at++
	case b == '"':
		d.scanString()
	case d.accept("true") || d.accept("false"):
		d.token, d.scalar = jsonBoolean, lua.Bool(b == 't')
	case d.accept("null"):
		d.token, d.scalar = jsonNull, lua.Null
	default:
		d.scanNumber()
	}
}

func (d *jsonDecoder) scanNumber() {
	d.token = "invalid token"
	if d.accept("-") || isDigit(d.peek()) {
		d.token = "invalid number"
	}
	first := d.at
	for b := d.peek(); isDigit(b) || b|0x20 >= 'a' && b|0x20 <= 'z' || b == '.' || b == '+' || b == '-'; b = d.peek() {
		d.c.Pass(1)
		d.at++
	}
	n, ok := d.c.ParseNumber(d.data[d.start:d.at])
	if !ok || d.data[d.start] == '.' {
		return
	}
	digits := d.data[first:d.at]
	prefixed := len(digits) > 1 && digits[0] == '0' && (isDigit(digits[1]) || digits[1]|0x20 == 'x')
	if d.decodeInvalid || isDigit(digits[0]) && !prefixed {
		d.token, d.scalar = jsonNumber, lua.Number(n)
	}
}

// plain passes the characters of a string up to an escape or the end.
func (d *jsonDecoder) plain() string {
	start := d.at
	for b := d.peek(); b != 0 && b != '"' && b != '\\'; b = d.peek() {
		d.c.Pass(1)
		d.at++
	}
	return d.data[start:d.at]
}

func (d *jsonDecoder) scanString() {
	d.at++
	text := d.plain()
	if d.accept(`"`) {
		d.token, d.scalar = jsonString, d.c.NewString(text)
		return
	}
	b := d.c.NewBuffer()
	for b.Add(text); !d.accept(`"`); b.Add(d.plain()) {
		at := d.at
		if fault := d.escape(b); fault != "" {
			d.token, d.start = fault, at
			return
		}
	}
	d.token, d.scalar = jsonString, b.Value()
}

func (d *jsonDecoder) escape(b *lua.Buffer) (fault string) {
	if d.accept(`\u`) {
		r, ok := d.codeUnit()
		if ok && utf16.IsSurrogate(r) {
			var low rune
			if d.accept(`\u`) {
				low, _ = d.codeUnit()
			}
			r = utf16.DecodeRune(r, low)
			ok = r != unicode.ReplacementChar
		}
		if !ok {
			return "invalid unicode escape code"
		}
		b.Add(string(r))
		return ""
	}
	if !d.accept(`\`) {
		return "unexpected end of string"
	}
	k := strings.IndexByte(jsonLetters, d.peek())
	if k < 0 {
		return "invalid escape code"
	}
	b.AddByte(jsonEscaped[k])
	d.at++
	return ""
}

// codeUnit passes four hexadecimal digits.
func (d *jsonDecoder) codeUnit() (rune, bool) {
	if len(d.data)-d.at < 4 {
		return 0, false
	}
	d.at += 4
	n, err := strconv.ParseUint(d.data[d.at-4:d.at], 16, 16)
	return rune(n), err == nil
}

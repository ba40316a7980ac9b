package jsondoc

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/bits"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/zeebo/xxh3"

	"diskv/internal/data/piece"
)

// ErrStopped is the error of an operation whose budget has ended.
var ErrStopped = errors.New("the budget has ended")

// TooDeep is the beginning of Redis' error for a value beyond [MaxDepth].
const TooDeep = "recursion limit exceeded"

// maxNumberBytes limits the text of a number, which is converted in one step.
const maxNumberBytes = 4096

// Parse reads the text of RFC 8259. Of members with one name the first keeps its place, and gets the value
// of the last. Errors have the words of Redis.
func Parse(text []byte, b Budget) (Value, error) {
	room := len(text) + len(text)/8 + 4*openHead
	if !b.Hold(room) {
		return Value{}, ErrStopped
	}
	p := parser{text: text, budget: b}
	if room > stepBytes {
		p.out = piece.Uncleared(room)
	} else {
		p.out = make([]byte, 0, room)
	}
	if p.value(0) && p.skipSpace() {
		p.fail("trailing characters")
	}
	if p.err != nil {
		return Value{}, p.err
	}
	return Value{p.out, p.depth}, nil
}

// parser's methods return false after an error.
type parser struct {
	text   []byte
	at     int
	budget Budget
	out    []byte
	depth  int // the largest so far
	err    error
}

// fail reports a fault of the present byte.
func (p *parser) fail(what string) bool {
	if p.err == nil {
		line, column := 1, 0
		for seen := p.text[:min(p.at+1, len(p.text))]; len(seen) > 0; {
			part := seen[:min(len(seen), stepBytes)]
			if last := bytes.LastIndexByte(part, '\n'); last >= 0 {
				line, column = line+bytes.Count(part, []byte{'\n'}), -last-1
			}
			column, seen = column+len(part), seen[len(part):]
			p.budget.Spend(len(part) / 2)
		}
		p.err = fmt.Errorf("%s at line %d column %d", what, line, column)
	}
	return false
}

func (p *parser) spend(work int) bool {
	if p.budget.Spend(work) {
		return true
	}
	p.err = ErrStopped
	return false
}

// skipSpace reports whether another byte follows.
func (p *parser) skipSpace() bool {
	for n := 0; p.at < len(p.text); p.at, n = p.at+1, n+1 {
		if c := p.text[p.at]; c != ' ' && c != '\n' && c != '\t' && c != '\r' {
			return true
		}
		if n%16 == 15 && !p.spend(32) {
			break
		}
	}
	return false
}

func (p *parser) value(depth int) bool {
	if !p.skipSpace() {
		return p.fail("EOF while parsing a value")
	}
	switch c := p.text[p.at]; {
	case !p.spend(stepWork):
		return false
	case c == '"':
		return p.string()
	case c == '-' || isDigit(c):
		return p.number()
	case c == '[':
		return p.container(depth+1, tagArray, ']', "a list")
	case c == '{':
		return p.container(depth+1, tagObject, '}', "an object")
	case c == 'n':
		return p.word("null", tagNull)
	case c == 't':
		return p.word("true", tagTrue)
	case c == 'f':
		return p.word("false", tagFalse)
	}
	return p.fail("expected value")
}

func (p *parser) word(word string, tag byte) bool {
	for i := range len(word) {
		if p.at == len(p.text) {
			return p.fail("EOF while parsing a value")
		}
		if p.text[p.at] != word[i] {
			return p.fail("expected ident")
		}
		p.at++
	}
	p.out = append(p.out, tag)
	return true
}

func (p *parser) container(depth int, tag, closing byte, name string) bool {
	if depth > MaxDepth {
		return p.fail(TooDeep)
	}
	start, count := len(p.out), 0
	p.at, p.depth, p.out = p.at+1, max(p.depth, depth), appendOpen(p.out)
	for ; ; count++ {
		if !p.skipSpace() {
			return p.fail("EOF while parsing " + name)
		}
		if p.text[p.at] == closing {
			break
		}
		if count > 0 && !p.comma(closing) || tag == tagObject && !p.name() || !p.value(depth) {
			return false
		}
	}
	if tag == tagObject && count > 1 && !p.joinRepeats(start+openHead, count) {
		return false
	}
	p.at, p.out = p.at+1, closeHead(p.out, start, tag)
	return p.spend(min(len(p.out)-start, 1<<14) / 16)
}

func (p *parser) comma(closing byte) bool {
	if p.text[p.at] != ',' {
		return p.fail(fmt.Sprintf("expected `,` or `%c`", closing))
	}
	p.at++
	if !p.skipSpace() {
		return p.fail("EOF while parsing a value")
	}
	return p.text[p.at] != closing || p.fail("trailing comma")
}

// name reads the name of a member and its colon.
func (p *parser) name() bool {
	switch {
	case p.text[p.at] != '"':
		return p.fail("key must be a string")
	case !p.string():
		return false
	case !p.skipSpace():
		return p.fail("EOF while parsing an object")
	case p.text[p.at] != ':':
		return p.fail("expected `:`")
	}
	p.at++
	return true
}

// joinRepeats leaves one member for each name, among the count members from an offset of the output on.
func (p *parser) joinRepeats(from, count int) bool {
	members, size := p.out[from:], 2<<bits.Len(uint(count))
	var small [64]uint32
	last := small[:min(size, len(small))] // a hash table of offsets plus one
	if size > len(small) {
		if !p.budget.Hold(4 * size) {
			return p.spend(0)
		}
		last = make([]uint32, size)
	}
	// each visits the members with their cells in the table.
	each := func(visit func(at int, cell *uint32)) bool {
		for rest := members; len(rest) > 0; {
			name, value := cutContent(rest)
			i, work := int(xxh3.Hash(name))&(size-1), stepWork+len(name)/8+4*bits.Len(uint(size>>12))
			for ; last[i] != 0 && !bytes.Equal(contentOf(members[last[i]-1:]), name); i = (i + 1) & (size - 1) {
				work += stepWork + len(name)/16
			}
			if !p.spend(work) {
				return false
			}
			visit(len(members)-len(rest), &last[i])
			_, rest = cut(value)
		}
		return true
	}
	repeats := false
	if !each(func(at int, cell *uint32) { repeats, *cell = repeats || *cell != 0, uint32(at+1) }) || !repeats {
		return p.err == nil
	}
	if !p.budget.Hold(len(members)+8*count) || !p.spend(len(members)+2*stepWork*count) {
		return p.spend(0)
	}
	joined, written := make([]byte, 0, len(members)), map[uint32]bool{}
	ok := each(func(_ int, cell *uint32) {
		if !written[*cell] {
			written[*cell] = true
			joined = appendPaced(joined, firstMember(members[*cell-1:]), p.budget)
		}
	})
	p.out = appendPaced(p.out[:from], joined, p.budget)
	return ok
}

// firstMember returns the name and the value at the beginning of members.
func firstMember(members []byte) []byte {
	_, value := cut(members)
	_, rest := cut(value)
	return members[:len(members)-len(rest)]
}

// isPlain reports whether a byte stands for itself in the text of a string.
func isPlain(c byte) bool { return c >= ' ' && c != '"' && c != '\\' }

func (p *parser) string() bool {
	start, text := len(p.out), p.text
	p.at, p.out = p.at+1, appendOpen(p.out)
	for {
		i, limit, valid := p.at, min(len(text), p.at+stepBytes), true
		for valid && i < limit && isPlain(text[i]) {
			if text[i] < utf8.RuneSelf {
				i++
				continue
			}
			_, size := utf8.DecodeRune(text[i:])
			valid = size > 1
			if valid {
				i += size
			}
		}
		if !p.spend(stepWork + 2*(i-p.at)) {
			return false
		}
		p.out, p.at = append(p.out, text[p.at:i]...), i
		switch {
		case i == len(text):
			return p.fail("EOF while parsing a string")
		case !valid:
			return p.fail("invalid unicode code point")
		case text[i] == '"':
			p.at, p.out = i+1, closeHead(p.out, start, tagString)
			return true
		case text[i] < ' ':
			return p.fail(`control character (\u0000-\u001F) found while parsing a string`)
		case text[i] == '\\':
			r, size, fault := Unescape(text[i:])
			p.at += size
			if fault != "" {
				return p.fail(fault)
			}
			p.out = utf8.AppendRune(p.out, r)
		}
	}
}

// Unescape decodes the escape at the beginning of a text. With a fault, size is its offset.
func Unescape(text []byte) (r rune, size int, fault string) {
	const letters, meanings = `"\/bfnrt`, "\"\\/\b\f\n\r\t"
	if len(text) < 2 {
		return 0, len(text), "EOF while parsing a string"
	}
	if i := bytes.IndexByte([]byte(letters), text[1]); i >= 0 {
		return rune(meanings[i]), 2, ""
	}
	if text[1] != 'u' {
		return 0, 1, "invalid escape"
	}
	r, ok := hexRune(text)
	switch {
	case len(text) < 6:
		return 0, len(text), "EOF while parsing a string"
	case !ok:
		return 0, 5, "invalid escape"
	case !utf16.IsSurrogate(r):
		return r, 6, ""
	}
	low, ok := hexRune(text[6:])
	if !ok && r < 0xdc00 {
		return 0, 6, "unexpected end of hex escape"
	}
	r = utf16.DecodeRune(r, low)
	if r == utf8.RuneError {
		return 0, 5, "lone leading surrogate in hex escape"
	}
	return r, 12, ""
}

func hexRune(text []byte) (r rune, ok bool) {
	if len(text) < 6 || text[0] != '\\' || text[1] != 'u' {
		return 0, false
	}
	n, err := strconv.ParseUint(string(text[2:6]), 16, 16)
	return rune(n), err == nil
}

func isDigit(c byte) bool { return c >= '0' && c <= '9' }

func (p *parser) take(a, b byte) bool {
	found := p.at < len(p.text) && (p.text[p.at] == a || p.text[p.at] == b)
	if found {
		p.at++
	}
	return found
}

// digits continues a number with at least one digit. It saturates before 64 bits overflow.
func (p *parser) digits(n uint64) (_ uint64, count int) {
	for ; p.at < len(p.text) && isDigit(p.text[p.at]) && count <= maxNumberBytes; p.at, count = p.at+1, count+1 {
		if n >= 1e18 {
			n = math.MaxUint64
		} else {
			n = 10*n + uint64(p.text[p.at]-'0')
		}
	}
	switch {
	case count > 0:
	case p.at == len(p.text):
		p.fail("EOF while parsing a value")
	default:
		p.fail("invalid number")
	}
	return n, count
}

func (p *parser) number() bool {
	const maxDecimal = 1 << 48 // larger digits are no shorter than a float64
	start := p.at
	negative := p.take('-', '-')
	n, whole := p.digits(0)
	if whole > 1 && p.text[p.at-whole] == '0' {
		p.at -= whole - 1
		return p.fail("invalid number")
	}
	scale, exponent, exponentDigits := 0, uint64(0), 0
	if p.take('.', '.') {
		n, scale = p.digits(n)
	}
	if p.take('e', 'E') {
		p.take('+', '-')
		exponent, exponentDigits = p.digits(0)
	}
	text, signed := p.text[start:p.at], int64(n)
	if negative {
		signed = -signed
	}
	switch {
	case p.err != nil || !p.spend(2*len(text)):
		return false
	case len(text) > maxNumberBytes:
		return p.fail(fmt.Sprintf("number of more than %d characters", maxNumberBytes))
	case exponentDigits > 0, negative && n == 0:
	case scale == 0 && n <= math.MaxInt64, scale == 0 && negative && n == 1<<63:
		p.out = appendInt(p.out, signed)
		return true
	case scale == 0 && !negative:
		if n, err := strconv.ParseUint(string(text), 10, 64); err == nil {
			p.out = binary.LittleEndian.AppendUint64(append(p.out, tagUnsigned), n)
			return true
		}
	case scale > 0 && scale <= maxScale && n < maxDecimal:
		p.out = binary.AppendVarint(append(p.out, tagDecimal+byte(scale)), signed)
		return true
	}
	return p.float(text, n == math.MaxUint64, int(min(exponent, 400))+max(whole, scale))
}

// float converts a number that lies up to some powers of ten from 1. With many digits, or at the end of the
// range, exact rounding takes the square of that.
func (p *parser) float(text []byte, manyDigits bool, powers int) bool {
	work := floatWork
	powers = min(powers, 800)
	if manyDigits || powers > 290 {
		work += powers * powers / 2
	}
	if !p.spend(work) {
		return false
	}
	f, err := strconv.ParseFloat(string(text), 64)
	if err != nil {
		p.at--
		return p.fail("number out of range")
	}
	p.out = appendFloat(p.out, f)
	return true
}

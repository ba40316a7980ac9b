package rdb

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"

	"diskv/internal/release"
)

// From Redis 8.8 on, a JSON document is one string of CBOR (RFC 8949), in which an array of numbers may be a tag and
// little-endian bytes (RFC 8746). The reader turns it into the text of the earlier version, so nothing else knows CBOR.
// RESTORE runs this in the log, where each step must pay from a budget. That rules a library out.
//
//	item: major type (3 bits) | argument below 24, or 24 to 27 for 1 to 8 further bytes (5 bits) | content

// The versions of a document.
const (
	DocumentText = 3 // one item with the text
	documentCBOR = 4
)

// The major types.
const (
	cborUnsigned = iota
	cborNegative
	cborBytes
	cborText
	cborArray
	cborMap
	cborTag
	cborSimple
)

const (
	maxDocumentDepth = 128 // as in Redis
	workFraction     = 256 // to print or to parse one
	scalarBytes      = 32  // bounds the text of a number with its punctuation
)

// laterDocument converts a document to [DocumentText]. The end of the value is known, so one that it cannot read costs
// only its key.
func (d *decoding) laterDocument(m *Module) Value {
	if d.err != nil {
		return Value{}
	}
	if m.Version != documentCBOR || len(m.Items) != 1 {
		d.foreign = ForeignError(fmt.Sprintf("JSON documents of version %d", m.Version))
		return Value{}
	}
	text, err := textOfCBOR(m.Items[0].Text, d.level, d.budget)
	switch {
	case errors.Is(err, ErrBudget):
		d.fail(err)
		return Value{}
	case err != nil:
		d.foreign = "JSON documents whose CBOR is malformed, too deep or too large"
		return Value{}
	}
	return Value{Kind: KindModule, Module: &Module{Name: m.Name, Version: DocumentText, Items: []ModuleItem{{Tag: ModuleText, Text: text}}}}
}

func textOfCBOR(encoded []byte, level release.Level, budget Budget) ([]byte, error) {
	r := cborReader{reader: reader{decoding: &decoding{budget: budget, level: level}, rest: encoded}}
	r.item(0)
	r.require(len(r.rest) == 0)
	return r.text, r.err
}

// cborReader appends the JSON of the items that it reads.
type cborReader struct {
	reader
	text []byte
	held int // bytes that the budget has granted for it
}

// reserve pays for more bytes of text. It returns false after an error.
func (r *cborReader) reserve(n int) bool {
	needed := len(r.text) + n
	if !r.require(needed <= maxString) || !r.spend(n) {
		return false
	}
	if next := needed + needed/2; needed > r.held && r.hold(next-r.held) {
		r.text = r.budget.Grow(r.text, next-len(r.text))
		r.held = next
	}
	return r.err == nil
}

// head reads the start of an item. width is the number of bytes that the argument has of its own. Redis writes no
// item of indefinite length.
func (r *cborReader) head() (major, argument, width uint64) {
	const oneByte, eightBytes = 24, 27
	first := r.byte()
	major, argument = first>>5, first&31
	if argument >= oneByte && r.require(argument <= eightBytes) {
		width = 1 << (argument - oneByte)
		argument = r.big(width)
	}
	return major, argument, width
}

// content reads a whole string of a major type.
func (r *cborReader) content(wanted uint64) []byte {
	major, length, _ := r.head()
	r.require(major == wanted)
	return r.take(length)
}

func (r *cborReader) item(depth int) {
	major, n, width := r.head()
	nests := major == cborArray || major == cborMap || major == cborTag
	if !r.require(!nests || depth < maxDocumentDepth) || !r.reserve(scalarBytes) {
		return
	}
	switch major {
	case cborUnsigned:
		r.text = strconv.AppendUint(r.text, n, 10)
	case cborNegative:
		r.require(n <= math.MaxInt64)
		r.text = strconv.AppendInt(r.text, ^int64(n), 10)
	case cborText:
		r.quote(r.take(n))
	case cborArray:
		r.list("[]", n, func() { r.item(depth + 1) })
	case cborMap:
		r.list("{}", n, func() {
			r.quote(r.content(cborText))
			r.text = append(r.text, ':')
			r.item(depth + 1)
		})
	case cborTag:
		r.typedArray(n)
	case cborSimple:
		r.simple(n, width)
	default:
		r.require(false)
	}
}

func (r *cborReader) list(brackets string, n uint64, element func()) {
	r.text = append(r.text, brackets[0])
	for i := range r.repeat(n, workInPart) {
		if i > 0 {
			r.text = append(r.text, ',')
		}
		element()
	}
	r.text = append(r.text, brackets[1])
}

func (r *cborReader) quote(s []byte) {
	const digits, step = "0123456789abcdef", 4096
	r.text = append(r.text, '"')
	for part := range slices.Chunk(s, step) {
		if !r.reserve(len(`\u0000`) * len(part)) {
			return
		}
		for _, c := range part {
			switch {
			case c < ' ':
				r.text = append(r.text, '\\', 'u', '0', '0', digits[c>>4], digits[c&15])
			case c == '"' || c == '\\':
				r.text = append(r.text, '\\', c)
			default:
				r.text = append(r.text, c)
			}
		}
	}
	r.text = append(r.text, '"')
}

var cborWords = map[uint64]string{20: "false", 21: "true", 22: "null"}

// simple appends a word or a fraction. A single fraction is narrow only if that loses nothing, so it keeps all digits.
func (r *cborReader) simple(n, width uint64) {
	switch width {
	case 2:
		r.fraction(float16(n), 64)
	case 4:
		r.fraction(float32Of(n), 64)
	case 8:
		r.fraction(math.Float64frombits(n), 64)
	default:
		r.require(width == 0 && cborWords[n] != "")
		r.text = append(r.text, cborWords[n]...)
	}
}

// fraction appends the fewest digits that identify a number among those with 32 or 64 bits.
func (r *cborReader) fraction(f float64, bits int) {
	r.require(!math.IsInf(f, 0) && !math.IsNaN(f))
	r.spend(workFraction)
	if r.level < release.EvenFloatDigits && r.formerDigits(f, bits) {
		return
	}
	start := len(r.text)
	r.text = strconv.AppendFloat(r.text, f, 'g', -1, bits)
	if !bytes.ContainsAny(r.text[start:], ".e") {
		r.text = append(r.text, ".0"...)
	}
}

// The tags of typed arrays. The unsigned integers come before the signed ones.
const (
	tagFirstSigned = 72
	tagFloat16     = 84
	tagFloat32     = 85
	tagFloat64     = 86
	tagBFloat16    = 0x10000 // private to Redis
)

// elementWidths has the bytes of an element by the tag.
var elementWidths = map[uint64]uint64{64: 1, 69: 2, 70: 4, 71: 8, 72: 1, 77: 2, 78: 4, 79: 8, tagFloat16: 2, tagFloat32: 4, tagFloat64: 8, tagBFloat16: 2}

// typedArray appends the numbers as JSON.GET of Redis shows them: with no more digits than their type has.
func (r *cborReader) typedArray(tag uint64) {
	numbers := reader{decoding: r.decoding, rest: r.content(cborBytes)}
	size, width := uint64(len(numbers.rest)), elementWidths[tag]
	if !r.require(width > 0 && size%width == 0) {
		return
	}
	r.list("[]", size/width, func() {
		r.reserve(scalarBytes)
		switch n := numbers.little(width); {
		case tag == tagFloat16:
			r.fraction(r.shortened(n, float16), 64)
		case tag == tagBFloat16:
			r.fraction(r.shortened(n, bfloat16), 64)
		case tag == tagFloat32:
			r.fraction(float32Of(n), 32)
		case tag == tagFloat64:
			r.fraction(math.Float64frombits(n), 64)
		case tag >= tagFirstSigned:
			r.text = strconv.AppendInt(r.text, extendSign(n, 8*width), 10)
		default:
			r.text = strconv.AppendUint(r.text, n, 10)
		}
	})
}

// shortened returns the shortest decimal that is closer to a number of 16 bits than to its neighbours. A whole number stays.
func (r *cborReader) shortened(bits uint64, valueOf func(uint64) float64) float64 {
	const mostDigits = 5
	f := valueOf(bits)
	if f == math.Trunc(f) {
		return f
	}
	low, high := math.Abs(f+valueOf(bits-1))/2, math.Abs(f+valueOf(bits+1))/2
	outward := math.Nextafter(f, 2*f) // so that a tie rounds away from 0, as in Redis
	for decimals := range r.repeat(mostDigits, 2*workFraction) {
		short, _ := strconv.ParseFloat(strconv.FormatFloat(outward, 'e', decimals, 64), 64)
		if size := math.Abs(short); size > low && size < high {
			return short
		}
	}
	return f
}

func float32Of(bits uint64) float64 { return float64(math.Float32frombits(uint32(bits))) }

func bfloat16(bits uint64) float64 { return float32Of(bits << 16) }

// float16 decodes a sign, 5 bits of exponent and 10 of fraction. It takes NaN for infinite.
func float16(bits uint64) float64 {
	exponent, fraction := int(bits>>10&31), float64(bits&1023)
	f := math.Ldexp(1024+fraction, exponent-25)
	switch exponent {
	case 0:
		f = math.Ldexp(fraction, -24)
	case 31:
		f = math.Inf(1)
	}
	if bits&(1<<15) != 0 {
		return -f
	}
	return f
}

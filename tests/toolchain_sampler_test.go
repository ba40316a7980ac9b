package tests

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"math"
	"reflect"
	"strings"
)

// sampleCalls is the number of calls of each function. A change of it, or of a sampler, changes all digests.
const sampleCalls = 4000

// The kinds of arguments, beside the plain types.
type (
	blob       []byte // random, and long enough for all paths of a hash
	numeral    string // mostly a number
	expression string // mostly a regular expression
	inflected  string // a word with the endings of some language
)

// The parts of texts. They have only characters that Unicode 15 knows, because TestLoggedCodeUsesNoUnicodeTables covers the later ones.
var (
	textParts       = strings.Split("a|a|a|b|b|k|K|s|Z|0|7|,|.| | |\t|\n|\r|\v|\x00|\x7f|\"|\\|\\n|é|É|ß|ſ|\u212a|İ|\u0085|\u00a0|\u2028|\ufffd|語|😀|\xff|\xc3|\xed\xa0\x80", "|")
	numeralParts    = strings.Split("0|0|1|1|2|5|5|7|9|9|00|25|999999999|2147483648|9223372036854775807|18446744073709551616|.|.|-|+|e|e-|e308|e-324|0x|p|f|_|inf|NaN| ", "|")
	expressionParts = strings.Fields(`a a b k s é . . * + ? *? | ( ) (a|b) (?: (?i) (?s) (?m) (?U) (?P<n>a) (?<n>a) (?= [ ] [a-k] [^a] [[:alpha:]] ^ $ {2} {1,3} {,2} {1001} \d \w \s \S \b \B \A \z \Z \Q \E \x41 \1 \C \`)
	wordParts       = strings.Fields("walk nation kind hus talo ev bre lu a e i o s y en er et ed ing ly ies ness ation ement heid lich ung arna ssa kin ler nak ban ile ção mente ando ului eacht чит книг ами ость ая ся ال كتب ون ات ها")
	specialFloats   = []float64{0, math.Copysign(0, -1), math.Inf(1), math.Inf(-1), math.NaN()}
)

// sampler is SplitMix64, so that the arguments depend on no library.
type sampler uint64

func (s *sampler) next() uint64 {
	*s += 0x9e3779b97f4a7c15
	z := uint64(*s)
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

func (s *sampler) below(n int) int { return int(s.next() % uint64(n)) }

// integer returns numbers of all lengths and both signs.
func (s *sampler) integer() int64 { return int64(s.next()) >> s.below(64) }

func (s *sampler) text(parts []string, most int) (text string) {
	for range 1 + s.below(most) {
		text += parts[s.below(len(parts))]
	}
	return text
}

func (s *sampler) float() float64 {
	switch s.below(16) {
	case 0:
		return specialFloats[s.below(len(specialFloats))]
	case 1, 2, 3: // prices, and other short decimals
		return float64(s.integer()) / []float64{1, 10, 100, 1e6}[s.below(4)]
	case 4, 5, 6: // ties of rounding
		return float64(s.integer()>>40) / float64(int(1)<<s.below(30))
	}
	return math.Float64frombits(s.next())
}

// argument returns a value for the parameter at a position. Later texts are short, so that the first one often contains them.
func (s *sampler) argument(t reflect.Type, position int) any {
	switch reflect.Zero(t).Interface().(type) {
	case string, []byte:
		return s.text(textParts, []int{8, 2}[min(position, 1)])[s.below(2):]
	case numeral:
		return s.text(numeralParts, 5)
	case expression:
		return s.text(expressionParts, 5)
	case inflected:
		return s.text(wordParts, 4)
	case blob:
		b := make([]byte, s.below(1<<s.below(12)+1))
		for i := range b {
			b[i] = byte(s.next())
		}
		return b
	case float64:
		return s.float()
	case float32:
		return math.Float32frombits(uint32(s.next()))
	case rune:
		return []int{s.below(256), 0xd800 + s.below(0x800), s.below(0x20000), s.below(0x120000) - 1}[s.below(4)]
	case byte:
		return s.next()
	case bool:
		return s.below(2) == 0
	case func(rune) bool:
		return func(r rune) bool { return r%3 == 0 }
	}
	return s.integer()
}

// digestOf calls a function with seeded arguments, and returns a hash of its results.
func digestOf(function any) string {
	f, h := reflect.ValueOf(function), sha256.New()
	var s sampler
	var encoded []byte
	args := make([]reflect.Value, f.Type().NumIn())
	for range min(1+len(args)*sampleCalls, sampleCalls) { // one call suffices without parameters
		for i := range args {
			args[i] = reflect.ValueOf(s.argument(f.Type().In(i), i)).Convert(f.Type().In(i))
		}
		for _, result := range f.Call(args) {
			encoded = appendResult(encoded[:0], result)
			_, _ = h.Write(encoded)
		}
	}
	return hex.EncodeToString(h.Sum(nil)[:8])
}

// appendResult encodes a result without fmt and strconv, which are under test.
func appendResult(dst []byte, v reflect.Value) []byte {
	if !v.IsValid() {
		return append(dst, 0)
	}
	switch result := v.Interface().(type) {
	case error:
		return append(dst, result.Error()...)
	case string:
		return append(binary.AppendUvarint(dst, uint64(len(result))), result...)
	case []byte:
		return append(binary.AppendUvarint(dst, uint64(len(result))), result...)
	case bool:
		if result {
			return append(dst, 1)
		}
		return append(dst, 0)
	}
	switch {
	case v.Kind() == reflect.Interface:
		return appendResult(dst, v.Elem())
	case v.CanInt():
		return binary.AppendVarint(dst, v.Int())
	case v.CanUint():
		return binary.AppendUvarint(dst, v.Uint())
	case v.CanFloat() && math.IsNaN(v.Float()): // its bits differ between CPUs
		return append(dst, "NaN"...)
	case v.CanFloat():
		return binary.AppendUvarint(dst, math.Float64bits(v.Float()))
	case v.Kind() == reflect.Func:
		for element := range v.Seq() {
			dst = appendResult(dst, element)
		}
	default:
		for _, element := range v.Seq2() {
			dst = appendResult(dst, element)
		}
	}
	return append(dst, ';')
}

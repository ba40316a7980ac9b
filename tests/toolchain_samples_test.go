package tests

import (
	"bytes"
	"container/heap"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"hash"
	"hash/crc32"
	"hash/crc64"
	"hash/fnv"
	"math"
	"math/big"
	"math/bits"
	"math/rand/v2"
	"regexp"
	"regexp/syntax"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/blevesearch/snowballstem"
	"github.com/blevesearch/snowballstem/arabic"
	"github.com/blevesearch/snowballstem/danish"
	"github.com/blevesearch/snowballstem/dutch"
	"github.com/blevesearch/snowballstem/english"
	"github.com/blevesearch/snowballstem/finnish"
	"github.com/blevesearch/snowballstem/french"
	"github.com/blevesearch/snowballstem/german"
	"github.com/blevesearch/snowballstem/hungarian"
	"github.com/blevesearch/snowballstem/irish"
	"github.com/blevesearch/snowballstem/italian"
	"github.com/blevesearch/snowballstem/norwegian"
	"github.com/blevesearch/snowballstem/portuguese"
	"github.com/blevesearch/snowballstem/romanian"
	"github.com/blevesearch/snowballstem/russian"
	"github.com/blevesearch/snowballstem/spanish"
	"github.com/blevesearch/snowballstem/swedish"
	"github.com/blevesearch/snowballstem/turkish"
	"github.com/zeebo/xxh3"
	"golang.org/x/text/unicode/rangetable"
)

// sampled has a function for each line of testdata/toolchain.txt. Its key lists the names that it covers, and a type stands for
// its methods. The types of its parameters choose its arguments; see [sampler.argument].
var sampled = map[string]any{
	"bytes.Compare": bytes.Compare, "bytes.Contains": bytes.Contains, "bytes.ContainsAny": bytes.ContainsAny, "bytes.ContainsFunc": bytes.ContainsFunc,
	"bytes.ContainsRune": bytes.ContainsRune, "bytes.Count": bytes.Count, "bytes.Cut": bytes.Cut, "bytes.CutPrefix": bytes.CutPrefix,
	"bytes.CutSuffix": bytes.CutSuffix, "bytes.Equal": bytes.Equal, "bytes.EqualFold": bytes.EqualFold, "bytes.Fields": bytes.Fields,
	"bytes.FieldsSeq": bytes.FieldsSeq, "bytes.HasPrefix": bytes.HasPrefix, "bytes.HasSuffix": bytes.HasSuffix, "bytes.IndexAny": bytes.IndexAny,
	"bytes.IndexByte": bytes.IndexByte, "bytes.IndexFunc": bytes.IndexFunc, "bytes.LastIndex": bytes.LastIndex, "bytes.LastIndexAny": bytes.LastIndexAny,
	"bytes.LastIndexByte": bytes.LastIndexByte, "bytes.ReplaceAll": bytes.ReplaceAll, "bytes.ToLower": bytes.ToLower, "bytes.Trim": bytes.Trim,
	"bytes.TrimLeft": bytes.TrimLeft, "bytes.TrimPrefix": bytes.TrimPrefix, "bytes.TrimRight": bytes.TrimRight, "bytes.TrimSpace": bytes.TrimSpace,
	"bytes.TrimSuffix": bytes.TrimSuffix, "bytes.Index": bytes.Index,

	"strings.Compare": strings.Compare, "strings.Contains": strings.Contains, "strings.ContainsAny": strings.ContainsAny,
	"strings.ContainsFunc": strings.ContainsFunc, "strings.ContainsRune": strings.ContainsRune, "strings.Count": strings.Count, "strings.Cut": strings.Cut,
	"strings.CutPrefix": strings.CutPrefix, "strings.CutSuffix": strings.CutSuffix, "strings.EqualFold": strings.EqualFold, "strings.Fields": strings.Fields,
	"strings.FieldsFuncSeq": strings.FieldsFuncSeq, "strings.FieldsSeq": strings.FieldsSeq, "strings.HasPrefix": strings.HasPrefix,
	"strings.HasSuffix": strings.HasSuffix, "strings.IndexAny": strings.IndexAny, "strings.IndexByte": strings.IndexByte,
	"strings.LastIndexAny": strings.LastIndexAny, "strings.LastIndexByte": strings.LastIndexByte, "strings.Lines": strings.Lines,
	"strings.ReplaceAll": strings.ReplaceAll, "strings.Split": strings.Split, "strings.SplitSeq": strings.SplitSeq, "strings.ToLower": strings.ToLower,
	"strings.ToUpper": strings.ToUpper, "strings.Trim": strings.Trim, "strings.TrimLeft": strings.TrimLeft, "strings.TrimPrefix": strings.TrimPrefix,
	"strings.TrimRight": strings.TrimRight, "strings.TrimSpace": strings.TrimSpace, "strings.TrimSuffix": strings.TrimSuffix,
	"strings.Join strings.Repeat": func(a, b string, n byte) string { return strings.Join([]string{a, strings.Repeat(b, int(n%4))}, a) },
	"strings.Map":                 func(s string) string { return strings.Map(func(r rune) rune { return r&^1 - 1 }, s) },
	"strings.NewReplacer":         func(s, a, b string) string { return strings.NewReplacer(a, "1", b, "2").Replace(s) },

	"unicode.IsControl": unicode.IsControl, "utf16.DecodeRune": utf16.DecodeRune, "utf16.IsSurrogate": utf16.IsSurrogate,
	"utf8.AppendRune": utf8.AppendRune, "utf8.DecodeRune": utf8.DecodeRune, "utf8.DecodeRuneInString": utf8.DecodeRuneInString,
	"utf8.RuneCount": utf8.RuneCount, "utf8.RuneCountInString": utf8.RuneCountInString, "utf8.Valid": utf8.Valid, "utf8.ValidString": utf8.ValidString,
	"unicode.Is rangetable.Assigned": func(r rune) bool { return unicode.Is(unicode15, r) },

	"strconv.AppendBool": strconv.AppendBool, "strconv.FormatBool": strconv.FormatBool, "strconv.Itoa": strconv.Itoa,
	"strconv.Quote": strconv.Quote, "strconv.QuoteToASCII": strconv.QuoteToASCII, "strconv.QuoteRuneToASCII": strconv.QuoteRuneToASCII,
	"strconv.Unquote": func(s string) (string, error) { return strconv.Unquote(`"` + s + `"`) },
	"strconv.AppendInt strconv.AppendUint strconv.FormatInt strconv.FormatUint": func(n int64, b byte) []any {
		base := []int{8, 10, 16, 36}[b%4]
		return results(strconv.AppendInt(nil, n, base), strconv.AppendUint(nil, uint64(n), base), strconv.FormatInt(n, base), strconv.FormatUint(uint64(n), base))
	},
	"strconv.Atoi strconv.ParseInt strconv.ParseUint": func(s numeral, b byte) []any {
		base, size := []int{10, 10, 16, 0}[b%4], []int{64, 32}[b/4%2]
		return results(results(strconv.Atoi(string(s))), results(strconv.ParseInt(string(s), base, size)), results(strconv.ParseUint(string(s), base, size)))
	},
	"strconv.ParseFloat": func(s numeral, x float64, digits byte) []any {
		near := strconv.FormatFloat(x, 'e', int(digits%24), 64)
		return results(results(strconv.ParseFloat(string(s), 64)), results(strconv.ParseFloat(string(s), 32)), results(strconv.ParseFloat(near, 64)))
	},
	"strconv.FormatFloat": func(x float64, y float32, digits byte) (texts []string) {
		for _, verb := range []byte("efg") {
			texts = append(texts, strconv.FormatFloat(x, verb, -1, 64), strconv.FormatFloat(x, verb, int(digits%32), 64), strconv.FormatFloat(float64(y), verb, -1, 32))
		}
		return append(texts, strconv.FormatFloat(x, 'g', 14, 64), strconv.FormatFloat(x, 'g', 17, 64))
	},
	// The gap below a power of two is half of that above it, so printers treat it apart. Go 1.27 has changed the float32 2^-12.
	"strconv.AppendFloat": func() (text []byte) {
		for exponent := -1074; exponent <= 1023; exponent++ {
			x := math.Ldexp(1, exponent)
			for _, near := range []float64{x, math.Nextafter(x, 0), math.Nextafter(x, 2*x), 1.5 * x} {
				text = strconv.AppendFloat(append(text, ' '), near, 'g', -1, 64)
				if exponent >= -149 && exponent < 127 {
					text = strconv.AppendFloat(append(text, ' '), float64(float32(near)), 'g', -1, 32)
				}
			}
		}
		return text
	},

	"fmt.Append fmt.Appendf fmt.Errorf fmt.Fprintf fmt.Sprint fmt.Sprintf fmt.FormatString": func(s string, n int64, x float64, r rune) string {
		return fmt.Sprintf("%s %.3s %-8s %q %+q %.5q %x %v|%d %5d %03d %+d %x %02X %o|%v %g %.17g %f %.2f %e|%c %q|%v %t %v",
			s, s, s, s, s, s, s, []byte(s), n, n, n, n, n, n, n, x, x, x, x, x, x, r, r%unicode.MaxLatin1, []string{s, s}, n > 0, time.Duration(n)) + fmt.Sprint(s, n, n, x)
	},
	"fmt.Sscanf": func(s numeral) []any {
		var a, b int
		n, _ := fmt.Sscanf(string(s), "%d.%d", &a, &b)
		return results(n, a, b)
	},

	"math.Abs": math.Abs, "math.Ceil": math.Ceil, "math.Copysign": math.Copysign, "math.FMA": math.FMA, "math.Floor": math.Floor, "math.Frexp": math.Frexp,
	"math.IsInf": math.IsInf, "math.IsNaN": math.IsNaN, "math.Mod": math.Mod, "math.Nextafter": math.Nextafter, "math.Round": math.Round,
	"math.Signbit": math.Signbit, "math.Sqrt": math.Sqrt, "math.Trunc": math.Trunc,
	"math.Ldexp": func(x float64, n uint32) float64 { return math.Ldexp(x, int(n%4400)-2200) },
	"math.Inf math.NaN": func() []uint64 {
		return []uint64{math.Float64bits(math.Inf(1)), math.Float64bits(math.Inf(-1)), math.Float64bits(math.NaN())}
	},
	"math.Float32bits math.Float32frombits math.Float64bits math.Float64frombits": func(x float64, y float32) []any {
		return results(math.Float64frombits(math.Float64bits(x)), math.Float32frombits(math.Float32bits(y)))
	},
	// Their other results differ between CPUs, so internal/redis/lua/portable computes those.
	"math.Atan2 math.Exp math.Log math.Pow": func(x float64, b byte) []float64 {
		s := specialFloats[int(b)%len(specialFloats)]
		return []float64{math.Exp(s), math.Log(s), math.Log(-math.Abs(x)), math.Pow(x, s), math.Pow(s, x), math.Atan2(x, s), math.Atan2(s, x)}
	},

	"bits.LeadingZeros64": bits.LeadingZeros64, "bits.LeadingZeros8": bits.LeadingZeros8, "bits.Len": bits.Len, "bits.Len32": bits.Len32, "bits.Len64": bits.Len64,
	"bits.Mul64": bits.Mul64, "bits.OnesCount64": bits.OnesCount64, "bits.OnesCount8": bits.OnesCount8, "bits.ReverseBytes32": bits.ReverseBytes32,
	"bits.RotateLeft32": bits.RotateLeft32, "bits.RotateLeft64": bits.RotateLeft64, "bits.TrailingZeros16": bits.TrailingZeros16, "bits.TrailingZeros64": bits.TrailingZeros64,
	"bits.Div64": func(high, low, y uint64) (uint64, uint64) { return bits.Div64(high%(y|1), low, y|1) },

	"big.Float big.Int big.NewFloat big.NewInt": func(a, b int64, shift byte) []any {
		n, _ := new(big.Int).SetString(strconv.FormatInt(a, 10)+strconv.FormatUint(uint64(b), 10), 10)
		x, power := new(big.Float).SetInt(n), new(big.Float).SetInt(new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(shift%60)), nil))
		long := func() *big.Float { return new(big.Float).SetPrec(64) } // the long double of Redis
		quotient := long().Quo(x, power)
		sum := long().Add(quotient, long().SetMantExp(long().SetInt64(b), -int(shift)))
		ms, accuracy := long().Mul(sum, big.NewFloat(1000)).Int64()
		return results(quotient.Append(nil, 'f', 17), sum.Append(nil, 'f', 17), sum.MantExp(nil), sum.MinPrec(), sum.Cmp(quotient), ms, int(accuracy))
	},

	"rand.New rand.NewPCG rand.PCG rand.Rand": func(a, b uint64, n int) []any {
		r := rand.New(rand.NewPCG(a, b))
		return results(r.Uint64(), r.Int64(), r.IntN(max(n, 1)), r.IntN(1000), r.IntN(1024), r.Float64(), r.Uint64())
	},

	"binary.AppendUvarint": binary.AppendUvarint, "binary.AppendVarint": binary.AppendVarint, "binary.Uvarint": binary.Uvarint, "binary.Varint": binary.Varint,
	"binary.BigEndian binary.LittleEndian": func(n uint64) []any {
		b := binary.LittleEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, n), n)
		return results(b, binary.LittleEndian.Uint32(b), binary.BigEndian.Uint16(b))
	},
	"hex.EncodeToString": hex.EncodeToString,
	"hex.AppendDecode hex.Decode hex.DecodeString": func(s numeral) []any {
		return results(results(hex.AppendDecode(nil, []byte(s))), results(hex.Decode(make([]byte, len(s)), []byte(s))), results(hex.DecodeString(string(s))))
	},
	"subtle.ConstantTimeCompare": subtle.ConstantTimeCompare,
	"subtle.XORBytes":            func(a, b blob) []any { return results(subtle.XORBytes(a, a, b), a) },
	"sha1.New sha1.Sum":          func(b blob) []any { return results(sumOf(sha1.New(), b), sha1.Sum(b)) },
	"sha256.New sha256.Sum256":   func(b blob) []any { return results(sumOf(sha256.New(), b), sha256.Sum256(b)) },
	"fnv.New64a":                 func(b blob) []byte { return sumOf(fnv.New64a(), b) },
	"crc32.Checksum crc32.ChecksumIEEE crc32.IEEETable crc32.MakeTable crc32.Update": func(b blob, seed uint32) []any {
		return results(crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)), crc32.ChecksumIEEE(b), crc32.Update(seed, crc32.IEEETable, b))
	},
	"crc64.MakeTable": func() [256]uint64 { return *crc64.MakeTable(0x95ac9329ac4bc9b5) },
	"xxh3.Hash xxh3.HashSeed xxh3.HashString xxh3.New": func(b blob, seed uint64) []any {
		stream := xxh3.New()
		return results(xxh3.Hash(b), xxh3.HashSeed(b, seed), xxh3.HashString(string(b)), sumOf(stream, b), stream.Sum128().Bytes())
	},

	// The order of equal elements, and the number of comparisons, are up to the algorithm.
	"slices.Sort slices.SortFunc slices.SortStableFunc slices.Sorted slices.SortedFunc slices.SortedStableFunc": func(b blob) []any {
		b, calls := b[:len(b)%200], 0
		compare := func(x, y byte) int { calls++; return int(x>>4) - int(y>>4) }
		return results(slices.SortedFunc(slices.Values(b), compare), slices.SortedStableFunc(slices.Values(b), compare), slices.Sorted(slices.Values(b)), calls)
	},
	"sort.Slice sort.SliceStable sort.Search": func(b blob) []any {
		b = b[:len(b)%200]
		stable := slices.Clone(b)
		sort.Slice(b, func(i, j int) bool { return b[i]>>4 < b[j]>>4 })
		sort.SliceStable(stable, func(i, j int) bool { return stable[i]>>4 < stable[j]>>4 })
		return results(b, stable, sort.Search(len(b), func(i int) bool { return b[i] > 100 }))
	},
	"heap.Fix heap.Init heap.Pop": func(b blob) (popped []any) {
		h := coarseHeap(b[:len(b)%50])
		for heap.Init(&h); len(h) > 0; popped = append(popped, heap.Pop(&h)) {
			h[0] *= 3
			heap.Fix(&h, 0)
		}
		return popped
	},

	"regexp.Compile regexp.MustCompile regexp.Regexp syntax.Parse": func(p expression, a, b, c string) []bool {
		if _, err := syntax.Parse(string(p), syntax.Perl); err != nil {
			return nil
		}
		r := regexp.MustCompile("()" + string(p))
		return []bool{r.MatchString(a), r.MatchString(b), r.MatchReader(strings.NewReader(c))}
	},

	"time.ParseDuration time.Duration": func(a, b numeral, n int64) []any {
		return results(results(time.ParseDuration(string(a)+"h"+string(b)+"ms")), results(time.ParseDuration(time.Duration(n).String())), time.Duration(n).String())
	},
	"time.Date time.ParseInLocation time.Time time.Unix": func(n uint64, first, second, damage byte) []any {
		t := time.Unix(int64(n*0x9e3779b97f4a7c15%253402300800), 0).UTC()
		layout := timeLayouts[int(first)%len(timeLayouts)] + []string{"", " "}[damage%2] + timeLayouts[int(second)%len(timeLayouts)]
		text := t.AppendFormat(nil, layout)
		if damage < 128 {
			text[int(damage)%len(text)] = "0139 .,Z"[n%8]
		}
		parsed, err := time.ParseInLocation(layout, string(text), time.UTC)
		return results(text, parsed.Unix(), err == nil, t.YearDay(), int(t.Weekday()), t.Truncate(time.Hour).Unix(), time.Date(t.Year(), t.Month(), 1, 0, 0, 0, 0, time.UTC).Unix())
	},

	"snowballstem.NewEnv snowballstem.Env arabic.Stem danish.Stem dutch.Stem english.Stem finnish.Stem french.Stem german.Stem hungarian.Stem irish.Stem " +
		"italian.Stem norwegian.Stem portuguese.Stem romanian.Stem russian.Stem spanish.Stem swedish.Stem turkish.Stem": func(w inflected) (stems []string) {
		for _, stem := range stemmers {
			env := snowballstem.NewEnv(string(w))
			stem(env)
			stems = append(stems, env.Current())
		}
		return stems
	},
}

var (
	unicode15   = rangetable.Assigned("15.0.0")
	timeLayouts = strings.Fields("2006 06 01 02 _2 002 15 03 04 05 PM Mon Monday Jan January 2006-01-02 15:04:05 01/02/06 15:04 -0700")
	stemmers    = []func(*snowballstem.Env) bool{
		arabic.Stem, danish.Stem, dutch.Stem, english.Stem, finnish.Stem, french.Stem, german.Stem, hungarian.Stem, irish.Stem,
		italian.Stem, norwegian.Stem, portuguese.Stem, romanian.Stem, russian.Stem, spanish.Stem, swedish.Stem, turkish.Stem,
	}
)

func results(all ...any) []any { return all }

func sumOf(h hash.Hash, b []byte) []byte {
	_, _ = h.Write(b)
	return h.Sum(nil)
}

// coarseHeap has many equal elements that can be told apart.
type coarseHeap []byte

func (h *coarseHeap) Len() int           { return len(*h) }
func (h *coarseHeap) Less(i, j int) bool { return (*h)[i]>>5 < (*h)[j]>>5 }
func (h *coarseHeap) Swap(i, j int)      { (*h)[i], (*h)[j] = (*h)[j], (*h)[i] }
func (h *coarseHeap) Push(any)           { panic("unused") }

func (h *coarseHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}

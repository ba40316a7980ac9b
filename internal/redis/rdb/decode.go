package rdb

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"

	"diskv/internal/data/seq"
	"diskv/internal/release"
)

// Budget bounds a decoding. A result of false stops it.
type Budget interface {
	// Spend comes before each piece of work.
	Spend(work int) bool
	// Pass reports the progress of a long piece.
	Pass(work int) bool
	// Hold comes before an allocation of bytes that may be far larger than a part.
	Hold(bytes int) bool
	// Grow is [slices.Grow] for held bytes, without the time to clear them.
	Grow(dst []byte, n int) []byte
}

// unseal checks the footer of a payload, and returns a reader of the bytes before it.
func (d *decoding) unseal(payload []byte) reader {
	end := len(payload) - footerSize
	if end >= 0 {
		d.version = int(binary.LittleEndian.Uint16(payload[end:]))
	}
	if !d.spend(ChecksumWork(len(payload))) || end < 0 || d.level < release.LaterEncodings && d.version > VersionRedis74 {
		d.fail(ErrFooter)
		return reader{decoding: d}
	}
	stated := binary.LittleEndian.Uint64(payload[end+2:])
	omitted := stated == 0 && d.level >= release.Redis88Payloads
	sum := uint64(0)
	for step := range slices.Chunk(payload[:end+2], stepBytes) {
		if !d.pass(len(step)) {
			break
		}
		if !omitted {
			sum = checksum(sum, step)
		}
	}
	if stated != sum && !omitted {
		d.fail(ErrFooter)
	}
	return reader{decoding: d, rest: payload[:end]}
}

func (d *decoding) decode(payload []byte) (Value, error) {
	r := d.unseal(payload)
	v := r.value(r.encoding(r.byte()))
	if r.foreign != "" {
		r.fail(r.foreign)
	}
	r.require(len(v.Strings) > 0 || v.Kind == KindStream || v.Kind == KindModule || d.split)
	switch v.Kind {
	case KindSet, KindZSet:
		r.distinct(v.Strings, 1)
	case KindHash:
		r.distinct(v.Strings, 2)
	}
	r.require(!slices.ContainsFunc(v.Scores, math.IsNaN))
	if !r.require(len(r.rest) == 0) {
		return Value{}, r.err
	}
	return v, nil
}

// kinds has the kind of each encoding.
var kinds = [256]Kind{
	KindList: KindList, listZiplists: KindList, listListpacks: KindList,
	KindSet: KindSet, setIntset: KindSet, setListpack: KindSet,
	KindHash: KindHash, hashZiplist: KindHash, hashListpack: KindHash,
	KindZSet: KindZSet, zsetZiplist: KindZSet, zsetListpack: KindZSet,
	KindStream: KindStream, streamRedis5: KindStream, streamRedis72: KindStream,

	listZiplist: KindList, zsetText: KindZSet, streamRedis86: KindStream, streamRedis88: KindStream,
	hashZipmap: KindHash, hashDatedRC: KindHash, hashListpackDatedRC: KindHash, hashDated: KindHash, hashListpackDated: KindHash,
	hashNamesListpack: KindHash, hashTemplateListpack: KindHash, hashNamesStrings: KindHash, hashTemplateStrings: KindHash,
}

func (d *decoding) fromValkey() bool { return d.version >= VersionValkey9 }

// encoding returns the encoding of a value that begins with a byte. The metadata of modules
// may precede it. A type that nobody knows fails the decoding, because its end is unknown.
func (r *reader) encoding(first uint64) Kind {
	if r.level < release.LaterEncodings {
		return r.encodingAtFirst(first)
	}
	if first == opNoEvict && !r.fromValkey() && r.level >= release.Redis812Payloads {
		r.lose(lostProtection)
		first = r.byte()
	}
	if first == opKeyMeta && !r.fromValkey() {
		r.skipKeyMeta()
		first = r.byte()
	}
	if first == 8 || first > r.lastEncoding() {
		r.fail(fmt.Errorf("%w: format %d has no type %d that this release knows", ErrFormat, r.version, first))
	}
	return Kind(first)
}

// lastEncoding returns the highest encoding that the feature level knows of the writer.
func (d *decoding) lastEncoding() uint64 {
	switch recent := d.level >= release.Redis88Payloads; {
	case d.fromValkey() && recent:
		return pathHashValkey
	case d.fromValkey():
		return hashDatedValkey
	case d.level >= release.Redis812Payloads:
		return rateLimiter
	case recent:
		return hashTemplateStrings
	}
	return arrayValue
}

func (r *reader) value(encoding Kind) Value {
	if r.err != nil {
		return Value{}
	}
	if encoding == pathHashValkey && r.fromValkey() {
		r.skipPathHash()
		return Value{}
	}
	r.kind = kinds[encoding]
	switch encoding {
	case KindString:
		return Value{Kind: KindString, Strings: [][]byte{r.string()}}
	case KindList, KindSet, KindHash, KindZSet, zsetText:
		return r.plain(encoding)
	case listZiplist:
		return Value{Kind: KindList, Strings: r.ziplist(nil)}
	case hashZipmap:
		return Value{Kind: KindHash, Strings: r.zipmap()}
	case hashDatedRC, hashDated:
		return r.datedHash(encoding)
	case hashListpackDatedRC, hashListpackDated:
		return r.datedListpack(encoding)
	case hashNamesListpack, hashTemplateListpack, hashNamesStrings, hashTemplateStrings:
		return Value{Kind: KindHash, Strings: r.templateHash(encoding)}
	case listZiplists, listListpacks:
		return Value{Kind: KindList, Strings: r.quicklist(encoding)}
	case setIntset:
		return Value{Kind: KindSet, Strings: r.intset()}
	case setListpack:
		return Value{Kind: KindSet, Strings: r.listpack(nil)}
	case hashZiplist:
		return Value{Kind: KindHash, Strings: r.ziplist(nil)}
	case hashListpack:
		return Value{Kind: KindHash, Strings: r.listpack(nil)}
	case zsetZiplist:
		return r.scored(r.ziplist(nil))
	case zsetListpack:
		return r.scored(r.listpack(nil))
	case streamRedis5, KindStream, streamRedis72, streamRedis86, streamRedis88:
		return Value{Kind: KindStream, Stream: r.stream(encoding)}
	case arrayValue:
		r.skipArray()
	case roaringBitmap:
		r.skipBitmap()
	case setListpackDated, setDated:
		r.skipDatedSet(encoding)
	case rateLimiter:
		r.foreign = "rate limiters (GCRA) of Redis 8.12"
		r.number()
	default:
		return r.module(encoding)
	}
	return Value{}
}

// distinct requires complete tuples of a width, whose first strings differ.
func (d *decoding) distinct(strings [][]byte, width int) {
	const fewStrings, shortString = 16, 256 // are faster to compare than to hash
	n, repeated := len(strings)/width, false
	if !d.require(len(strings)%width == 0) || !d.spend(workDistinct*n) {
		return
	}
	if n <= fewStrings && !slices.ContainsFunc(strings, func(s []byte) bool { return len(s) > shortString }) {
		var seen seq.Sieve
		for i := 0; i < len(strings) && d.spend(len(strings[i])); i += width {
			suspect := seen.Add(strings[i])
			for k := 0; k < i && suspect; k += width {
				repeated = repeated || bytes.Equal(strings[k], strings[i])
			}
		}
		d.require(!repeated)
		return
	}
	seen := make(map[string]struct{}, n)
	for i := 0; i < len(strings) && d.spend(len(strings[i])); i += width {
		seen[string(strings[i])] = struct{}{}
	}
	d.require(len(seen) == n)
}

// push is append, but doubles even a long slice, which copies it less often.
func push[T any](s []T, element T) []T {
	if len(s) == cap(s) {
		s = append(make([]T, 0, 2*len(s)+1), s...)
	}
	return append(s, element)
}

func (r *reader) plain(encoding Kind) Value {
	v := Value{Kind: r.kind}
	n := r.number()
	if n > 0 { // the count is untrusted
		v.Strings = r.newStrings(2 * int(min(n, 16)))
	}
	for range r.repeat(n, r.elementWork) {
		v.Strings = r.gather(v.Strings, r.string())
		if encoding == KindHash && r.spend(r.elementWork) {
			v.Strings = r.gather(v.Strings, r.string())
		} else if encoding == KindZSet {
			v.Scores = push(v.Scores, math.Float64frombits(r.little(8)))
		} else if encoding == zsetText {
			v.Scores = push(v.Scores, r.textScore())
		}
		if r.partIsFull(len(v.Strings)) {
			r.handOver(v)
			v.Strings, v.Scores = v.Strings[:0], v.Scores[:0]
		}
	}
	return v
}

// quicklist reads a list in several nodes.
func (r *reader) quicklist(encoding Kind) (elements [][]byte) {
	const single, packed = 1, 2
	for range r.repeat(r.number(), workRecord) {
		if encoding == listZiplists {
			elements = r.ziplist(elements)
		} else if node := r.number(); node == single {
			elements = r.add(elements, r.string())
		} else if r.require(node == packed) {
			elements = r.listpack(elements)
		}
	}
	return elements
}

// scored makes a sorted set of members and decimal scores in turn.
func (d *decoding) scored(pairs [][]byte) Value {
	v := Value{Kind: KindZSet, Strings: pairs[:0]}
	for ; len(pairs) > 0 && d.require(len(pairs) > 1 && len(pairs[1]) <= maxDigits); pairs = pairs[2:] {
		score := d.score(pairs[1])
		v.Strings, v.Scores = append(v.Strings, pairs[0]), push(v.Scores, score)
	}
	return v
}

// maxDigits is the length of the longest score in a packed encoding.
const maxDigits = 128

func (d *decoding) score(text []byte) float64 {
	score, err := strconv.ParseFloat(string(text), 64)
	d.require(err == nil)
	_, exponent := math.Frexp(score)
	if score == 0 && len(text) > len("-0") {
		exponent = -1074 // it may have underflowed
	}
	d.spend(d.scoreWork(len(text), max(exponent, -exponent)))
	return score
}

// textScore reads a length and a decimal number. The three highest lengths stand alone.
func (r *reader) textScore() float64 {
	const notANumber, infinity, negativeInfinity = 253, 254, 255
	switch length := r.byte(); length {
	case notANumber:
		return math.NaN()
	case infinity:
		return math.Inf(1)
	case negativeInfinity:
		return math.Inf(-1)
	default:
		return r.score(r.take(length))
	}
}

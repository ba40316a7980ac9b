package rdb

import (
	"encoding/binary"
	"math"
	"slices"
	"strconv"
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

// Decode returns the value of a payload, which it may alias.
func Decode(payload []byte, budget Budget) (Value, error) {
	return (&decoding{budget: budget, elementWork: workElement}).decode(payload)
}

func (d *decoding) decode(payload []byte) (Value, error) {
	if !d.spend(ChecksumWork(len(payload))) {
		return Value{}, d.err
	}
	end := len(payload) - footerSize
	if end < 0 || binary.LittleEndian.Uint16(payload[end:]) > newestVersion {
		return Value{}, ErrFooter
	}
	sum := uint64(0)
	for step := range slices.Chunk(payload[:end+2], stepBytes) {
		if !d.pass(len(step)) {
			return Value{}, d.err
		}
		sum = checksum(sum, step)
	}
	if binary.LittleEndian.Uint64(payload[end+2:]) != sum {
		return Value{}, ErrFooter
	}
	r := reader{d, payload[:end]}
	v := r.value()
	r.require(len(v.Strings) > 0 || v.Kind == KindStream || d.split)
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
}

func (r *reader) value() Value {
	encoding := Kind(r.byte())
	r.kind = kinds[encoding]
	switch encoding {
	case KindString:
		return Value{Kind: KindString, Strings: [][]byte{r.string()}}
	case KindList, KindSet, KindHash, KindZSet:
		return r.plain(encoding)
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
	case streamRedis5, KindStream, streamRedis72:
		return Value{Kind: KindStream, Stream: r.stream(encoding)}
	}
	r.require(false)
	return Value{}
}

// distinct requires complete tuples of a width, whose first strings differ.
func (d *decoding) distinct(strings [][]byte, width int) {
	n := len(strings) / width
	if !d.require(len(strings)%width == 0) || !d.spend(workDistinct*n) {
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

func (r *reader) plain(kind Kind) Value {
	v := Value{Kind: kind}
	for range r.repeat(r.number(), r.elementWork) {
		v.Strings = r.gather(v.Strings, r.string())
		if kind == KindHash && r.spend(r.elementWork) {
			v.Strings = r.gather(v.Strings, r.string())
		} else if kind == KindZSet {
			v.Scores = push(v.Scores, math.Float64frombits(r.little(8)))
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
	const maxDigits = 128
	v := Value{Kind: KindZSet, Strings: pairs[:0]}
	for ; len(pairs) > 0 && d.require(len(pairs) > 1 && len(pairs[1]) <= maxDigits); pairs = pairs[2:] {
		score, err := strconv.ParseFloat(string(pairs[1]), 64)
		d.require(err == nil)
		_, exponent := math.Frexp(score)
		if score == 0 && len(pairs[1]) > len("-0") {
			exponent = -1074 // it may have underflowed
		}
		d.spend(d.scoreWork(len(pairs[1]), max(exponent, -exponent)))
		v.Strings, v.Scores = append(v.Strings, pairs[0]), push(v.Scores, score)
	}
	return v
}

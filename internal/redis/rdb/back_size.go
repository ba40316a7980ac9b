package rdb

import (
	"bytes"

	"diskv/internal/data/seq"
	"diskv/internal/data/stream"
	"diskv/internal/release"
)

// An element of a listpack ends with its size, as a varint for reading backwards. Three sizes are disputed, those that
// fill their last byte:
//
//	16,383 up to Redis 8.6 and Valkey 9.0   00 ff ff   the long form
//	16,383 in later releases                   7f ff   the short form
//
// A server may load the other form, and then aborts when a client reads the element. No bytes suit both, and the version of the
// format does not tell them apart. So diskv reads both, and writes the one of its reader. For an unknown reader it writes
// the short form under [VersionRedis88], which all servers with the long form refuse. It writes listpacks only for streams.

const firstDisputed = 1<<14 - 1

func isDisputed(size int) bool { return size == firstDisputed || size == 1<<21-1 || size == 1<<28-1 }

func appendBackSize(dst []byte, size int, short bool) []byte {
	shift := 0
	for size>>shift > 127 {
		shift += 7
	}
	if isDisputed(size) && !short {
		shift += 7
	}
	dst = append(dst, byte(size>>shift))
	for shift -= 7; shift >= 0; shift -= 7 {
		dst = append(dst, byte(size>>shift)|0x80)
	}
	return dst
}

// backSize reads the end of an element with a size.
func (r *reader) backSize(size int) {
	if size < 0x80 {
		r.require(r.byte() == uint64(size))
		return
	}
	short := r.level >= release.Redis88Payloads && len(r.rest) > 0 && r.rest[0] != 0
	want := appendBackSize(make([]byte, 0, 5), size, short)
	r.require(bytes.Equal(r.take(uint64(len(want))), want))
}

// HasShortBackSizes reports whether servers of the dialect need the short form.
func (d Dialect) HasShortBackSizes() bool { return d == Redis88 || d == Valkey91 }

// HasDisputedSize reports whether a field or a value among the rows of a stream needs one of the two forms. It reports its
// effort to pace, and gives up if that returns false.
func HasDisputedSize(rows *seq.Seq, pace func(effort int) bool) bool {
	const head = 1 + 4 // tagString32 and the length
	length, _, _ := rows.Search(stream.HeadKey)
	for _, row := range rows.Forward(0, length) {
		if !pace(workInPart) {
			return false
		}
		if head+len(row.Value) < firstDisputed {
			continue
		}
		for text := range stream.ReadEntry(row).Fields.All() {
			if isDisputed(head + len(text)) {
				return true
			}
		}
	}
	return false
}

// For selects the form of disputed sizes by the dialect of the reader. Without a call it is the long one.
func (w *Writer) For(reader Dialect) { w.reader = reader }

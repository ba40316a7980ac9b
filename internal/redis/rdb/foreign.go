package rdb

import (
	"fmt"
	"slices"
)

// This file skips the data that diskv cannot hold, and names it.

const lostProtection = "its protection from eviction (BLESS) is left out"

// lose records a skipped detail of the present value.
func (d *decoding) lose(detail string) {
	if !slices.Contains(d.lost, detail) {
		d.lost = append(d.lost, detail)
	}
}

func (r *reader) skipModuleValue(name string, encoding Kind) {
	r.foreign = ForeignError("module type " + name)
	if encoding == moduleOpaque {
		r.fail(fmt.Errorf("%w, and only the module can find the end of this value; save the data again with Redis 4.0 or later", r.foreign))
	}
	r.skipModuleData()
}

func (r *reader) skipModuleData() (hasStrings bool) {
	r.moduleItems(func(item ModuleItem) {
		if item.Tag == ModuleText {
			hasStrings = true
			r.skipString()
		}
	})
	return hasStrings
}

// skipString keeps nothing of a string in memory.
func (r *reader) skipString() {
	var length uint64
	switch first := r.byte(); {
	case first == stringLZF:
		length = r.number()
		r.number()
	case first >= stringInt8:
		r.stringAfter(first)
	default:
		length = r.numberAfter(first)
	}
	for ; length > 0 && r.err == nil; length -= min(length, partBytes) {
		r.take(min(length, partBytes))
	}
}

// skipKeyMeta reads a count, and for each class four characters, a byte of flags, and its data.
func (r *reader) skipKeyMeta() {
	const maxClasses = 64 // Redis has 7
	count := r.number()
	r.require(count <= maxClasses)
	for range r.repeat(count, workRecord) {
		r.lose("the metadata " + moduleName(r.little(4)>>8, 4) + " of a module is left out")
		r.skipModuleData()
	}
}

// skipArray reads a count, an optional cursor, and for each element an index, a tag and a value.
func (r *reader) skipArray() {
	const text, integer, double, shortText = 0, 1, 2, 3
	r.foreign = "arrays of Redis 8.8"
	count := r.number()
	if hasCursor := r.number(); r.require(hasCursor <= 1) && hasCursor == 1 {
		r.number()
	}
	for range r.repeat(count, workElement) {
		r.number()
		switch r.number() {
		case text, shortText:
			r.skipString()
		case integer, double:
			r.take(8)
		default:
			r.require(false)
		}
	}
}

// skipBitmap reads a length, and the bitmap as one string.
func (r *reader) skipBitmap() {
	r.foreign = "roaring bitmaps of Redis 8.12"
	r.number()
	r.skipString()
}

// skipDatedSet reads the smallest date, and then a listpack, or a count and for each member a date and a string.
func (r *reader) skipDatedSet(encoding Kind) {
	r.foreign = "sets of Redis 8.12 whose members expire"
	r.take(8)
	if encoding == setListpackDated {
		r.skipString()
		return
	}
	for range r.repeat(r.number(), workElement) {
		r.number()
		r.skipString()
	}
}

// skipPathHash reads a count, and for each entry a path, a count, and that many pairs.
func (r *reader) skipPathHash() {
	r.foreign = "path hashes of Valkey 9.2"
	for range r.repeat(r.number(), workRecord) {
		r.skipString()
		for range r.repeat(r.number(), workElement) {
			r.skipString()
			r.skipString()
		}
	}
}

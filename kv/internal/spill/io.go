package spill

import (
	"slices"

	"diskv/internal/state/cold"
	"diskv/kv/internal/keyspace"
)

// output writes values into one file after the other.
type output struct {
	disk   cold.Disk
	limit  int64
	number uint32 // of the present file

	writer  cold.Writer // nil before its first value
	bytes   int64
	scratch []byte
}

// encode returns the value of an item, which is valid until the next call.
func (o *output) encode(it keyspace.Item) []byte {
	if !it.IsLarge() {
		return it.Flat()
	}
	o.scratch = it.AppendValue(o.scratch[:0])
	return o.scratch
}

func (o *output) full() bool { return o.bytes >= o.limit }

// append adds a value. After an error the file is gone.
func (o *output) append(value []byte) (cold.Ref, error) {
	if o.writer == nil {
		w, err := o.disk.Create()
		if err != nil {
			return cold.Ref{}, err
		}
		o.writer = w
	}
	offset, err := o.writer.Append(value)
	if err != nil {
		o.abort()
		return cold.Ref{}, err
	}
	o.bytes += int64(len(value))
	return cold.Ref{File: o.number, Offset: uint32(offset), Length: uint32(len(value)), Sum: cold.Sum(value)}, nil
}

// finish makes the file durable. The result is nil if it has no value.
func (o *output) finish() (*added, error) {
	if o.writer == nil {
		return nil, nil
	}
	file, err := o.writer.Finish()
	a := &added{o.number, file, o.bytes}
	o.writer = nil
	o.bytes = 0
	o.number++
	if err != nil {
		return nil, err
	}
	return a, nil
}

func (o *output) abort() {
	if o.writer != nil {
		o.writer.Abort()
		o.writer = nil
	}
}

// windowBytes is the most that a window reads at once, besides its last value.
const windowBytes = 512 << 10

// window reads the neighbouring values of a file together.
type window struct {
	file, offset uint32
	bytes        []byte
	failed       bool
}

// get returns the unchecked bytes of a place, or nil after an error. following has the next moves, in the order of their places.
func (w *window) get(table keyspace.Files, ref cold.Ref, following []move) []byte {
	end := ref.Offset + ref.Length
	if ref.File != w.file || ref.Offset < w.offset || end > w.offset+uint32(len(w.bytes)) {
		for _, m := range following {
			next := m.ref()
			if next.File != ref.File || next.Offset > ref.Offset+windowBytes {
				break
			}
			end = max(end, next.Offset+next.Length)
		}
		n := int(end - ref.Offset)
		*w = window{file: ref.File, offset: ref.Offset, bytes: slices.Grow(w.bytes[:0], n)[:n]}
		_, err := table[ref.File].ReadAt(w.bytes, int64(ref.Offset))
		w.failed = err != nil
	}
	if w.failed {
		return nil
	}
	return w.bytes[ref.Offset-w.offset:][:ref.Length]
}

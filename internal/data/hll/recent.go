package hll

import (
	"bytes"
	"hash/crc32"
)

// Recent has the counts of the last few sketches. Redis keeps a count inside its sketch, but a read changes no value here.
// It compares whole sketches, so it never returns a count that is out of date. A nil Recent remembers nothing.
type Recent [16]estimate

func (r *Recent) place(name []byte) *estimate { return &r[crc32.ChecksumIEEE(name)%uint32(len(r))] }

// Get returns the count that Put has recorded for an equal sketch.
func (r *Recent) Get(name []byte, s Sketch) (count int64, ok bool) {
	if r == nil {
		return 0, false
	}
	known := r.place(name)
	return known.count, bytes.Equal(known.of, s)
}

// Put records a count, perhaps in the place of another one.
func (r *Recent) Put(name []byte, s Sketch, count int64) {
	if r != nil {
		known := r.place(name)
		known.of = append(known.of[:0], s...)
		known.count = count
	}
}

package stream

import (
	"hash/crc32"

	"diskv/internal/data/seq"
)

// Each addition to a capped stream measures the oldest entries, to learn whether they fill a node of Redis. The last addition has
// measured the same entries, except one. So [Recent] keeps that measurement, and the next one continues it.

// Measurement has the sums over the oldest entries of a stream.
type Measurement struct {
	Rows      int   // the number of these entries
	RowBytes  int   // their total [seq.Entry.Size]
	Steps     int   // the work that a command pays for them, also if it has not passed them itself
	NodeBytes int64 // their size in a node
}

// Method has everything but the entries on which a measurement depends.
type Method struct {
	UpperBound           bool  // NodeBytes is only a bound
	MaxBytes, MaxEntries int64 // of a node
	Lost                 int64 // the entries that an exact trim has removed from the first node
}

// Recent has the last measurements of a few streams. It compares all their rows with a copy, so it never returns
// one that is out of date. A nil Recent remembers nothing.
type Recent [64]measured

// maxRecentBytes limits each copy, and so a [Recent] to about 1 MiB.
const maxRecentBytes = 16 << 10

type measured struct {
	Measurement
	method Method
	rows   []byte
}

func (r *Recent) place(name []byte, by Method) *measured {
	i := crc32.ChecksumIEEE(name)
	if by.UpperBound {
		i++
	}
	return &r[i%uint32(len(r))]
}

// Get returns a measurement of up to n of the oldest rows. It may be that of no row.
func (r *Recent) Get(name []byte, by Method, rows *seq.Seq, n int) Measurement {
	if r == nil {
		return Measurement{}
	}
	known := r.place(name, by)
	if known.method != by || known.Rows > n || !rows.HasPrefix(known.rows) {
		return Measurement{}
	}
	return known.Measurement
}

// Put records a measurement, perhaps in the place of another one.
func (r *Recent) Put(name []byte, by Method, rows *seq.Seq, m Measurement) {
	if r == nil || m.RowBytes > maxRecentBytes {
		return
	}
	known := r.place(name, by)
	known.Measurement = m
	known.method = by
	known.rows = rows.AppendPrefix(known.rows[:0], m.RowBytes)
}

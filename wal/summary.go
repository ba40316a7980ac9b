package wal

import (
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"slices"

	"diskv/internal/wire"
)

// A log may keep far more records than a start replays, such as those that another member lacks. Only the frames of a segment
// tell its tags, so Open would have to read them all. A summary has these facts about the closed segments, which never change.
// It is only a cache: Open ignores one that does not fit the files. Little-endian:
//
//	magic[8], version u8, log id u64, count u32, count * segment, CRC32C of all that
//	segment: number, prior, last, data, first tag, lowest tag, highest tag, entries, size, ending, each u64
const (
	summaryMagic   = "dkvwalsm" // on disk
	summaryVersion = 1          // on disk
	summaryFields  = 10         // on disk: of a segment
)

// Summary describes the closed segments, for [Options.Summary] of a later Open.
func (l *Log) Summary() []byte {
	segments, _ := l.view()
	return encodeSummary(l.id, segments[:len(segments)-1])
}

func encodeSummary(logID uint64, segments []segment) []byte {
	le := binary.LittleEndian
	b := le.AppendUint64(append([]byte(summaryMagic), summaryVersion), logID)
	b = le.AppendUint32(b, uint32(len(segments)))
	for _, s := range segments {
		for _, field := range [summaryFields]uint64{s.number, s.prior, s.last, s.data, s.firstTag, s.minTag, s.maxTag, s.entries, uint64(s.size), uint64(s.ending)} {
			b = le.AppendUint64(b, field)
		}
	}
	return le.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// decodeSummary returns no segment for anything but a whole summary of this version.
func decodeSummary(b []byte) (logID uint64, segments []segment) {
	end := len(b) - 4
	if end < 0 || binary.LittleEndian.Uint32(b[end:]) != crc32.Checksum(b[:end], castagnoli) {
		return 0, nil
	}
	r := wire.NewReader(b[:end])
	magic, version := r.Fixed(len(summaryMagic)), r.Uint8()
	logID = r.Uint64()
	count := int64(r.Uint32())
	if r.Err() != nil || string(magic) != summaryMagic || version != summaryVersion || int64(r.Len()) != count*summaryFields*8 {
		return 0, nil
	}
	for range count {
		segments = append(segments, segment{
			number: r.Uint64(), prior: r.Uint64(), last: r.Uint64(), data: r.Uint64(), firstTag: r.Uint64(),
			minTag: r.Uint64(), maxTag: r.Uint64(), entries: r.Uint64(), size: r.Int64(), ending: r.Int64(),
		})
	}
	return logID, segments
}

// runUncovered is run without the first segments, if the options show that the caller needs none of their records.
func (w *walk) runUncovered(o Options) error {
	skipped := w.skippable(o)
	if len(skipped) == 0 {
		return w.run()
	}
	for _, s := range skipped {
		if o.OnSkip != nil {
			o.OnSkip(s.firstTag, s.size)
		}
	}
	first := w.manifest.first
	w.manifest.first += uint64(len(skipped))
	err := w.run()
	w.manifest.first = first
	w.segments = slices.Concat(skipped, w.segments)
	w.report.FirstSegment = first
	w.report.FirstIndex = skipped[0].prior + 1
	for _, s := range skipped {
		w.report.Bytes += s.size
	}
	return err
}

// skippable returns the first segments that have only tags below [Options.Covered], by a summary that fits the files.
func (w *walk) skippable(o Options) []segment {
	logID, known := decodeSummary(o.Summary)
	at, found := slices.BinarySearchFunc(known, w.manifest.first, func(s segment, n uint64) int { return cmp.Compare(s.number, n) })
	if !found || logID != w.manifest.logID || o.Covered == 0 {
		return nil
	}
	known = known[at:]
	n := 0
	for n < len(known) && known[n].maxTag < o.Covered && known[n].number == w.manifest.first+uint64(n) && w.hasFileOf(known[n]) {
		n++
	}
	if n == 0 || !w.continues(known[n-1]) {
		return nil
	}
	return known[:n]
}

// hasFileOf reports whether the file of a segment is long enough.
func (w *walk) hasFileOf(s segment) bool {
	info, err := w.fsys.Stat(segmentPath(w.dir, s.number))
	return err == nil && info.Mode().IsRegular() && info.Size() >= s.size
}

// continues reports whether the next segment begins after the last record of s.
func (w *walk) continues(s segment) bool {
	next := s.number + 1
	data, err := readSegment(w.fsys, w.dir, next)
	if err != nil || next > w.manifest.newest {
		return false
	}
	f, _, what, _ := saltOf(w.manifest.logID, next).decode(data, 0)
	return what == faultNone && f.typ == TypeHeader && f.index == s.last
}

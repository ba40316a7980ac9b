package archive

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"diskv/internal/release"
	"diskv/internal/wire"
	"diskv/paxos"
	"diskv/replica"
	"diskv/snapshot"
)

// A segment has the framing, compression and checksums of a snapshot file. Its header has
// the cluster, the group and the last slot.
//
//	state of the header   version u8 | members u8
//	each record           date i64 | digest u64 | entry
const segmentVersion = 1

// Entry is a chosen entry and the position of the state after it.
type Entry struct {
	paxos.Entry
	After replica.Position
}

// segment is the content of a segment.
type segment struct {
	members int
	entries []Entry // consecutive; at least one
}

func (s segment) object() Object {
	first, last := s.entries[0].After, s.entries[len(s.entries)-1].After
	return Object{First: pointOf(first), Last: pointOf(last), digest: last.Digest}
}

func (s segment) write(to io.Writer, id ID) error {
	h := snapshot.Header{
		Cluster: uint64(id.Cluster), Group: uint64(id.Group), Slot: uint64(s.object().Last.Slot),
		State: []byte{segmentVersion, byte(s.members)},
	}
	return snapshot.Write(to, h, func(add func([]byte) error) error {
		var record []byte
		for _, e := range s.entries {
			record = appendEntry(record[:0], e)
			if err := add(record); err != nil {
				return err
			}
		}
		return nil
	})
}

func appendEntry(dst []byte, e Entry) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, uint64(e.After.Date))
	dst = binary.LittleEndian.AppendUint64(dst, e.After.Digest)
	return append(paxos.AppendEntryHead(dst, e.Entry), e.Value...)
}

// decodeEntry is the inverse of appendEntry. The value aliases the record.
func decodeEntry(record []byte) (e Entry, err error) {
	r := wire.NewReader(record)
	e.After = replica.Position{Date: r.Int64(), Digest: r.Uint64()}
	if r.Err() != nil {
		return e, r.Err()
	}
	e.Entry, err = paxos.DecodeEntry(r.Fixed(r.Len()))
	e.After.Slot = e.Slot
	return e, err
}

// readSegment reads a whole segment, and compares it with its name.
func readSegment(r *snapshot.Reader, o Object) (s segment, err error) {
	state, file := r.Header().State, r.Info().Path
	if len(state) > 0 && state[0] != segmentVersion {
		return s, fmt.Errorf("%s: %w", file, release.Unreadable("segment of version", state[0], segmentVersion))
	}
	if len(state) != 2 || state[1] == 0 || state[1] > paxos.MaxReplicas {
		return s, &Damage{File: file, Reason: "the header is not that of a segment"}
	}
	s.members = int(state[1])
	var size int64
	for slot := o.First.Slot; ; slot++ {
		record, err := r.Next()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return s, asDamage(err)
		}
		e, err := decodeEntry(bytes.Clone(record))
		if errors.Is(err, release.ErrOther) {
			return s, fmt.Errorf("%s: %w", file, err)
		} else if err != nil || e.Slot != slot || size >= maxSegmentBytes {
			return s, &Damage{File: file, Reason: fmt.Sprintf("the entry of slot %d is invalid", slot)}
		}
		s.entries, size = append(s.entries, e), size+e.cost()
	}
	if len(s.entries) == 0 || s.object().name() != o.plainName() {
		return s, &Damage{File: file, Reason: misnamed}
	}
	return s, nil
}

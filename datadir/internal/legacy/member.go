package legacy

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"path/filepath"

	"diskv/internal/release"
	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/replica"
	"diskv/wal"
)

// ErrDamaged marks errors about files that the release before 0.1 would refuse too.
var ErrDamaged = errors.New("damaged")

func damaged(path string, err error) error { return fmt.Errorf("%s is %w: %w", path, ErrDamaged, err) }

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// The old IDENTITY differs from that of 0.1 at these offsets. On disk.
const (
	offsetLease   = 12 // 0.1 has the service here
	offsetService = 13 // 0.1 has the flag made here
	offsetRelease = 72 // 8 zeros; 0.1 has its level here
	offsetSum     = 80
	identityBytes = 84
)

// DecodeIdentity decodes an intact IDENTITY of the release before 0.1. It returns false for
// any other content.
func DecodeIdentity(b []byte) (replica.Identity, bool) {
	if len(b) != identityBytes || b[offsetLease] > 1 || binary.LittleEndian.Uint64(b[offsetRelease:]) != 0 ||
		binary.LittleEndian.Uint32(b[offsetSum:]) != crc32.Checksum(b[:offsetSum], castagnoli) {
		return replica.Identity{}, false
	}
	b = bytes.Clone(b[:offsetSum])
	b[offsetLease], b[offsetService] = b[offsetService], 0
	id, err := replica.DecodeIdentity(binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli)))
	return id, err == nil
}

// Member is the content of one data directory, without its state machine.
type Member struct {
	Path     string
	Identity replica.Identity
	// Snapshot is the slot of the newest snapshot, or 0. The member knows that the slots up
	// to Commit are chosen, and has accepted entries up to Last.
	Snapshot, Commit, Last paxos.Slot
	// Log describes the log and its end.
	Log wal.Report

	fs        vfs.FS
	vector    paxos.Vector  // the newest known incarnation of every member
	promised  paxos.Ballot  // the highest ballot in the directory
	undecided []paxos.Entry // the slots after Commit
}

// Read reads the log of a directory. A torn or suspect end is no error, and appears in
// [Member.Log].
func Read(fsys vfs.FS, dir string, id replica.Identity) (*Member, error) {
	m := &Member{Path: dir, Identity: id, fs: fsys}
	rd, err := m.newestSnapshot()
	if err != nil {
		return nil, err
	}
	if rd != nil {
		defer rd.close()
		m.Snapshot = rd.slot
		m.learn(rd.state)
	}
	return m, m.scan(func(paxos.Entry) error { return nil })
}

// learn adopts the promise and the incarnations of a hard state.
func (m *Member) learn(h paxos.HardState) {
	m.promise(h.Promised)
	for i, known := range h.Vector {
		if known.Nonce != 0 && known.Epoch >= m.vector[i].Epoch {
			m.vector[i] = known
		}
	}
}

func (m *Member) promise(b paxos.Ballot) {
	if m.promised.Less(b) {
		m.promised = b
	}
}

// scan reads the log, and calls chosen for each slot after the snapshot up to the commit
// index.
func (m *Member) scan(chosen func(paxos.Entry) error) (err error) {
	m.Commit = m.Snapshot
	m.Last = m.Snapshot
	m.undecided = nil
	dir := filepath.Join(m.Path, "wal")
	m.Log, err = wal.Scan(m.fs, dir, func(_ uint64, rec wal.Record, _ int64) error {
		commit, err := m.take(rec)
		for err == nil && m.Commit < commit {
			err = chosen(m.undecided[0])
			m.undecided[0] = paxos.Entry{} // releases the buffer of its segment
			m.Commit, m.undecided = m.Commit+1, m.undecided[1:]
		}
		if err != nil {
			return damaged(dir, fmt.Errorf("record %d: %w", rec.Index, err))
		}
		return nil
	})
	if errors.Is(err, wal.ErrNoLog) || errors.As(err, new(*wal.CorruptionError)) && !errors.Is(err, release.ErrOther) {
		return damaged(dir, err)
	}
	return err
}

// take adds a record of the log, and returns its commit index.
func (m *Member) take(rec wal.Record) (commit paxos.Slot, err error) {
	switch rec.Type {
	case wal.TypeMark:
	case wal.TypeState, wal.TypeHeader:
		h, err := paxos.DecodeHardState(rec.Payload)
		if err != nil {
			return 0, err
		}
		m.learn(h)
		commit = h.Commit
	case wal.TypeData:
		e, err := replica.ReadEntry(replica.Record{Slot: paxos.Slot(rec.Tag), Payload: rec.Payload})
		if err != nil {
			return 0, err
		}
		m.promise(e.Ballot)
		commit = e.Commit
		switch {
		case e.Slot <= m.Commit: // a chosen value never changes
		case e.Slot <= m.Last:
			m.undecided[e.Slot-m.Commit-1] = e.Entry
		case e.Slot == m.Last+1:
			m.Last, m.undecided = e.Slot, append(m.undecided, e.Entry)
		default:
			return 0, fmt.Errorf("slot %d follows slot %d, so a snapshot is missing", e.Slot, m.Last)
		}
	}
	if commit > m.Last {
		return 0, fmt.Errorf("commit index %d is above the last slot %d, so a snapshot is missing", commit, m.Last)
	}
	return commit, nil
}

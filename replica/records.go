package replica

import (
	"encoding/binary"
	"fmt"

	"diskv/paxos"
)

// AcceptedEntry is an accepted entry from a record of kind RecordEntry.
type AcceptedEntry struct {
	paxos.Entry
	// Commit is the commit index in the record. It is valid for the log that
	// ends with this record.
	Commit paxos.Slot
}

// entryRecord returns the record of an accepted entry:
//
//	commit u64 | entry
func entryRecord(e paxos.Entry, commit paxos.Slot) Record {
	head := binary.LittleEndian.AppendUint64(make([]byte, 0, 8+paxos.EntryHeadBytes), uint64(commit))
	return Record{Kind: RecordEntry, Slot: e.Slot, Head: paxos.AppendEntryHead(head, e), Payload: e.Value}
}

// ReadEntry decodes a record of kind RecordEntry. The value aliases the
// payload.
func ReadEntry(rec Record) (AcceptedEntry, error) {
	if len(rec.Payload) < 8 {
		return AcceptedEntry{}, fmt.Errorf("log entry of slot %d: %d bytes are too few", rec.Slot, len(rec.Payload))
	}
	e, err := paxos.DecodeEntry(rec.Payload[8:])
	if err != nil {
		return AcceptedEntry{}, err
	}
	if e.Slot != rec.Slot {
		return AcceptedEntry{}, fmt.Errorf("log entry of slot %d is filed under slot %d", e.Slot, rec.Slot)
	}
	return AcceptedEntry{Entry: e, Commit: paxos.Slot(binary.LittleEndian.Uint64(rec.Payload))}, nil
}

// ChosenEntries returns the chosen entries in records of the log, from slot
// from on. They are consecutive and have at most limit bytes of values, but
// there is at least one. If a slot was accepted under several ballots, its last
// record counts.
//
// All slots must be known as chosen. The records must include every record of
// these slots in the log.
func ChosenEntries(records []Record, from paxos.Slot, limit int) ([]paxos.Entry, error) {
	newest := make(map[paxos.Slot]paxos.Entry, len(records))
	for _, rec := range records {
		if rec.Kind != RecordEntry || rec.Slot < from {
			continue
		}
		e, err := ReadEntry(rec)
		if err != nil {
			return nil, err
		}
		newest[rec.Slot] = e.Entry
	}
	var out []paxos.Entry
	for size := 0; ; from++ {
		e, ok := newest[from]
		size += len(e.Value)
		if !ok || len(out) > 0 && size > limit {
			return out, nil
		}
		out = append(out, e)
	}
}

// recordCost returns the approximate size of a record in the log.
func recordCost(rec Record) int64 {
	return int64(len(rec.Head)+len(rec.Payload)) + rec.Unread + frameBytes
}

// frameBytes is the approximate size that the log adds to a record.
const frameBytes = 48

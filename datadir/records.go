package datadir

import (
	"fmt"

	"diskv/paxos"
	"diskv/replica"
	"diskv/wal"
)

// FromLog converts a record of the log to one of the replica.
func FromLog(rec wal.Record) (replica.Record, error) {
	out := replica.Record{Slot: paxos.Slot(rec.Tag), Payload: rec.Payload}
	switch rec.Type {
	case wal.TypeState:
		out.Kind = replica.RecordState
	case wal.TypeData:
		out.Kind = replica.RecordEntry
	default:
		return out, fmt.Errorf("log record %d has the unknown type %v", rec.Index, rec.Type)
	}
	return out, nil
}

// ToLog converts a record of the replica to one of the log.
func ToLog(rec replica.Record) wal.Record {
	out := wal.Record{Type: wal.TypeState, Tag: uint64(rec.Slot), Head: rec.Head, Payload: rec.Payload}
	if rec.Kind == replica.RecordEntry {
		out.Type = wal.TypeData
	}
	return out
}

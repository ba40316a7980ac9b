package node

import (
	"diskv/datadir"
	"diskv/paxos"
	"diskv/replica"
	"diskv/wal"
)

// catchUpSlots is the maximum number of slots that a leader reads for one message to a
// lagging member. It reads fewer slots if their entries are large.
const (
	catchUpSlots = 64
	// catchUpBytes bounds the memory of a read of several slots. Large entries may follow the small ones of the probe.
	catchUpBytes = 1 << 20
	// catchUpProbe is the number of slots in the first read, which shows the size of
	// the entries. Reading far more than a message holds costs the leader more than
	// sending the message.
	catchUpProbe = 2
)

// readChosen reads consecutive chosen entries from task.From on.
func readChosen(log *wal.Log, task paxos.LogRead) ([]paxos.Entry, error) {
	var out []paxos.Entry
	size, slots := 0, catchUpProbe
	for {
		entries, err := readSlots(log, task.From+paxos.Slot(len(out)), slots, task.Limit-size)
		if err != nil {
			return nil, err
		}
		if len(out) > 0 && len(entries) > 0 && size+len(entries[0].Value) > task.Limit {
			return out, nil // the first entry is always included
		}
		out = append(out, entries...)
		for _, e := range entries {
			size += len(e.Value)
		}
		if len(entries) < slots {
			return out, nil
		}
		slots = min((task.Limit-size)/max(size/len(out), 1), catchUpSlots-len(out))
		if slots < 1 {
			return out, nil
		}
	}
}

// readSlots reads the chosen entries of up to most slots. It stops at limit bytes, but
// returns at least one entry if there is one. The log may hold a slot under several
// ballots, and only the last counts. So if a read stops early, readSlots reads a single
// slot again.
func readSlots(log *wal.Log, from paxos.Slot, most, limit int) ([]paxos.Entry, error) {
	recs, whole, err := log.ReadWhole(uint64(from), uint64(from)+uint64(most)-1, max(catchUpBytes, 2*limit))
	if err == nil && !whole {
		recs, err = log.Read(uint64(from), uint64(from), wal.MaxBatch)
	}
	if err != nil {
		return nil, err
	}
	out := make([]replica.Record, len(recs))
	for i, rec := range recs {
		out[i], err = datadir.FromLog(rec)
		if err != nil {
			return nil, err
		}
	}
	return replica.ChosenEntries(out, from, limit)
}

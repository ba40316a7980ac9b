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
	catchUpBytes = 16 << 20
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
	for _, slots := range []int{most, 1} {
		room := 2 * catchUpBytes
		if slots == 1 {
			room = wal.MaxBatch
		}
		recs, err := log.Read(uint64(from), uint64(from)+uint64(slots)-1, room)
		if err != nil {
			return nil, err
		}
		size := 0
		out := make([]replica.Record, len(recs))
		for i, rec := range recs {
			size += len(rec.Payload)
			out[i], err = datadir.FromLog(rec)
			if err != nil {
				return nil, err
			}
		}
		if size <= catchUpBytes || slots == 1 {
			return replica.ChosenEntries(out, from, limit)
		}
	}
	return nil, nil
}

package replica

import (
	"hash/crc32"

	"diskv/paxos"
)

// A member with a lease knows every slot that a client can have seen; see [paxos.Core.ReadLease]. So it may answer a
// read from its applied state, unless one of the slots between them touches the read. In any doubt the read
// asks, as it would without a lease.

// Leasing is a state machine whose queries a member may answer under a lease.
type Leasing interface {
	Querying // because a lease gives only a bound of the time
	// LocalReads reports whether the group wants that.
	LocalReads() bool
	// Footprint calls visit for the keys that a command may change, or that a query may read. It returns false
	// if there may be others. It may be called during a pause.
	Footprint(command []byte, visit func(key []byte)) (named bool)
}

// ReadPath is the way in which a member has made sure that a read is linearizable.
type ReadPath uint8

// The paths. All but the first ask another member, for the named reason.
const (
	ReadLocal         ReadPath = iota
	ReadLeasesOff              // the group wants no leases
	ReadNoLease                // the member has none at present
	ReadKeyInDoubt             // a write of its keys is under way, or they may belong to a blocked client
	ReadUnnamedKeys            // a write is under way, and it or the read does not name all its keys
	ReadTimeInDoubt            // a key is about to expire, or the read may show the time, as any long one may
	ReadBehindAnother          // an earlier read of its connection asks

	readPaths
)

func (p ReadPath) String() string {
	return [readPaths]string{"local", "off", "no_lease", "pending_write", "unnamed_keys", "time", "order"}[p]
}

// ReadCounts has the number of reads on each [ReadPath], among those with [Allowance.Local].
type ReadCounts [readPaths]uint64

// leasedReads is the stage of reads that needs no other member.
type leasedReads struct {
	counts  ReadCounts
	settled paxos.Slot // at a leader; see [paxos.Lending]
	pending footprints
}

// settle returns the slot up to which no element waits for a blocked client. A client that blocks later is
// concurrent with the slots so far. d may be nil.
func (l *leasedReads) settle(d Dispatcher, applied, last paxos.Slot) paxos.Slot {
	some, due := false, false
	if d != nil {
		some, due = d.Waiting()
	}
	if !some {
		l.settled = last
	} else if !due {
		l.settled = max(l.settled, applied)
	}
	return l.settled
}

// footprints remembers the last slot that touches each key, among the slots that reads have had to doubt. It
// looks at a slot only when a read needs it, so a member without reads pays nothing. Keys with one hash share
// their slot, which only costs a question.
type footprints struct {
	byHash  []paxos.Slot
	unnamed paxos.Slot // the last one that may touch any key
	through paxos.Slot // the last one recorded
	offset  int64      // of wall time, in that one
	latest  int64      // the highest log time among them

	reader  batchReader
	record  func(key []byte) // records through for a key
	compare func(key []byte) // raises touched
	touched paxos.Slot
}

const (
	keyHashes = 1 << 15
	// footprintBytes bounds the entries that one read looks at, which takes a few ms.
	footprintBytes = 2 << 20
)

func (f *footprints) slotOf(key []byte) *paxos.Slot {
	return &f.byHash[crc32.Checksum(key, castagnoli)%keyHashes]
}

// heldLog is the part of the log in memory; see [paxos.Core.Entry].
type heldLog interface {
	Entry(s paxos.Slot) (paxos.Entry, bool)
}

// path returns ReadLocal if none of the slots that a lease leaves in doubt touches a query. offset is that of
// the applied state.
func (f *footprints) path(l paxos.ReadLease, log heldLog, m Leasing, offset int64, query []byte) ReadPath {
	if l.Certain >= l.Last {
		return ReadLocal
	}
	if f.byHash == nil {
		f.byHash = make([]paxos.Slot, keyHashes)
		f.record = func(key []byte) { s := f.slotOf(key); *s = max(*s, f.through) }
		f.compare = func(key []byte) { f.touched = max(f.touched, *f.slotOf(key)) }
	}
	if f.through <= l.Certain {
		f.through, f.offset = l.Certain, offset
	}
	for room := footprintBytes; f.through < l.Last; {
		if room <= 0 {
			return ReadUnnamedKeys
		}
		f.through++
		e, ok := log.Entry(f.through)
		room -= len(e.Value)
		if ok {
			ok = f.add(e, m)
		}
		if !ok {
			f.unnamed = max(f.unnamed, f.through)
		}
	}
	f.touched = 0
	switch {
	case f.unnamed > l.Certain || !m.Footprint(query, f.compare):
		return ReadUnnamedKeys
	case f.touched > l.Certain:
		return ReadKeyInDoubt
	}
	return ReadLocal
}

// add records the keys of the entry in slot through. It reports whether the entry names them all.
func (f *footprints) add(e paxos.Entry, m Leasing) (named bool) {
	if e.Kind != paxos.KindBatch {
		return false
	}
	b, err := f.reader.read(e.Value)
	named = err == nil && b.WallOffset == f.offset // another offset changes the date of every deadline
	for i := 0; named && i < len(b.Commands); i++ {
		named = m.Footprint(b.Commands[i], f.record)
	}
	f.latest = max(f.latest, b.Time)
	f.reader.release()
	f.offset = b.WallOffset
	return named
}

// forget follows a change of the ballot, after which the slots may have other entries.
func (f *footprints) forget() { f.through = 0 }

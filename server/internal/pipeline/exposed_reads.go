package pipeline

import (
	"slices"

	"diskv/internal/redis/settle"
	"diskv/server/internal/command"
)

// A rider can fail when the write behind it is already in the log: it may lack memory, its value may be damaged, or a snapshot
// may cover its slot. If that write deletes the rider's key, the value is gone. So a write exposes the earlier reads of its batch
// from whose keys it may remove data, and these go through the log instead (kv/logged_reads.go). If one cannot, the write begins the next batch.
// After any other write, such as SADD or the EXPIRE of a session, the client can still read what it has missed.
//
// Where [batch.ordered] holds, a write exposes all reads. A member forwards a read that has missed its shard, and the other members
// must know that, or they would let the later writes overtake it.

// riderKeys finds the reads in a batch of writes by their keys. It may keep a read that is already logged. A read is its place in the batch.
type riderKeys struct {
	all     []int16
	unnamed []int16 // may see any key
	named   []riderKey
	latest  map[settle.Sum]int32 // for each key, 1 + the index of its last entry in named

	// Of the present write.
	sums    []settle.Sum
	exposed []int16
}

// riderKey is one key of a read.
type riderKey struct {
	read    int16
	earlier int32 // 1 + the index of the previous entry for the same key; 0: none
}

// bytes returns the memory of the keys.
func (r *riderKeys) bytes() int {
	const keyBytes = 24 // with its entry in the map
	return keyBytes*cap(r.named) + 4*cap(r.sums) + 2*(cap(r.all)+cap(r.unnamed)+cap(r.exposed))
}

// reset forgets all reads.
func (r *riderKeys) reset() {
	r.all = r.all[:0]
	r.unnamed = r.unnamed[:0]
	r.named = r.named[:0]
	clear(r.latest)
}

// add adds a read.
func (r *riderKeys) add(read *command.Request, place int) {
	if r.latest == nil {
		r.latest = make(map[settle.Sum]int32)
	}
	r.all = append(r.all, int16(place))
	named := read.Footprint(func(key []byte) {
		sum := settle.SumOf(key)
		r.named = append(r.named, riderKey{int16(place), r.latest[sum]})
		r.latest[sum] = int32(len(r.named))
	})
	if !named {
		r.unnamed = append(r.unnamed, int16(place))
	}
}

// sharingKeys returns the reads that may see a key of a write. isAny means that the write may change any key.
func (r *riderKeys) sharingKeys(write *command.Request) (reads []int16, isAny bool) {
	r.sums = r.sums[:0]
	named := write.Footprint(func(key []byte) { r.sums = append(r.sums, settle.SumOf(key)) })
	if !named {
		return r.all, true
	}
	slices.Sort(r.sums)
	r.sums = slices.Compact(r.sums)
	r.exposed = append(r.exposed[:0], r.unnamed...)
	for _, sum := range r.sums {
		for next := r.latest[sum]; next != 0; next = r.named[next-1].earlier {
			r.exposed = append(r.exposed, r.named[next-1].read)
		}
	}
	return r.exposed, false
}

// forgetShared forgets that the result of the last sharingKeys has the keys of its write.
func (r *riderKeys) forgetShared() {
	r.unnamed = r.unnamed[:0]
	for _, sum := range r.sums {
		delete(r.latest, sum)
	}
}

// logExposed logs the reads that a further write exposes. It returns false, and logs none, if one must stay out of the log.
func (b *batch) logExposed(write *command.Request) bool {
	r := &b.riderKeys
	if len(r.all) == 0 || !b.ordered && !write.MayRemoveData() {
		return true
	}
	exposed, isAny := r.all, true
	if !b.ordered {
		exposed, isAny = r.sharingKeys(write)
	}
	for _, place := range exposed {
		if read := &b.reqs[place]; !read.isLogged() && !read.MayBeLogged() {
			return false
		}
	}
	for _, place := range exposed {
		b.reqs[place].exposed = true
	}
	if isAny {
		r.reset()
	} else {
		r.forgetShared()
	}
	return true
}

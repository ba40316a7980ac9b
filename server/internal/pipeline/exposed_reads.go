package pipeline

import (
	"slices"

	"diskv/internal/redis/settle"
	"diskv/server/internal/command"
)

// A rider can fail when the write behind it is already in the log: it may lack memory, its value may be damaged, or a snapshot
// may cover its slot. If that write deletes the rider's key, the value is gone. So a write exposes the earlier reads of its batch
// whose keys it may change, and these go through the log instead (kv/logged_reads.go). If one cannot, the write begins the next batch.
//
// Where [batch.ordered] holds, a write exposes all reads. A member forwards a read that has missed its shard, and the other members
// must know that, or they would let the later writes overtake it.

// riderKeys has the keys of those reads in a batch of writes that no write has exposed yet.
type riderKeys struct {
	keys  []riderKey
	sums  []settle.Sum // of the present request
	isAny bool         // that request may touch any key
}

// riderKey is one key of a read.
type riderKey struct {
	sum   settle.Sum
	place int16 // of the read in its batch
	isAny bool  // it stands for all keys
}

// The numbers of keys beyond which a request, or a further read of a batch, counts as one on all keys. They bound the comparisons.
const maxRequestKeys, maxRiderKeys = 128, 2048

// bytes returns the memory of the keys.
func (r *riderKeys) bytes() int { return 8*cap(r.keys) + 4*cap(r.sums) }

// look notes the keys of the present request.
func (r *riderKeys) look(req *command.Request) {
	r.sums = r.sums[:0]
	named := req.Footprint(func(key []byte) {
		if len(r.sums) <= maxRequestKeys {
			r.sums = append(r.sums, settle.SumOf(key))
		}
	})
	r.isAny = !named || len(r.sums) > maxRequestKeys
}

// add adds the keys of a read at a place in the batch.
func (r *riderKeys) add(read *command.Request, place int) {
	r.look(read)
	if r.isAny || len(r.keys)+len(r.sums) > maxRiderKeys {
		r.keys = append(r.keys, riderKey{place: int16(place), isAny: true})
		return
	}
	for _, sum := range r.sums {
		r.keys = append(r.keys, riderKey{sum: sum, place: int16(place)})
	}
}

// isExposed reports whether the present request may touch a key.
func (r *riderKeys) isExposed(k riderKey) bool {
	return r.isAny || k.isAny || slices.Contains(r.sums, k.sum)
}

// logExposed logs the reads that a further write exposes. It returns false, and logs none, if one must stay out of the log.
func (b *batch) logExposed(write *command.Request) bool {
	r := &b.riderKeys
	if len(r.keys) == 0 {
		return true
	}
	r.look(write)
	r.isAny = r.isAny || b.ordered
	first := slices.IndexFunc(r.keys, r.isExposed)
	if first < 0 {
		return true
	}
	for _, k := range r.keys[first:] {
		if r.isExposed(k) && !b.reqs[k.place].MayBeLogged() {
			return false
		}
	}
	for _, k := range r.keys[first:] {
		if read := &b.reqs[k.place]; r.isExposed(k) && !read.isLogged() {
			b.logRead(read)
		}
	}
	r.keys = slices.DeleteFunc(r.keys, func(k riderKey) bool { return b.reqs[k.place].isLogged() })
	return true
}

// logRead gives a read its entry for the log. It keeps its encoding as a query, because it may be the first or last of a later part.
func (b *batch) logRead(read *request) {
	cmd := &read.Command
	cmd.Follows = b.ordered
	cmd.Counted = true
	cmd.Client = b.reqs[0].Command.Client // so it shares the frame of the writes
	read.entry = b.encode(cmd, cmd.Size())
	b.bytes += len(read.entry)
}

package deletions

import "bytes"

// Effect is what a write has done to the keys.
type Effect struct {
	Keys     int64 // deleted minus created, without Flushed
	Bytes    int64 // of the deleted keys, minus those of the renamed ones
	Freed    int64 // bytes, minus those that the write has added
	Elements int64 // of the deleted keys that are large
	Flushed  int64 // keys
	Taken    int64 // elements that have left a queue
	Named    int64 // those of them that the client has removed by their names
	Trimmed  bool  // elements of a list have been discarded, and not popped
	// Removal means that the keys have gone without DEL, UNLINK or EXPIRE, as with GETDEL.
	Removal bool

	dbs       databases
	families  []familyLoss
	names     []byte // holds those of families
	trim      trim   // the largest one
	largeKeys uint64 // a hash of the names of the large keys that have gone; 0: none
	// leastName is the least hash of the names of all keys that have gone. Writes with mostly the same keys are likely to share it.
	leastName uint64

	queue queueChanges
}

// Reset empties the effect, and keeps its memory.
func (e *Effect) Reset() { *e = Effect{families: e.families[:0], names: e.names[:0]} }

// CountDB records that the write has changed a key of a database in any way.
func (e *Effect) CountDB(db int) { e.dbs = e.dbs.union(databases{some: true, only: db}) }

// databases tells whether some keys are all in one database. Its zero value has no keys.
type databases struct {
	some, many bool
	only       int // 0 if there are many
}

func (d databases) isOne() bool { return d.some && !d.many }

func (d databases) union(other databases) databases {
	switch {
	case !d.some:
		return other
	case !other.some || d == other:
		return d
	}
	return databases{some: true, many: true}
}

// CountKey adds a loss of 1 for a key that has gone, or of -1 for a new one, to the family of that key.
func (e *Effect) CountKey(key []byte, loss int32) {
	f, i := familyOf(key), 0
	for i < len(e.families) && e.families[i].family != f {
		i++
	}
	if i == len(e.families) {
		e.families = append(e.families, familyLoss{family: f})
	}
	l := &e.families[i]
	l.keys += loss
	if loss > 0 && l.nameTo == 0 {
		name, whole := nameOf(key)
		l.nameFrom = uint16(len(e.names))
		e.names = append(e.names, name...)
		l.nameTo = uint16(len(e.names))
		l.wholeName = whole
	}
}

// worst returns the family that has lost the most keys.
func (e *Effect) worst() (worst familyLoss) {
	for _, l := range e.families {
		if l.keys > worst.keys {
			worst = l
		}
	}
	return worst
}

// CountTrim records that a collection of some bytes has lost a range of its elements.
func (e *Effect) CountTrim(key []byte, before, lost int64) {
	if lost > e.trim.lost {
		e.trim = trim{key: hash(hashSeed, key), before: before, lost: lost}
	}
}

// CountLargeKey records that a large key has gone.
func (e *Effect) CountLargeKey(db int, key []byte) { e.largeKeys += hash(hashSeed+uint64(db), key) }

// CountGoneKey records that a key has gone.
func (e *Effect) CountGoneKey(db int, key []byte) {
	if name := hash(hashSeed+uint64(db), key); e.leastName == 0 || name < e.leastName {
		e.leastName = name
	}
}

// deleted returns the number of the keys that a write has deleted. New keys of other families make up for none, except after
// a rename.
func (e *Effect) deleted() (keys int64) {
	if e.Removal {
		return e.Keys
	}
	for _, l := range e.families {
		keys += int64(max(l.keys, 0))
	}
	return max(keys, e.Keys)
}

// clearsQueue reports whether a write that has deleted keys has also discarded many jobs, as drain and clean of BullMQ do.
func (e *Effect) clearsQueue() bool { return e.Trimmed && e.Taken >= fewKeys || e.Named >= fewKeys }

// deletesLargeKeys reports whether a write has deleted much of the data, whatever the number of its keys. A worker that
// takes the last element does not count. A client that clears a queue may also take its name from a set, as Sidekiq does.
func (e *Effect) deletesLargeKeys(after Size) bool {
	return e.deletesBytes(largeBytes(after.Bytes + e.Bytes))
}

// deletesBytes reports whether a write that is no worker's has deleted keys with at least some bytes.
func (e *Effect) deletesBytes(least int64) bool {
	byWorker := e.Taken > 0 && e.Elements < fewKeys*e.Taken
	return e.Keys > 0 && !byWorker && e.Bytes >= least
}

// family stands for the keys whose names differ only in their ids. Families may share a number, and then make up for each other.
type family uint8

const (
	families = 128
	// allKeys follows the numbers of the families, and stands for their sum.
	allKeys family = families
	// familyBytes is the part of a name that decides its family.
	familyBytes = 128
	// shortestStem keeps the letters at the start of a hexadecimal id out of a family.
	shortestStem = 3
)

// familyLoss is the number of deleted minus created keys of a family.
type familyLoss struct {
	family family
	// Effect.names has the name of one deleted key there; see [nameOf].
	wholeName        bool
	nameFrom, nameTo uint16
	keys             int32
}

// ledger has such a number for each family. Only differences count, so it may overflow.
type ledger [families + 1]int32

func familyOf(key []byte) family {
	sum := familyHash(key)
	return family((sum ^ sum>>32) % families)
}

// familyHash hashes the words of a name that are no ids. An id is a word with a digit, or else the last word. So app:order:7 and
// app:order:x belong together, and so do order7 and order8, but not user:7:cart and user:7:session.
func familyHash(key []byte) uint64 {
	rest, sum, hasID := key[:min(len(key), familyBytes)], hashSeed, false
	for more := true; more; {
		var word []byte
		word, rest, more = bytes.Cut(rest, []byte{':'})
		stem := span(word, false)
		numbered := stem < len(word)
		hasID = hasID || numbered
		if numbered && stem >= shortestStem && stem+span(word[stem:], true) == len(word) || !numbered && (more || hasID) {
			sum = hash(sum, word[:stem])
		}
	}
	return sum
}

// span returns the number of the digits, or of the other bytes, at the start of a word.
func span(word []byte, digits bool) (n int) {
	for n < len(word) && (word[n]-'0' <= 9) == digits {
		n++
	}
	return n
}

// The constants of FNV-1a, which is the same at all members.
const hashSeed, hashPrime uint64 = 14695981039346656037, 1099511628211

func hash(sum uint64, text []byte) uint64 {
	for _, b := range text {
		sum = (sum ^ uint64(b)) * hashPrime
	}
	return sum
}

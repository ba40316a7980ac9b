// Package lowdisk bounds the waste on a low disk: the space in the log that writes take without helping to drain a queue.
//
// A worker's writes must get into the log. Those of a stubborn producer may look the same beforehand, and would use up the disk.
// So each member charges waste to its [Source], and all sources draw on one [Allowance]. A source is refused once it has wasted more
// than is left. The first one thus gets half of the allowance, and no source can take the part of a modest one.
//
// Three needs of workers are no waste until they exceed a reserve, which no other source can touch: see [Effect.reserve].
// Writes that change keys and free nothing may be those of a worker too, so they have [Debts] instead.
package lowdisk

import "math"

const (
	// Size is the least number of bytes of an allowance. A source can always waste floor bytes.
	Size, floor = 8 << 20, 64 << 10
	// wasteShare is the divisor of the free space for a larger allowance.
	wasteShare = 3
	// firstCallsFloor replaces the floor for the source that the first calls of all scripts share.
	firstCallsFloor = Size / 4
	// untriedBytes is the most that an [Untried] source gets. No worker needs those commands.
	untriedBytes = 256 << 10
	// workerShare is the divisor of the free space for a reserve of workers.
	workerShare = 6
	// exemptShare is the divisor of the space for deletions for the writes that are [Exempt].
	exemptShare = 8
	// plentyBytes is the free space that the results of workers must leave to cost nothing.
	plentyBytes = 64 << 20
	// framingBytes is about what the log adds to a command.
	framingBytes = 128
	// maxSources bounds the table. Each call of a further script counts as its first.
	maxSources = 4096
)

// Effect is the way in which a write wastes space.
type Effect uint8

// The effects.
const (
	None      Effect = iota
	Idle             // it changes nothing
	Postpones        // it only puts off deadlines
	Untried          // no dry run can tell what it changes
	Refused          // the state refuses its script after a permitted write
	Grows            // its script adds much, and takes no job
	Large            // the arguments of its script exceed what it frees
	Pending          // its script is large, and its effect is not known yet

	Results    // its script takes a job, and adds much. All workers share this source, so one that cannot finish a job takes no other.
	Renews     // its script renews a lock
	Overwrites // it is a plain renewal, or a write of a cache that looks the same
	Exempt     // it passes a nearly full disk without deleting a key
)

// Space has the bytes that the log may still take: for any write, and for the deletion of keys.
type Space struct{ ForWrites, ForDeletions int64 }

// isReserved reports whether all writes with the effect are one source, which has a reserve in place of the allowance.
func (e Effect) isReserved() bool { return e >= Results }

// reserve returns the bytes of that reserve.
func (e Effect) reserve(free Space) int64 {
	switch e {
	case Overwrites:
		return Size / 2
	case Exempt:
		return (free.ForDeletions - free.ForWrites) / exemptShare
	default:
		return max(Size/2, free.ForWrites/workerShare)
	}
}

// ceiling returns the most bytes that one source gets of the allowance. A write that has achieved nothing gets no more of a large disk.
func (e Effect) ceiling() int64 {
	switch e {
	case Grows, Large:
		return math.MaxInt64
	case Untried:
		return untriedBytes
	default:
		return Size / 2
	}
}

// Source is a command or script, together with its effect. Without a name it stands for the first calls of all scripts, or for a reserve.
type Source struct {
	Name   string
	Effect Effect
}

// record is the history of a source.
type record struct {
	wasted         int64
	leastArguments int // of a call that has wasted something, in bytes
}

// Allowance has the waste since a disk became low. The zero value has none.
type Allowance struct {
	wasted   int64 // by all sources without a reserve
	refused  int64 // the part of wasted with the effect Refused
	pending  int64 // bytes of the large calls that have passed, and are not charged yet
	foreseen int64 // bytes that [Allowance.Admit] has charged, and that the log has not shown yet
	sources  map[Source]record

	free      int64 // bytes of the log, at the last [Allowance.Measure]
	leastKeys int64 // the least bytes of all keys that [Allowance.Measure] has seen
	plenty    bool  // the results of workers cost nothing
}

// left returns the bytes that are left. The floors can make them negative.
func (a *Allowance) left() int64 { return max(Size, a.free/wasteShare) - a.wasted }

// isOverdrawn reports whether the floors have taken a second allowance.
func (a *Allowance) isOverdrawn() bool { return a.left() <= -Size }

// IsSpent reports whether a source must stay out of the log.
func (a *Allowance) IsSpent(from Source, free Space) bool {
	limit := max(a.left(), floor)
	if from.Effect == Refused && a.refused >= Refused.ceiling() { // each further producer would cost the workers more space
		limit = floor
	}
	switch {
	case from.Effect.isReserved():
		limit = from.Effect.reserve(free)
	case from.Name == "":
		limit = min(max(limit, firstCallsFloor), from.Effect.ceiling())
	default:
		limit = min(limit, from.Effect.ceiling())
	}
	return a.sources[from].wasted >= limit
}

// Charge counts the waste of a plain write, in bytes.
func (a *Allowance) Charge(from Source, wasted int64) {
	a.add(from, wasted, 0)
	if !from.Effect.isReserved() {
		a.wasted += wasted
	}
}

// add adds to the record of a source.
func (a *Allowance) add(from Source, wasted int64, arguments int) {
	if a.sources == nil {
		a.sources = make(map[Source]record)
	}
	r, seen := a.sources[from]
	if !seen || arguments < r.leastArguments {
		r.leastArguments = arguments
	}
	r.wasted += wasted
	a.sources[from] = r
}

// Admit charges a plain write that is about to enter the log. It returns false instead if the write must stay out.
func (a *Allowance) Admit(from Source, bytes int, free Space) bool {
	if a.IsSpent(from, free) || from.Effect.isReserved() && int64(bytes) > from.Effect.reserve(free)-a.sources[from].wasted {
		return false
	}
	a.Charge(from, int64(bytes)+framingBytes)
	a.foreseen += int64(bytes) + framingBytes
	return true
}

// TakeForeseen settles a logged write that has changed nothing. It returns false if [Allowance.Admit] has not charged that many bytes.
func (a *Allowance) TakeForeseen(bytes int) bool {
	if a.foreseen < int64(bytes) {
		return false
	}
	a.foreseen -= int64(bytes)
	return true
}

// Measure takes the free bytes of the log, and the bytes of all keys. The disk has plenty of space if it would keep plentyBytes
// after a snapshot with all that the keys have grown. So a deletion gives space back, and what the log has taken stays counted.
func (a *Allowance) Measure(free, keys int64) {
	a.free = free
	if a.leastKeys == 0 || keys < a.leastKeys {
		a.leastKeys = keys
	}
	a.plenty = free-(keys-a.leastKeys) > plentyBytes
}

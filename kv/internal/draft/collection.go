package draft

import (
	"iter"
	"math"
	"math/bits"
	"slices"
	"strings"

	"diskv/internal/data/seq"
	"diskv/internal/release"
	"diskv/kv/internal/blocks"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

// Collection is a command's draft of a hash, list, set, sorted set or stream. Each type
// gives its own meaning to the entries. The state changes only with Save, so a command may
// fail at any point before it, unless it has called [Collection.InPlace].
//
// The methods spend their work, and do it even if that overdraws the budget. So a draft is
// always consistent. Only iterations end early. Every other loop must ask [command.Call.Going].
type Collection struct {
	C       *command.Call
	Key     []byte
	Kind    keyspace.Type
	expiry  int64
	Existed bool
	Changed bool
	Entries seq.Seq
	Blocks  *blocks.Summary // nil unless it is a sealed list, whose entries have rows; see sealed.go

	stored   keyspace.Item // at the opening; zero: none
	opened   int           // entries at the opening, or at the last Save
	inPlace  bool
	members  int  // elements at that time
	replaces bool // the entries may stem from other keys
}

// Open returns the value of a key. It is empty for an absent key and after WRONGTYPE.
func Open(c *command.Call, key []byte, kind keyspace.Type) (v Collection) {
	v.Open(c, key, kind)
	return v
}

// Open makes the zero v the result of the function [Open], without a copy.
func (v *Collection) Open(c *command.Call, key []byte, kind keyspace.Type) {
	if it, ok := c.Typed(key, kind); ok {
		v.take(c, it)
	} else {
		v.C, v.Key, v.Kind = c, key, kind
	}
}

// OpenAmong is [Open] for any of several types. An absent key has the first one.
func OpenAmong(c *command.Call, key []byte, kinds ...keyspace.Type) Collection {
	if it, ok := c.Get(key); ok && slices.Contains(kinds, it.Kind()) {
		return Of(c, it)
	} else if ok {
		c.WrongType = true
	}
	return Collection{C: c, Key: key, Kind: kinds[0]}
}

// Of returns the value of an item that is no string.
func Of(c *command.Call, it keyspace.Item) (v Collection) {
	v.take(c, it)
	return v
}

// take makes the zero v the value of an item.
func (v *Collection) take(c *command.Call, it keyspace.Item) {
	v.C, v.Key, v.Kind = c, it.Key(), it.Kind()
	v.stored, v.Existed = it, true
	v.expiry = it.Expiry()
	switch large := it.Piece.Tree(); {
	case large == nil:
		v.Entries = it.Entries()
	case it.IsSealed():
		v.takeSealed(it)
	default:
		v.Entries = *large
	}
	v.opened = v.Count()
	v.members = v.elements()
}

// Replacement returns an empty value. Saving it replaces any value and expiry of the key.
func Replacement(c *command.Call, key []byte, kind keyspace.Type) Collection {
	return Collection{C: c, Key: key, Kind: kind, Changed: true, replaces: true}
}

// InPlace lets the splices of an opened draft change the stored tree, which saves the copy of a
// path. The command must then call Save after a change, unless its budget is overdrawn. It must
// not read an earlier version of the entries after a splice, such as one in an iteration or in
// another draft of the key.
//
// It does nothing for a sealed list. Its member looks at the stored blocks while a command waits for one of them.
func (v *Collection) InPlace() { v.inPlace = v.Blocks == nil }

// Len returns the number of entries.
func (v *Collection) Len() int { return v.Entries.Len() }

// scaled returns the work of a seek or an edit in this value. From 65,536 entries on, each
// doubling adds a quarter, because more of a path lies outside the processor's cache.
func (v *Collection) scaled(work int) int {
	n := v.Len() >> 16
	if v.Kind == keyspace.TypeStream {
		n /= 8 // its commands visit rows in their order
	}
	if v.Kind == keyspace.TypeZSet && v.C.Has(release.CheapLoops) {
		work = work * 2 / 3 // a command makes several of them in one tree
	}
	return work + work/4*bits.Len(uint(n))
}

// SeekWork returns the work to find an entry, which each walk begins with.
func (v *Collection) SeekWork() int { return v.scaled(v.C.Prices().Seek) }

func (v *Collection) editWork() int { return v.scaled(v.C.Prices().Edit) }

// changeWork returns the work of a seek and an edit.
func (v *Collection) changeWork() int { return v.scaled(v.C.Prices().Seek + v.C.Prices().Edit) }

// stepsFor returns the steps that it costs to pass an entry. Fewer long ones share a leaf, and each leaf
// costs cache misses.
func stepsFor(size int) int { return 1 + min(size/192, 3) }

// WalkSteps returns the steps that [Collection.Walk] spends for an entry.
func WalkSteps(e seq.Entry) int { return stepsFor(len(e.Key) + len(e.Value)) }

// At returns the entry at an index.
func (v *Collection) At(i int) seq.Entry {
	v.C.Spend(v.SeekWork())
	return v.Entries.At(i)
}

// Search is [seq.Seq.Search].
func (v *Collection) Search(key []byte) (index int, value []byte, found bool) {
	v.C.Spend(v.SeekWork() + len(key))
	return v.Entries.Search(key)
}

// Forward is [seq.Seq.Forward]. It does not see changes during the iteration. A draft that
// edits in place must not change then.
func (v *Collection) Forward(from, to int) iter.Seq2[int, seq.Entry] { return v.Walk(from, to, false) }

// Walk is Forward, or its reverse.
func (v *Collection) Walk(from, to int, reverse bool) iter.Seq2[int, seq.Entry] {
	return func(yield func(int, seq.Entry) bool) { v.walk(from, to, reverse, yield) }
}

// walk is the body of Walk. In a function of its own it keeps draft and loop on the stack.
func (v *Collection) walk(from, to int, reverse bool, yield func(int, seq.Entry) bool) {
	c := v.C
	c.Spend(v.SeekWork())
	step, entries := c.Prices().Step, v.Entries
	entries.Walk(from, to, reverse, func(i int, e seq.Entry) bool {
		return c.Spend(step*stepsFor(len(e.Key)+len(e.Value))) && yield(i, e)
	})
}

// Splice is [seq.Seq.Splice]. One call with many entries costs far less than many calls.
// The caller must bound their bytes: they are arguments, or it has spent work for them.
func (v *Collection) Splice(from, to int, add ...seq.Entry) {
	if from == to && len(add) == 0 {
		return
	}
	c, size := v.C, 0
	for i := range add {
		checkSize(c, add[i].Size())
		size += add[i].Size()
	}
	if !c.Has(release.DigestOfResults) {
		digestEdit(c, from, add...)
	}
	edit := v.editWork()
	c.Spend(edit + work.Entry*len(add))
	c.SpendBytes(size)
	c.Budget.Wrote(max(work.LeafBytes-edit, 0))
	c.Budget.Hold(size)
	switch {
	case size > work.StepBytes:
		v.spliceInSteps(from, to, add)
	case v.inPlace && !c.Space.KeepsOldEntries(v.Kind):
		c.Space.Editor().Splice(&v.Entries, from, to, add...)
	default:
		v.Entries = v.Entries.Splice(from, to, add...)
	}
	v.Changed = true
}

// adoptionEdits is the work of [Collection.Adopt] in edits: it cuts both trees twice, and joins three parts.
const adoptionEdits = 6

// Adopt inserts a range of another draft's entries at an index. The drafts then share nodes, so the work does not depend
// on the number of entries.
func (v *Collection) Adopt(at int, other *Collection, from, to int) {
	if from == to {
		return
	}
	v.C.Spend(adoptionEdits * max(v.editWork(), other.editWork()))
	v.C.Budget.Hold(adoptionEdits * work.LeafBytes)
	v.C.ShareTrees()
	part := other.Entries.Splice(to, other.Len())
	part = part.Splice(0, from)
	head, tail := v.Entries.Splice(at, v.Len()), v.Entries.Splice(0, at)
	head = head.Join(&part)
	v.Entries = head.Join(&tail)
	v.Changed = true
}

// Byte is [seq.Editor.Byte]. The caller spends the work, and counts the memory for a copy of the entry.
func (v *Collection) Byte(index, offset int) *byte {
	v.Changed = true
	if v.inPlace && !v.C.Space.KeepsOldEntries(v.Kind) {
		return v.C.Space.Editor().Byte(&v.Entries, index, offset)
	}
	return new(seq.Editor).Byte(&v.Entries, index, offset)
}

// spliceInSteps is a splice with pauses, for entries that are paid.
func (v *Collection) spliceInSteps(from, to int, add []seq.Entry) {
	rest := v.Entries.Splice(from, to)
	out := rest.Insert(from, v.C.Budget)
	for _, e := range add {
		out.Add(e.Key, e.Value)
		v.C.Budget.Pass(work.Pack + e.Size())
	}
	v.Entries = out.Seq()
}

// AdmitEntry checks the size of a new entry. At level 0.1 it also adds the entry and its
// position to the digest, so each algorithm must keep the order of its edits at that level.
func AdmitEntry(c *command.Call, e seq.Entry, position int) {
	checkSize(c, e.Size())
	if !c.Has(release.DigestOfResults) {
		digestEdit(c, position, e)
	}
}

// digestEdit adds new entries to the digest of level 0.1.
func digestEdit(c *command.Call, position int, added ...seq.Entry) {
	for i := 0; i < len(added) && c.Logged; i++ {
		c.Space.AddEffect(keyspace.Checksum(added[i].Key, added[i].Value) ^ uint64(position)<<32)
	}
}

// checkSize ends the command if a new entry of size bytes is too large.
func checkSize(c *command.Call, size int) {
	if size > min(c.MaxValue+keyspace.MaxKey, command.MaxEntry) {
		c.Budget.Abandon(command.ErrValueTooLarge)
	}
}

// Save stores the draft if it has changed, and publishes the events. An empty draft removes
// its key.
func (v *Collection) Save(events ...string) {
	c, work := v.C, v.C.Prices().Again+len(v.Key)
	if v.Entries.Small() && v.Blocks == nil {
		work += v.Entries.Bytes() // to pack it
	}
	if !v.Changed || !c.Spend(work) {
		return
	}
	if v.replaces && !v.Entries.Small() {
		c.ShareTrees()
	}
	v.countTaken(events)
	v.countGained()
	if v.Len() > 0 {
		v.store()
	}
	if c.Settings.Events != 0 && (v.Len() > 0 || v.Existed) {
		for _, event := range events {
			c.Notify(command.EventsOf(v.Kind), event, v.Key)
		}
	}
	if v.Len() == 0 {
		c.Del(v.Key)
	}
	v.Changed, v.Existed = false, v.Len() > 0
}

// store puts a draft with entries into the state.
func (v *Collection) store() {
	if v.Blocks != nil {
		v.storeSealed()
		return
	}
	c := v.C
	var old command.Replaced
	if v.replaces {
		old = c.Replacing(v.Key)
		c.Note(v.Key, keyspace.Discarded)
	}
	v.digestResult()
	c.Put(c.Space.Successor(v.stored, v.Kind, v.Key, &v.Entries, v.expiry))
	if v.replaces {
		c.NotifyReplaced(old, v.Key, v.Kind)
	}
}

// countTaken counts the entries that a possible queue has lost. The key of an emptied queue counts too. The last event tells how they have left.
func (v *Collection) countTaken(events []string) {
	journal, taken := &v.C.Space.Journal, v.opened-v.Count()
	v.opened = v.Count()
	if taken <= 0 || v.Kind == keyspace.TypeHash || v.replaces {
		return
	}
	if v.Len() == 0 {
		taken++
	}
	journal.Taken += taken
	event := ""
	if len(events) > 0 {
		event = events[len(events)-1]
	}
	switch {
	case event == "srem":
		journal.Unlisted += taken
		return
	case isTrim(event):
		v.C.Note(v.Key, keyspace.Discarded)
		journal.LostRange = true
		journal.Trimmed = journal.Trimmed || v.Kind == keyspace.TypeList
		return
	case event == "zrem", event == "lrem":
		journal.Named += taken
		v.C.Note(v.Key, keyspace.Named)
	case isPop(event):
		v.C.Note(v.Key, keyspace.Taken)
	}
	if v.Len() == 0 {
		v.C.Note(v.Key, keyspace.Popped)
	}
}

// countGained counts the elements by which a possible queue has grown or shrunk.
func (v *Collection) countGained() {
	before := v.members
	v.members = v.elements()
	if v.Kind != keyspace.TypeHash && !v.replaces {
		v.C.Space.Journal.Gained += v.members - before
	}
}

// elements is [Collection.Count] without the index of a sorted set.
func (v *Collection) elements() int {
	if v.Kind == keyspace.TypeZSet {
		return v.Len() - FirstRank(&v.Entries)
	}
	return v.Count()
}

func isPop(event string) bool { return strings.Contains(event, "pop") }

func isTrim(event string) bool {
	return event == "ltrim" || event == "xtrim" || strings.HasPrefix(event, "zremrange")
}

// digestResult adds the draft to the digest from level 0.2 on. It looks at the result, not at the
// edits, so any algorithm may build the draft. The arguments count too if a script has computed
// them. Other arguments are in the log, and therefore equal on all members.
func (v *Collection) digestResult() {
	c := v.C
	if !c.Has(release.DigestOfResults) {
		return
	}
	if v.Blocks == nil {
		c.Space.AddEntriesEffect(&v.Entries)
	} else {
		c.Space.AddSealedEffect(&v.Entries)
	}
	if c.InScript {
		for _, arg := range c.Args[1:] {
			c.Space.AddEffect(keyspace.Checksum(nil, arg))
		}
	}
}

// movedBytes is the memory for a distinct index of a sample.
const movedBytes = 48

// Sample returns a number of random indexes below n, and draws them while it yields them. A
// positive count gives up to that many distinct ones. A negative count gives exactly that many,
// with repeats. The budget covers a seek for each index.
func (v *Collection) Sample(n int, count int64) (size int, indexes iter.Seq[int]) {
	size = int(min(max(count, -count), math.MaxInt32))
	if count > 0 || n == 0 {
		size = min(size, n)
	}
	each, shuffles := work.Entry+min(n*work.Step, v.SeekWork()), count > 0 && size < n
	if !v.C.Spend(size*each) || shuffles && !v.C.Budget.Hold(size*movedBytes) {
		return 0, func(func(int) bool) {}
	}
	chance := v.C.Chance()
	return size, func(yield func(int) bool) {
		moved := map[int]int{} // a shuffle of 0 to n-1, as the distance of each number from its place
		for i := 0; i < size && v.C.Budget.Pass(each); i++ {
			index := i
			if shuffles {
				j := i + chance.IntN(n-i)
				index, moved[j] = j+moved[j], i+moved[i]-j
			} else if count < 0 {
				index = chance.IntN(n)
			}
			if !yield(index) {
				return
			}
		}
	}
}

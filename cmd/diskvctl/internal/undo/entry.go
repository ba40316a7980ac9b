package undo

import (
	"fmt"

	"diskv/cmd/diskvctl/internal/undo/internal/jobs"
	"diskv/internal/redis/rdb"
	"diskv/internal/state/undomark"
	"diskv/kv"
	"diskv/shard"
)

// entry is a key that the selected writes have changed.
type entry struct {
	key          string
	before       kv.Value    // before the first selected write
	after        kv.Value    // after the last one
	first        *event      // the first selected write
	unit         *unit       // nil: the key is independent
	queue        *jobs.Queue // nil: none
	life         lifetime    // of a key that has expired
	unindexed    int64       // the memory that the indexes have freed with its changes
	drafted      int64       // the memory of the drafts that other runs have left
	run          uint64      // the random id of this run
	prefix       int         // the bytes that Into has added to the name
	shard        shard.ID
	db           uint8
	revived      bool // no client has removed it, or it is a copy; so it may return although its deadline has passed
	removedAgain bool // it has several selected removals, of which only the last one counts
	copies       bool // key is a new name, which must not exist
	derived      bool // it may have a value that another key of its unit has lost; see derived.go
	cut          bool // one of its writes has done more than remove, and has keys outside the selection
	divides      bool // since its undo, a selected write has changed it together with keys that are still to return

	observations
	decision
	ruling

	skipped       bool // the report has counted it as done
	listed        bool // its findings as overwritten or merged are out
	promised      bool // the plan has said that it returns to its former state
	settled       bool // this run has written it, or got a refusal
	taken         int  // elements that its merge has left out, although the plan had them
	announced     int  // elements that the plan has said it leaves out; unlimited if it has no merge
	refused       bool
	warned        bool   // the plan has said that its moved elements may return twice
	reviewed      bool   // the log must show how its write has ended; see review.go
	discarded     int64  // later writes, as far as the report has counted them
	warnedOfSweep bool   // the plan has said that its jobs may lack their data
	readUpTo      moment // its last change that the plan had seen at its write
	passed        int    // entries of a stream that its consumer groups had passed at the time of the plan
}

// observations are what the log shows of a key from its first selected write on.
type observations struct {
	now      kv.Value // at the end of the log
	last     *event   // the last change
	selected *event   // the last selected write
	arrival  *event   // the last time that its shard has brought it into a group
	trail    trail
	unseen   *Write // stands for writes that no log shows
	earlier  earlierUndo
	lost     *lost // nil unless a merge may need it
	lostType kv.Type
	fields   *fieldLog // nil unless a selected write has replaced a field
	popped   []uint64  // hashes of the elements that workers have taken in writes which the undo takes back
	drops    drops     // nil unless a stream has some
	late     *Write    // the first write of a client that the shown plan lacks

	missed    *Write // a later deletion that has not found it
	unchanged *Write // the first later write that has named it, and has found nothing to change

	removals  int   // selected writes that have deleted it
	renewedAt int64 // the time of the first later write that has changed its deadline, in Unix ms; 0: none

	shrank      bool // a selected write has removed elements of lostType
	mixed       bool // and of another type
	exchanged   bool // one write has removed elements, and has also changed it in a way that no merge takes back
	gained      bool // a selected write has done more than remove
	unasked     bool // and has added something, or no --include has asked for it
	altered     bool // a selected write has done more than change deadlines
	firstGained bool // the first one has
	dropped     bool // a selected write has removed a part of a stream that no merge returns, such as a group
	persisted   bool // a later write has removed its deadline, and has kept its value
	redated     bool // a later write has given it a deadline, and has kept its value
	previewed   bool // it has a later write that the preview of the command has seen
	cleared     bool // a later write has deleted it, even if it has then filled it again
	stubbed     bool // it was a job of BullMQ, and a later write has created it without its data
}

// decision has the times of a key as of its ruling, and its place among the others.
type decision struct {
	decidedAt    int64 // Unix ms
	deadline     int64 // Unix ms, or 0
	expired      bool  // its former value has expired
	lapsedFields int   // live fields of a hash whose former deadlines have passed
	stays        bool  // as a conflict, or after a refusal
	early        bool  // it frees memory, or its unit does
}

func (e *entry) String() string { return describeKey(int(e.db), e.key) }

func describeKey(db int, key string) string { return fmt.Sprintf("key %.100q in database %d", key, db) }

func (e *entry) unreadable(err error) error { return fmt.Errorf("the former value of %v: %w", e, err) }

func (e *entry) markKind() undomark.Kind {
	switch {
	case e.merges:
		return undomark.Merge
	case e.copies:
		return undomark.Into
	}
	return undomark.Restore
}

// mark returns the mark of a transaction that builds the draft of this key.
func (e *entry) mark() string { return markOf(e.run, e.shard, e.markKind(), []string{e.first.Slot}) }

// deletes reports whether the key must end up absent.
func (e *entry) deletes() bool { return !e.merges && (e.expired || !e.before.Exists()) }

// growth returns the memory that the write of the key adds, and the part of it that values-on-disk spares.
func (e *entry) growth(listSpillBytes int) (bytes, sparable int64) {
	if e.merges {
		bytes = max(e.lost.bytes, e.lost.freed)
		if e.lostType == kv.TypeList {
			sparable = kv.SparedOfList(bytes, int64(listSpillBytes))
		}
		return bytes + int64(len(e.key)) + keyMemory, sparable
	}
	if !e.deletes() {
		bytes, sparable = e.before.Memory()
		if e.before.Type() == kv.TypeList && (e.before.IsSealed() || sparable == 0) { // the present setting seals its draft, or not
			sparable = kv.SparedOfList(bytes, int64(listSpillBytes))
		}
		bytes += int64(e.prefix)
	}
	if e.now.Exists() {
		present, spared := e.now.Memory()
		bytes -= present
		sparable -= spared
	}
	return bytes, sparable
}

// payload returns what the key gets: a string, or a collection in the form of DUMP. A sealed list has none; see [pieces].
func (e *entry) payload() ([]byte, error) {
	if e.merges {
		return e.lost.payload(e.lostType), nil
	}
	item, err := e.before.Load()
	switch {
	case err != nil:
		return nil, e.unreadable(err)
	case item.Collection == nil:
		return item.Value, nil
	case e.revived && item.Type == kv.TypeHash:
		return e.revivedHash(item.Collection), nil
	}
	return item.Collection.Payload(e.before.WallOffset()), nil
}

// revivedHash returns the payload of a hash without the deadlines of fields that have passed.
func (e *entry) revivedHash(hash *kv.Collection) []byte {
	dates, passed := map[string]int64{}, false
	for field, date := range hash.ExpiryDates(e.before.WallOffset()) {
		if date > e.decidedAt {
			dates[string(field)] = date
		} else {
			passed = true
		}
	}
	if !passed {
		return hash.Payload(e.before.WallOffset())
	}
	v := rdb.Value{Kind: rdb.KindHash}
	for field := range hash.Elements() {
		v.Strings = append(v.Strings, field...)
		if len(dates) > 0 {
			v.Dates = append(v.Dates, dates[string(field[0])])
		}
	}
	return v.Encode()
}

package sim

import (
	"bytes"
	"slices"
	"strconv"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/replica"
)

// A searcher changes a few hashes, and creates, alters and drops their index, at any member. It reads the hashes and searches them in one
// transaction. Other checks show that the former is fresh, so the search must find exactly the hashes that the transaction has seen.

const (
	searchedKeys = 4
	crowdBytes   = 32 << 10 // bounds the memory that addCrowd adds
	createIndex  = "FT._CREATEIFNX"
	// recreateIndex also runs in a full group, where the scan pauses.
	recreateIndex = "#!lua flags=allow-oom\nredis.call('FT._DROPINDEXIFX', 'i') return redis.call('FT.CREATE', 'i', 'PREFIX', 1, 'searched:', 'SCHEMA', 't', 'TAG')"
	// alterIndex adds a field with the same tags, unless the index is missing or has that field.
	alterIndex = "#!lua flags=allow-oom\nredis.pcall('FT.ALTER', 'i', 'SCHEMA', 'ADD', 't', 'AS', ARGV[1], 'TAG')"
	// addCrowd adds enough hashes for FT.ALTER and FT.DROPINDEX to need several steps. No search finds them.
	addCrowd = "for i = 1, 66 do redis.call('HSET', 'searched:crowd' .. i, 't', 0) end"
	// addColdCrowd is addCrowd with values that may spill, of which some expire.
	addColdCrowd = "for i = 1, 66 do redis.call('HSET', 'searched:crowd' .. i, 't', 0, 'pad', ('x'):rep(128)) end redis.call('PEXPIRE', 'searched:crowd1', 2000)"
	// readCrowd opens many keys that it does not declare.
	readCrowd = "for i = 1, 66 do redis.call('HGET', 'searched:crowd' .. i, 't') end"
)

var searchedFields = []string{"t", "t", "u", "v"}

// vectorField makes a start read all documents, although none has a vector.
var vectorField = []string{"w", "VECTOR", "FLAT", "6", "TYPE", "FLOAT32", "DIM", "1", "DISTANCE_METRIC", "L2"}

func searchedKey(i int) string { return "searched:" + strconv.Itoa(i) }

// startSearcher starts one in some of the groups that stay plain and take writes.
func (w *group) startSearcher() {
	if d := w.newDice(500); w.load.plain > 0 && w.moves == nil && !w.follows && d.chance(0.5) {
		w.searcher(d, true)
	}
}

func (w *group) searcher(d dice, first bool) {
	w.whenDue(d, func() {
		if w.level < release.Indexes {
			w.after(w.plan.replica.ElectionTimeout, func() { w.searcher(d, first) })
			return
		}
		op, key := w.literal(keyFiller, createIndex, "i", "PREFIX", "1", "searched:", "SCHEMA", "t", "TAG"), searchedKey(d.IntN(searchedKeys))
		if w.hasColdCrowd() && w.level >= release.ValuesOnDisk {
			op.words = append(op.words, vectorField...)
		}
		ops := []*operation{op}
		crowd := func() { ops = []*operation{w.literal(keyFiller, "EVAL", w.crowdScript(), "0"), op} }
		switch n := d.IntN(26); {
		case first || n < 2:
		case n >= 22:
			crowd()
			op.words = []string{"EVAL", alterIndex, "0", searchedFields[d.IntN(len(searchedFields))]}
		case n >= 20:
			crowd()
			op.words = []string{"FT._DROPINDEXIFX", "i", "DD"}
		case n < 3:
			op.words = []string{"FT._DROPINDEXIFX", "i"}
		case n < 4:
			op.words = []string{"EVAL", recreateIndex, "0"}
		case n < 9:
			op.words = []string{"HSET", key, "t", strconv.Itoa(d.IntN(2))}
		case n < 11:
			op.words = []string{"PEXPIRE", key, strconv.Itoa(d.IntN(200))}
		case n < 15 && w.hasColdCrowd():
			op.verb = verbGet
			op.words = []string{"EVAL_RO", readCrowd, "0"}
		default:
			query := "@" + searchedFields[d.IntN(len(searchedFields))] + ":{1}"
			op.verb, op.words = verbGet, []string{"DISKV.EXEC", key, "0", "6", "FT.SEARCH", "i", query, "NOCONTENT", "DIALECT", "2"}
			for i := range searchedKeys {
				op.words = append(op.words, "3", "HGET", searchedKey(i), "t")
			}
		}
		w.pipeline(w.drawNode(d), ops, func() { w.searcher(d, false) }).answered = func(r replica.Reply) {
			if op.reads() && r.Outcome == replica.Done {
				w.checkSearch(r.Data)
			}
		}
	})
}

// hasColdCrowd reports whether the crowd may spill. Its price would then exceed the tiny limit of a run with long commands.
func (w *group) hasColdCrowd() bool { return w.aboutValues && w.long.share == 0 }

func (w *group) crowdScript() string {
	if w.hasColdCrowd() {
		return addColdCrowd
	}
	return addCrowd
}

// indexCharge returns the memory of the empty index or the crowd that an operation creates, or 0.
func indexCharge(op *operation) int64 {
	if slices.Contains(op.words, addCrowd) || slices.Contains(op.words, addColdCrowd) {
		return crowdBytes
	}
	if len(op.words) == 0 || op.words[0] != createIndex {
		return 0
	}
	s := kv.New()
	s.RaiseLevel(release.Indexes)
	s.Begin(1, epoch)
	before := s.Memory()
	s.Apply(nil, (&kv.Command{Args: words(op.words...)}).Append(nil))
	return s.Memory() - before
}

func (o *operation) recreatesIndex() bool { return slices.Contains(o.words, recreateIndex) }

func (o *operation) altersIndex() bool { return slices.Contains(o.words, alterIndex) }

// markIndexSteps notes the unfinished work of indexes at the start of a slot.
func (m *machine) markIndexSteps() {
	switch {
	case m.store == nil || !m.store.IndexStepDue():
	case m.store.DroppingSince(m.slot - 1):
		m.node.w.mark("one group: a drop deletes in steps")
	case len(m.store.Indexes()) > 0 && m.store.Indexes()[0].Progress < 1:
		m.node.w.mark("one group: an index scans in steps")
	}
	m.steps = m.store != nil && m.store.IndexStepDue()
}

// checkScan follows the creation of an index. Only its definition may pass the limit.
func (m *machine) checkScan(limit int64) {
	for _, ix := range m.store.Indexes() {
		if ix.Docs > 0 && m.Memory() > limit && m.store.Level() >= release.BoundedIndexes {
			m.node.w.fail("a scan has taken %d keys with %d bytes in use and a limit of %d", ix.Docs, m.Memory(), m.limit)
		}
	}
}

func (w *group) checkSearch(reply []byte) {
	v := must(resp.NewReplyReader(bytes.NewReader(reply), resp.ReplyOptions{}).ReadReply())
	if bytes.Contains(reply, []byte("is paused")) {
		w.mark("one group: search meets a paused index")
	}
	if len(v.Elems) == 0 || v.Elems[0].Kind != resp.KindMap {
		return // there is no such index or field, or the scan is paused
	}
	var want, got []string
	for i, tag := range v.Elems[1:] {
		if string(tag.Str) == "1" {
			want = append(want, searchedKey(i))
		}
	}
	entries := v.Elems[0].Elems
	for _, row := range entries[len(entries)-1].Elems {
		got = append(got, string(row.Elems[1].Str))
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		w.fail("a search has found %q, but %q have its tag", got, want)
	}
	if len(got) > 0 {
		w.mark("one group: search finds a key")
	}
}

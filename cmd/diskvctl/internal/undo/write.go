package undo

import (
	"context"
	"errors"
	"iter"
	"slices"
	"strconv"
	"sync"

	"diskv/client"
	"diskv/cmd/internal/cli"
	"diskv/internal/redis/ingest"
	"diskv/internal/redis/verdict"
	"diskv/internal/state/undomark"
	"diskv/kv"
)

const (
	// A transaction ends at one of these limits. So it fits every group, and delays other clients by about a millisecond.
	batchBytes, batchKeys = 256 << 10, 512
	// wordOverhead is the cost of an argument beside its bytes.
	wordOverhead = 16
	// payloadGrowth bounds the payload of a collection in terms of its stored bytes.
	payloadGrowth = 4

	// Connections is the number of connections that the client of an undo should have, and of the transactions in flight.
	Connections = 4
	// shardedWorkers replaces that number for a sharded cluster, whose transactions are small.
	shardedWorkers = 64
	// staleGuards is the number of failed guards in a row, for each worker, after which a round ends early.
	staleGuards = 8
)

var (
	wordSet, wordDate, wordDelete          = []byte("SET"), []byte("PXAT"), []byte("DEL")
	wordRestore, wordAbsolute, wordReplace = []byte("RESTORE"), []byte("ABSTTL"), []byte("REPLACE")
	wordIfAbsent                           = []byte("NX")
)

func costOf(args [][]byte) (cost int) {
	for _, arg := range args {
		cost += len(arg) + wordOverhead
	}
	return cost
}

// isLarge reports whether the former value needs a draft. A string fits into a command as it did before.
func (e *entry) isLarge(limits ingest.Options) bool {
	limit := batchBytes
	if limits.MaxValue > 0 {
		limit = min(limit, limits.MaxValue/payloadGrowth)
	}
	return !e.merges && !e.deletes() && e.before.Type() != kv.TypeString && (e.before.Bytes() > limit || e.before.IsSealed())
}

// command returns the write of a key that is not large.
func (e *entry) command() ([][]byte, error) {
	if e.deletes() {
		return e.commandWith(nil), nil
	}
	value, err := e.payload()
	return e.commandWith(value), err
}

// commandWith is command for a string or a payload.
func (e *entry) commandWith(value []byte) [][]byte {
	key := []byte(e.key)
	if e.deletes() {
		return [][]byte{wordDelete, key}
	}
	if e.before.Type() != kv.TypeString {
		args := [][]byte{wordRestore, key, strconv.AppendInt(nil, e.deadline, 10), value, wordAbsolute}
		if !e.copies {
			args = append(args, wordReplace)
		}
		return args
	}
	args := [][]byte{wordSet, key, value}
	if e.deadline != 0 {
		args = append(args, wordDate, strconv.AppendInt(nil, e.deadline, 10))
	}
	if e.copies {
		args = append(args, wordIfAbsent)
	}
	return args
}

// batch is one transaction, with one command for each entry.
type batch struct {
	entries  []*entry
	commands [][][]byte
	dbs      []uint8 // of the commands
	cost     int
	parts    int
	watched  []*entry // further keys for its guard
}

// add adds commands for a key.
func (b *batch) add(e *entry, commands ...[][]byte) {
	for _, args := range commands {
		b.commands = append(b.commands, args)
		b.dbs = append(b.dbs, e.db)
	}
}

// since returns the transaction's mark and database, without a guard.
func (b *batch) since() client.Since {
	var writes, merged []string
	for i, e := range b.entries {
		if e.merges {
			writes = append(writes, e.lost.writes...)
			merged = append(merged, e.key)
		} else if i == 0 || e.first != b.entries[i-1].first {
			writes = append(writes, e.first.Slot)
		}
	}
	most := len(writes) + mostWrites
	for _, e := range b.entries {
		if !e.merges { // so an undo that begins at one of them finds it listed
			writes = e.trail.selectedWrites(writes, most)
		}
	}
	first := b.entries[0]
	if len(merged) > 0 && len(b.entries) > 1 {
		return client.Since{DB: int(first.db), Name: undomark.JointKey(first.run, shardTags()[first.shard], writes, merged)}
	}
	return client.Since{DB: int(first.db), Name: markOf(first.run, first.shard, first.markKind(), writes)}
}

// isOneUnit reports whether no smaller transaction can take the keys whole.
func (b *batch) isOneUnit() bool {
	first := b.entries[0].unit
	return first != nil && first == b.entries[len(b.entries)-1].unit
}

// batcher divides entries into transactions.
type batcher struct {
	sharded bool
	keys    int // at most, unless one part has more
	command func(*entry) ([][]byte, error)
}

// batches yields the transactions for the entries that include accepts.
func (q batcher) batches(entries []*entry, include func(*entry) bool) iter.Seq2[*batch, error] {
	return q.pack(func(yield func([]*entry) bool) {
		for part := range slices.Chunk(entries, 1) {
			if include(part[0]) && !yield(part) {
				return
			}
		}
	})
}

// pack yields transactions that divide no part.
func (q batcher) pack(parts iter.Seq[[]*entry]) iter.Seq2[*batch, error] {
	return func(yield func(*batch, error) bool) {
		b := new(batch)
		for run := range parts {
			next, err := q.batchOf(run)
			if err != nil {
				yield(nil, err)
				return
			}
			if !q.fits(b, &next) {
				if !yield(b, nil) {
					return
				}
				b = new(batch)
			}
			b.entries = append(b.entries, run...)
			b.commands = append(b.commands, next.commands...)
			b.dbs = append(b.dbs, next.dbs...)
			b.cost += next.cost
			b.parts++
		}
		if len(b.entries) > 0 {
			yield(b, nil)
		}
	}
}

func (q batcher) batchOf(run []*entry) (batch, error) {
	b := batch{entries: run}
	for _, e := range run {
		args, err := q.command(e)
		if err != nil {
			return b, err
		}
		b.add(e, args)
		b.cost += costOf(args) + len(e.key) + 4*wordOverhead // with its watch
		if e.needsReceipt() {
			b.cost += receiptBytes
		}
	}
	return b, nil
}

func (q batcher) fits(b, next *batch) bool {
	if len(b.entries) == 0 {
		return true
	}
	first, e := b.entries[0], next.entries[0]
	neighbours := e.db == first.db && (!q.sharded || e.shard == first.shard)
	return neighbours && len(b.entries)+len(next.entries) <= q.keys && b.cost+next.cost <= batchBytes
}

func (q batcher) workers() int {
	if q.sharded {
		return shardedWorkers
	}
	return Connections
}

// send passes the batches to several goroutines, until the first error. The batches in flight then still finish.
func (q batcher) send(ctx context.Context, batches iter.Seq2[*batch, error], do func(*batch) error) error {
	going, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	queue := make(chan *batch)
	var workers sync.WaitGroup
	for range q.workers() {
		workers.Go(func() {
			for b := range queue {
				if err := do(b); err != nil {
					stop(err)
				}
			}
		})
	}
	for b, err := range batches {
		if err != nil {
			stop(err)
		}
		if going.Err() != nil {
			break
		}
		queue <- b
	}
	close(queue)
	workers.Wait()
	return context.Cause(going)
}

// writer sends the rounds of an undo.
type writer struct {
	target  *target
	tally   *tally
	drafts  drafts
	partial bool // see [Options]
	force   bool // see [Options]
	keys    int  // of a transaction. One changed key fails all of them, so the number follows the failures.

	listSpillBytes int // the setting of the groups

	// The present round:
	rounds   int // with this one
	view     *view
	progress func(written int64)
	mu       sync.Mutex
	written  int64 // keys, with the refused ones
	failed   int64 // keys
	streak   int   // failed transactions in a row
}

func newWriter(t *target, limits ingest.Options, tally *tally, o *Options, seen seenDrafts) *writer {
	return &writer{
		target: t, tally: tally, partial: o.Partial, force: o.Force && (!o.Preview.IsSet() || o.Preview.evicts), keys: batchKeys,
		drafts: drafts{target: t, limits: limits, begun: map[*entry]built{}, seen: seen},
	}
}

// errStale ends a round whose guards keep failing.
var errStale = errors.New("the guards are stale")

// round tries to write each entry once, and marks those that are settled.
func (w *writer) round(ctx context.Context, v *view, pending []*entry, progress func(written int64)) error {
	w.rounds++
	w.view, w.progress = v, progress
	w.written, w.failed, w.streak = 0, 0, 0
	var err error
	for _, parts := range w.schedule(pending) {
		err = w.writeWithinMemory(ctx, parts)
		if err != nil || slices.ContainsFunc(parts, hasUnsettled) {
			break
		}
	}
	if w.failed > w.written {
		w.keys = max(min(w.keys, len(pending))/4, 1)
	} else if w.failed < w.written/8 {
		w.keys = min(2*w.keys, batchKeys)
	}
	if errors.Is(err, errStale) {
		return nil
	}
	return err
}

func hasUnsettled(part []*entry) bool {
	return slices.ContainsFunc(part, func(e *entry) bool { return !e.settled })
}

// write sends the parts that exceed a transaction in stages, and then the others.
func (w *writer) write(ctx context.Context, parts [][]*entry) error {
	whole := parts[:0:0]
	for _, part := range parts {
		if refusal := w.checkUnit(part); refusal != nil {
			w.refuse(part, refusal)
			continue
		}
		mergedAway, err := holdsMergedElements(part)
		if err != nil {
			return err
		}
		if !mergedAway && w.fitsTransaction(part) {
			whole = append(whole, part)
			continue
		}
		if err := w.writeStaged(ctx, part, mergedAway); err != nil {
			return err
		}
	}
	return w.writeWhole(ctx, whole, nil)
}

// refuse settles keys without a write.
func (w *writer) refuse(part []*entry, refusal error) {
	for _, e := range part {
		w.settle(e, refusal)
	}
	w.record(&batch{entries: part})
}

// writeWhole writes parts without dividing one: those that fit into no batch one by one, and then the others in batches.
// The guards also watch some other keys.
func (w *writer) writeWhole(ctx context.Context, parts [][]*entry, watched []*entry) (err error) {
	var small [][]*entry
	for _, part := range parts {
		switch {
		case !slices.ContainsFunc(part, w.isSolo):
			small = append(small, part)
		case len(part) == 1:
			err = w.writeSolo(ctx, &batch{entries: part, watched: watched})
		default:
			err = w.writeJoint(ctx, &batch{entries: part, watched: watched})
		}
		if err != nil {
			return err
		}
	}
	q := batcher{sharded: w.view.sharded(), keys: w.keys, command: (*entry).command}
	return q.send(ctx, q.pack(slices.Values(small)), func(b *batch) error {
		b.watched = watched
		if err := w.writeBatch(ctx, b); err != nil {
			return err
		}
		if w.failures() > staleGuards*q.workers() {
			return errStale
		}
		return nil
	})
}

// guard returns the guard of a batch. ok is false if the plan has not seen the log of the group that serves its keys now.
func (w *writer) guard(b *batch) (since client.Since, ok bool) {
	since = b.since()
	if spansDatabases(b.entries) {
		since.OtherDBs = map[int][]string{}
	}
	owner := w.view.owners[b.entries[0].shard]
	if owner == nil || w.view.unsure[b.entries[0].shard] {
		return since, false
	}
	for _, e := range b.entries {
		if w.watchesMerge(b, e) {
			since.Keys = append(since.Keys, e.key)
		}
		if int(e.db) == since.DB {
			since.Keys = append(since.Keys, e.watchedName())
		} else {
			since.OtherDBs[int(e.db)] = append(since.OtherDBs[int(e.db)], e.watchedName())
		}
	}
	for _, e := range b.watched {
		if !e.merges && int(e.db) == since.DB && (!w.view.sharded() || e.shard == b.entries[0].shard) {
			since.Keys = append(since.Keys, e.key)
		}
	}
	since.Group = owner.id
	since.Slot, ok = w.view.seen[owner.id]
	return since, ok
}

// writeSolo writes a batch with one large value, or one merge.
func (w *writer) writeSolo(ctx context.Context, b *batch) error {
	e, write := b.entries[0], w.drafts.restore
	if e.merges {
		write = w.drafts.merge
	}
	e.compares = w.rounds > watchedFieldRounds && e.mayCompare()
	defer w.record(b)
	guard, ok := w.guard(b)
	if !ok {
		return nil
	}
	executed, err := write(ctx, e, guard)
	return w.conclude(e, executed, err)
}

// conclude settles a key that is written or refused, and returns any other error.
func (w *writer) conclude(e *entry, executed bool, err error) error {
	if refusal, ok := errors.AsType[refusedError](err); ok {
		w.settle(e, refusal)
		return nil
	}
	if executed {
		w.settle(e, nil)
	}
	return err
}

func (w *writer) writeBatch(ctx context.Context, b *batch) error {
	defer w.record(b)
	guard, ok := w.guard(b)
	if !ok {
		return nil
	}
	replies, _, err := w.target.writeBatch(ctx, guard, b)
	switch {
	case isRefusal(err) && (len(b.entries) == 1 || b.parts == 1 && b.isOneUnit() && b.entries[0].unit.refusal != nil):
		for _, e := range b.entries {
			w.settle(e, err)
		}
	case isRefusal(err) && b.isOneUnit():
		b.entries[0].unit.refusal = err
	case isRefusal(err): // too much work for one command; smaller ones follow
	case errors.Is(err, client.ErrReplyNotKept): // the log tells
	case err != nil:
		return err
	}
	for i, reply := range replies {
		w.settleByReply(b.entries[i], reply)
	}
	return nil
}

// settleByReply settles a key that has taken one command.
func (w *writer) settleByReply(e *entry, reply client.Value) {
	if e.copies && (reply.IsNull() || verdict.CodeOf(reply.Err()) == "BUSYKEY") {
		w.settle(e, refusedError{errNameTaken})
	} else {
		w.settle(e, reply.Err())
	}
}

// settle records that the group has taken or refused a key.
func (w *writer) settle(e *entry, refusal error) {
	e.settled = true
	e.refused = refusal != nil
	switch {
	case refusal == nil:
		w.tally.written(e)
		if e.merges && e.lost.leftOut+e.taken > e.announced {
			w.tally.find(e.finding(Unplanned, "a client has written %s during the undo, and its values stay; "+adviceInto, cli.Count(e.lost.leftOut+e.taken-e.announced, "lost element")))
		}
	case errors.Is(refusal, errNameTaken):
		w.tally.find(e.finding(Conflict, "%v", refusal))
	case w.hasDraft(e):
		w.tally.find(e.finding(Refused, "the group does not take its former value: %v; if another undo has run meanwhile, repeat the command", refusal))
	default:
		w.tally.find(e.finding(Refused, "the group does not take its former value: %v", refusal))
	}
}

// record counts the outcome of a batch, and shows the progress.
func (w *writer) record(b *batch) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var settled int64
	for _, e := range b.entries {
		if e.settled {
			settled++
		}
	}
	w.failed += int64(len(b.entries)) - settled
	if settled == 0 {
		w.streak++
		return
	}
	w.written += settled
	w.streak = 0
	w.progress(w.written)
}

func (w *writer) failures() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.streak
}

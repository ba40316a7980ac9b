package undo

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"diskv/client"
	"diskv/cmd/diskvctl/internal/importer"
	"diskv/cmd/internal/history"
	"diskv/internal/redis/ingest"
	"diskv/internal/redis/rdb"
	"diskv/internal/redis/resp"
	"diskv/kv"
)

// A large collection fits into no command. So it grows as a draft under another name, and a guarded RENAME makes it
// appear at once. If that guard fails, the draft waits for the next round.

// draftLife is the time after its last piece at which the draft of a killed undo expires.
const draftLife = time.Hour

// draft describes the pieces of a large value.
type draft struct {
	kind          rdb.Kind
	length, dated int64 // elements, and those that may expire meanwhile
}

// pieces passes the commands that build the former value of an entry under the name of its draft.
func pieces(e *entry, limits ingest.Options, send func(args [][]byte) error) (d draft, _ error) {
	if loss, found := e.sealedLoss(); found {
		return sealedPieces(e, loss, send)
	}
	payload, err := e.payload()
	if err != nil {
		return d, err
	}
	name := []byte(draftOf(e))
	err = rdb.ReadPayload(bytes.NewReader(payload), int64(len(payload)), rdb.Record{DB: int(e.db), Key: name}, func(r *rdb.Record) error {
		d.kind = r.Value.Kind
		d.length += int64(ingest.Length(&r.Value))
		for _, date := range r.Value.Dates {
			d.dated += min(date, 1)
		}
		for args := range limits.Piece(name, r) {
			if err := send(args); err != nil {
				return err
			}
		}
		return nil
	})
	return d, err
}

// drafts builds and publishes large values, one at a time.
type drafts struct {
	target *target
	limits ingest.Options
	begun  map[*entry]built
	seen   seenDrafts
}

// draftKey names the drafts of one key.
type draftKey struct {
	db     uint8
	prefix string
}

// seenDrafts has the drafts that exist at the end of the log, with their memory by their names.
type seenDrafts map[draftKey]map[string]int64

// note follows the drafts that a write builds, publishes or removes.
func (s seenDrafts) note(w *history.Write) {
	for c := range w.Changes() {
		if !history.IsUndoHelper(c.Key) {
			continue
		}
		name := string(c.Key)
		prefix, _, found := strings.Cut(name, draftInfix)
		key := draftKey{uint8(c.DB), prefix}
		switch {
		case !found:
		case !c.After.Exists():
			delete(s[key], name)
		case s[key] == nil:
			s[key] = map[string]int64{name: memoryOf(c.After)}
		default:
			s[key][name] = memoryOf(c.After)
		}
		if len(s[key]) == 0 {
			delete(s, key)
		}
	}
}

// of returns the drafts of a key.
func (s seenDrafts) of(e *entry) map[string]int64 { return s[draftKey{e.db, helperPrefix(e)}] }

// errDraftGone is the refusal for a draft that has vanished while it grew.
var errDraftGone = errors.New("eviction or another undo has removed its draft")

// built describes a draft that this run has begun.
type built struct {
	complete bool
	merges   bool // it has the elements for a merge
	length   int64
}

// refusedError is the reason why the group does not take one value.
type refusedError struct{ error }

func (r refusedError) Unwrap() error { return r.error }

// send executes commands on the draft of an entry, and returns the replies.
func (d *drafts) send(ctx context.Context, e *entry, commands ...[][]byte) ([]client.Value, error) {
	replies, _, err := d.target.transact(ctx, client.Since{DB: int(e.db), Name: e.mark()}, commands)
	if isRefusal(err) {
		return nil, refusedError{err}
	}
	if err != nil {
		return nil, err
	}
	if err := firstError(replies); err != nil {
		return nil, refusedError{err}
	}
	return replies, nil
}

// build writes the draft of an entry. It deletes those of other runs, which may have been killed. A live run notices that.
func (d *drafts) build(ctx context.Context, e *entry) error {
	name := draftOf(e)
	keep := resp.Words("PEXPIRE ? ?", name, draftLife.Milliseconds())
	commands, cost := [][][]byte{resp.Words("DEL ?", name)}, 0
	for other := range d.seen.of(e) {
		commands = append(commands, resp.Words("DEL ?", other))
	}
	d.begun[e] = built{}
	continues := false // the first command tells whether the draft still exists
	flush := func(last ...[][]byte) ([]client.Value, error) {
		replies, err := d.send(ctx, e, append(commands, last...)...)
		if err == nil && continues && replies[0].Int == 0 {
			return nil, refusedError{errDraftGone}
		}
		commands, cost = [][][]byte{keep}, 0
		continues = true
		return replies, err
	}
	whole, err := pieces(e, d.limits, func(args [][]byte) (err error) {
		if cost > 0 && cost+costOf(args) > batchBytes {
			_, err = flush(keep)
		}
		commands = append(commands, args)
		cost += costOf(args)
		return err
	})
	if err != nil {
		return err
	}
	replies, err := flush(keep, resp.Words("? ?", importer.LengthCommand(whole.kind), name))
	if err != nil {
		return err
	}
	length := replies[len(replies)-1]
	if length.Int > whole.length || length.Int < whole.length-whole.dated {
		return refusedError{fmt.Errorf("%d elements became %d: a client has changed the draft", whole.length, length.Int)}
	}
	d.begun[e] = built{complete: true, merges: e.merges, length: length.Int}
	return nil
}

// publication returns the commands that give the draft of an entry its deadline and its name.
func publication(e *entry) [][][]byte {
	name := draftOf(e)
	date := resp.Words("PERSIST ?", name)
	if e.deadline != 0 {
		date = resp.Words("PEXPIREAT ? ?", name, e.deadline)
	}
	if e.copies {
		return [][][]byte{date, resp.Words("RENAMENX ? ?", name, e.key), resp.Words("DEL ?", name)}
	}
	return [][][]byte{date, resp.Words("RENAME ? ?", name, e.key)}
}

// restore builds the draft of an entry unless it is complete, and publishes it under a guard.
func (d *drafts) restore(ctx context.Context, e *entry, guard client.Since) (executed bool, _ error) {
	if err := d.ensure(ctx, e); err != nil {
		return false, err
	}
	b := &batch{entries: []*entry{e}}
	b.add(e, publication(e)...)
	replies, executed, err := d.target.writeBatch(ctx, guard, b)
	if err != nil || !executed {
		return false, err
	}
	return d.published(e, replies)
}

// ensure builds the draft of an entry, unless it is complete and still has what the entry needs.
func (d *drafts) ensure(ctx context.Context, e *entry) error {
	if e.merges && e.lostType == kv.TypeList && len(e.lost.writes) > mostWrites {
		return refusedError{fmt.Errorf("more than %d writes have removed its elements: merge shorter ranges, the newest first", mostWrites)}
	}
	if b := d.begun[e]; b.complete && b.merges == e.merges && (!e.merges || b.length == int64(e.lost.length())) {
		return nil
	}
	return d.build(ctx, e)
}

// published forgets a draft after its publication, and returns whether the key has got it.
func (d *drafts) published(e *entry, replies []client.Value) (bool, error) {
	delete(d.begun, e)
	if e.copies && firstError(replies) == nil && replies[1].Int == 0 {
		return false, refusedError{errNameTaken}
	}
	return firstError(replies) == nil, nil // otherwise the draft has expired, and the next round decides anew
}

// discardTimeout limits the cleaning up, which also follows an interrupt.
const discardTimeout = 5 * time.Second

// discard deletes the unpublished drafts. Those that it misses expire.
func (d *drafts) discard(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), discardTimeout)
	defer cancel()
	for e := range d.begun {
		_, _ = d.send(ctx, e, resp.Words("DEL ?", draftOf(e)))
	}
	clear(d.begun)
}

// draftCommands returns one of each kind of the commands that restore a large value or merge, with short arguments.
func draftCommands(e *entry, limits ingest.Options) ([][][]byte, error) {
	const shortWord = 128
	name, seen := draftOf(e), map[string]bool{}
	commands := publication(e)
	switch {
	case e.merges && !needsDraft(e.lostType):
		return firstStep(e, addCommands(e, e.lost.elements[:1])...), nil
	case e.merges:
		commands = firstStep(e, mergeCommand(e, 0))
	}
	commands = append(commands, resp.Words("DEL ?", name), resp.Words("PEXPIRE ? 1", name))
	whole, err := pieces(e, limits, func(args [][]byte) error {
		if kind := string(args[0]); !seen[kind] {
			seen[kind] = true
			var short [][]byte
			for _, arg := range args[:min(len(args), shortWord)] {
				short = append(short, bytes.Clone(arg[:min(len(arg), shortWord)]))
			}
			commands = append(commands, short)
		}
		return nil
	})
	return append(commands, resp.Words("? ?", importer.LengthCommand(whole.kind), name)), err
}

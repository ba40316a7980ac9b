package importer

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"time"

	"diskv/cmd/diskvctl/internal/compare"
	"diskv/internal/data/stream"
	"diskv/internal/redis/ingest"
	"diskv/internal/redis/rdb"
	"diskv/kv"
	"diskv/shard"
)

// draftLife is the time after its last piece at which an abandoned draft expires.
const draftLife = 24 * time.Hour

// lengthCommands has the command that counts like [ingest.Length] for each kind.
var lengthCommands = map[rdb.Kind]string{
	rdb.KindString: "STRLEN", rdb.KindList: "LLEN", rdb.KindSet: "SCARD", rdb.KindHash: "HLEN", rdb.KindZSet: "ZCARD", rdb.KindStream: "XLEN",
	rdb.KindModule: "EXISTS",
}

// LengthCommand returns the command that counts a value of a kind like [ingest.Length].
func LengthCommand(kind rdb.Kind) string { return lengthCommands[kind] }

// largeKey is a key that arrives in pieces. They build a draft under another name, so that
// nobody sees a part of the value, and a broken import leaves no part under the name.
type largeKey struct {
	rdb.Record // without the value
	kind       rdb.Kind
	draft      []byte
	// summary replaces the draft if the name is taken.
	summary *compare.Summary

	length, dated int64      // elements so far, and those that may expire meanwhile
	listBytes     int64      // in a check: of the elements that a block can take
	commands      [][][]byte // of the next step
	cost          int
	refusal       error // only the worker uses it
}

// draftName returns a name in the shard of a key. A repeated import finds and removes the draft.
func draftName(key []byte, sharded bool) []byte {
	id, tag := shard.Of(key), 0
	for sharded && shard.Of(strconv.AppendInt(make([]byte, 0, 8), int64(tag), 10)) != id {
		tag++
	}
	sum := sha256.Sum256(key)
	return fmt.Appendf(nil, "%s{%d}:%x", kv.ImportPrefix, tag, sum[:16])
}

func (r *run) beginLarge(record *rdb.Record) error {
	k := &largeKey{Record: *record, kind: record.Value.Kind, draft: draftName(record.Key, r.small.sharded)}
	k.Value, r.large = rdb.Value{}, k
	if r.target != nil && !r.Replace {
		taken, err := r.target.do(r.ctx, k.DB, false, [][]byte{[]byte("EXISTS"), k.Key})
		if err != nil {
			return err
		}
		if taken.Int > 0 {
			k.summary = new(compare.Summary)
			return nil
		}
	}
	k.commands = append(k.commands, k.onDraft("DEL"))
	return nil
}

func (k *largeKey) onDraft(name string, args ...string) [][]byte {
	return append([][]byte{[]byte(name), k.draft}, words(args...)...)
}

func (r *run) addLarge(record *rdb.Record) error {
	if record.First {
		if err := r.beginLarge(record); err != nil {
			return err
		}
	}
	k := r.large
	if record.Last {
		r.large = nil
	}
	if s := record.Value.Stream; s != nil && k.summary == nil && slices.ContainsFunc(s.Groups, hasConsumers) {
		r.found(Finding{Note: ingest.Note{DB: k.DB, Key: k.Key, Text: "the idle times of its consumers begin anew"}})
	}
	switch {
	case k.summary != nil:
		k.summary.Add(record, r.now)
		if record.Last {
			return r.submit(r.largeSteps, func() error { return r.compareLarge(k) })
		}
		return nil
	case r.Check:
		r.checkPiece(k, record)
		return nil
	}
	k.length += int64(ingest.Length(&record.Value))
	for _, date := range record.Value.Dates {
		k.dated += min(date, 1)
	}
	for args := range r.filter.Piece(k.draft, record) {
		cost := keyOverhead
		for _, arg := range args {
			cost += len(arg) + keyOverhead/2
		}
		if k.cost > 0 && k.cost+cost > r.target.transactionBytes() {
			if err := r.sendPieces(k, false); err != nil {
				return err
			}
		}
		k.commands, k.cost = append(k.commands, args), k.cost+cost
	}
	if record.Last {
		return r.sendPieces(k, true)
	}
	return nil
}

func hasConsumers(g stream.GroupContent) bool { return len(g.Consumers) > 0 }

func (r *run) compareLarge(k *largeKey) error {
	theirs, err := r.target.summaries(k.DB, [][]byte{k.Key}, time.Now().UnixMilli())
	if err == nil {
		r.judge(k.DB, k.Key, k.Expiry, k.summary, &theirs[0])
	}
	return err
}

// sendPieces has the worker add the gathered commands to the draft, and publish it after the last ones.
func (r *run) sendPieces(k *largeKey, last bool) error {
	commands := append([][][]byte{k.onDraft("EXISTS")}, k.commands...) // the first one selects the shard
	commands = append(commands, k.onDraft("PEXPIRE", fmt.Sprint(draftLife.Milliseconds())), k.onDraft(LengthCommand(k.kind)))
	k.commands, k.cost = nil, 0
	return r.submit(r.largeSteps, func() error {
		var length int64
		if k.refusal == nil {
			replies, err := r.target.write(r.ctx, k.DB, commands...)
			if err != nil {
				return err
			}
			for _, reply := range replies {
				k.refusal, length = cmp.Or(k.refusal, reply.Err()), reply.Int
			}
		}
		if !last {
			return nil
		}
		return r.publish(k, length)
	})
}

// publish gives a draft with a length its name and its date.
func (r *run) publish(k *largeKey, length int64) error {
	if k.refusal == nil && (length > k.length || length < k.length-k.dated) {
		k.refusal = fmt.Errorf("%d elements became %d: the source repeats some, or eviction or another import has changed the draft", k.length, length)
	}
	if k.refusal != nil {
		r.refuse(k.DB, k.Key, k.Offset, k.refusal)
		return r.discard(k)
	}
	date, rename := k.onDraft("PERSIST"), k.onDraft("RENAMENX", string(k.Key))
	if k.Expiry != 0 {
		date = k.onDraft("PEXPIREAT", fmt.Sprint(k.Expiry))
	}
	if r.Replace {
		rename = k.onDraft("RENAME", string(k.Key))
	}
	replies, err := r.target.write(r.ctx, k.DB, date, rename, k.onDraft("DEL"))
	switch {
	case err != nil:
		return err
	case replies[0].Err() != nil:
		r.refuse(k.DB, k.Key, k.Offset, fmt.Errorf("the key has another expiry now: %w", replies[0].Err()))
	case replies[1].Err() != nil && (k.Expiry != 0 && k.Expiry <= time.Now().Add(dateTolerance).UnixMilli() || k.dated == k.length): // the draft is gone
		r.count(&r.report.Expired, 1)
	case replies[1].Err() != nil:
		r.refuse(k.DB, k.Key, k.Offset, replies[1].Err())
	case r.Replace || replies[1].Int == 1:
		r.count(&r.report.Imported, 1)
	default:
		r.found(Finding{Conflict: true, Note: ingest.Note{DB: k.DB, Key: k.Key, Text: "it has appeared in the target during the import"}})
	}
	return nil
}

func (r *run) discard(k *largeKey) error {
	_, err := r.target.do(r.ctx, k.DB, true, k.onDraft("DEL"))
	return err
}

// abandonLarge removes the draft of an unfinished key.
func (r *run) abandonLarge() {
	if k := r.large; k != nil && k.summary == nil && !r.Check {
		_ = r.submit(r.largeSteps, func() error { return r.discard(k) })
	}
	r.large = nil
}

package importer

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"diskv/client"
	"diskv/cmd/diskvctl/internal/compare"
	"diskv/internal/ingest"
	"diskv/internal/rdb"
	"diskv/internal/verdict"
)

var (
	wordSet, wordDate, wordIfFree          = []byte("SET"), []byte("PXAT"), []byte("NX")
	wordRestore, wordAbsolute, wordReplace = []byte("RESTORE"), []byte("ABSTTL"), []byte("REPLACE")
)

func (r *run) sendBatch(b *batch) error {
	if r.Check {
		return r.submit(r.jobs, func() error { return r.checkBatch(b) })
	}
	return r.submit(r.jobs, func() error {
		defer r.small.recycle(b)
		b.sort()
		for { // a repetition finds the keys present
			if err := r.writeBatch(b); !errors.Is(err, client.ErrReplyNotKept) {
				return err
			}
		}
	})
}

// creation returns the command that creates an item. It uses the memory of args, which is empty.
func (b *batch) creation(args [][]byte, it *item, replace bool) [][]byte {
	if !it.isString {
		args = append(args, wordRestore, b.key(it), strconv.AppendInt(nil, it.expiry, 10), b.value(it), wordAbsolute)
		if replace {
			args = append(args, wordReplace)
		}
		return args
	}
	args = append(args, wordSet, b.key(it), b.value(it))
	if it.expiry != 0 {
		args = append(args, wordDate, strconv.AppendInt(nil, it.expiry, 10))
	}
	if !replace {
		args = append(args, wordIfFree)
	}
	return args
}

// writeBatch sends all strings without a date as one command, which is the fastest way. If one
// of their names is taken, they go singly like the other keys.
func (r *run) writeBatch(b *batch) error {
	var single []*item
	b.words = slices.Grow(b.words[:0], 1+2*len(b.items))
	many := append(b.words, []byte("MSETNX"))
	if r.Replace {
		many[0] = []byte("MSET")
	}
	for i := range b.items {
		if it := &b.items[i]; it.isString && it.expiry == 0 {
			many = append(many, b.key(it), b.value(it))
		} else {
			single = append(single, it)
		}
	}
	if len(many) > 1 {
		reply, err := r.target.writeOne(r.ctx, b.db, many)
		switch {
		case err == nil && (r.Replace || reply.Int == 1):
			r.count(&r.report.Imported, len(many)/2)
		case err == nil || isRefusal(err):
			single = b.all()
		default:
			return err
		}
	}
	for part := range slices.Chunk(single, maxSingles) {
		if err := r.writeSingly(b, part); err != nil {
			return err
		}
	}
	return nil
}

// maxSingles keeps the commands of a batch within the limit of a transaction.
const maxSingles = 1024

func (b *batch) all() []*item {
	all := make([]*item, len(b.items))
	for i := range all {
		all[i] = &b.items[i]
	}
	return all
}

func (r *run) writeSingly(b *batch, items []*item) error {
	commands := make([][][]byte, len(items))
	const mostWords = 6 // of a creation
	b.words = slices.Grow(b.words[:0], mostWords*len(items))
	for i, it := range items {
		at := i * mostWords
		commands[i] = b.creation(b.words[at:at:at+mostWords], it, r.Replace)
	}
	replies, err := r.target.write(r.ctx, b.db, commands...)
	if err != nil {
		return err
	}
	var taken []*item
	imported := 0
	for i, it := range items {
		switch err := replies[i].Err(); {
		case replies[i].IsNull() || verdict.CodeOf(err) == codeBusy:
			taken = append(taken, it)
		case err != nil:
			r.refuse(b.db, b.key(it), it.offset, err)
		default:
			imported++
		}
	}
	r.count(&r.report.Imported, imported)
	return r.compareItems(b, taken)
}

func (b *batch) keys(items []*item) [][]byte {
	keys := make([][]byte, len(items))
	for i, it := range items {
		keys[i] = b.key(it)
	}
	return keys
}

// compareItems judges items whose names are taken in the target.
func (r *run) compareItems(b *batch, items []*item) error {
	if len(items) == 0 {
		return nil
	}
	now := time.Now().UnixMilli()
	theirs, err := r.target.summaries(b.db, b.keys(items), now)
	for i := 0; i < len(items) && err == nil; i++ {
		var ours compare.Summary
		err = b.visit(items[i], func(record *rdb.Record) error {
			ours.Add(record, now)
			return nil
		})
		r.judge(b.db, b.key(items[i]), items[i].expiry, &ours, &theirs[i])
	}
	return err
}

// judge counts a key whose name is taken in the target.
func (r *run) judge(db int, key []byte, expiry int64, ours, theirs *compare.Summary) {
	switch difference := compare.Difference(ours, theirs, dateTolerance); {
	case difference == "":
		r.count(&r.report.Present, 1)
	case expiry != 0 && expiry <= time.Now().UnixMilli():
		r.count(&r.report.Expired, 1)
	default:
		r.found(Finding{Conflict: true, Note: ingest.Note{DB: db, Key: key, Text: conflictWords.Replace(difference)}})
	}
}

var conflictWords = strings.NewReplacer(" in A", " in the source", " in B", " in the target")

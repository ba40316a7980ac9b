package importer

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"diskv/client"
	"diskv/cmd/diskvctl/internal/compare"
	"diskv/internal/redis/ingest"
	"diskv/internal/redis/rdb"
	"diskv/internal/redis/verdict"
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

// writeBatch sends the strings without a date together, which is the fastest way, and the other keys singly.
func (r *run) writeBatch(b *batch) error {
	var plain, single []*item
	for i := range b.items {
		if it := &b.items[i]; it.isString && it.expiry == 0 {
			plain = append(plain, it)
		} else {
			single = append(single, it)
		}
	}
	if len(plain) > 0 {
		left, err := r.writeTogether(b, plain)
		if err != nil {
			return err
		}
		single = append(single, left...)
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

// maxPairs bounds one MSETNX. That command first looks up all its keys, and should then still find them in the CPU's cache.
const maxPairs = 64

// spareWords has memory for the arguments of one transaction each.
var spareWords = sync.Pool{New: func() any { return new([][]byte) }}

// borrowWords returns an empty slice with a capacity of at least n. The caller returns it to spareWords.
func borrowWords(n int) *[][]byte {
	words := spareWords.Get().(*[][]byte)
	*words = slices.Grow(*words, n)
	return words
}

// writeTogether sends strings in a few commands. It returns the items of the commands that have met a taken name or a refusal.
func (r *run) writeTogether(b *batch, items []*item) (left []*item, err error) {
	name := []byte("MSETNX")
	if r.Replace {
		name = []byte("MSET")
	}
	parts := slices.Collect(slices.Chunk(items, maxPairs))
	memory := borrowWords(len(parts) + 2*len(items))
	defer spareWords.Put(memory)
	words, commands := *memory, make([][][]byte, len(parts))
	for i, part := range parts {
		start := len(words)
		words = append(words, name)
		for _, it := range part {
			words = append(words, b.key(it), b.value(it))
		}
		commands[i] = words[start:]
	}
	replies, err := r.target.write(r.ctx, b.db, commands...)
	if isRefusal(err) {
		return items, nil
	}
	if err != nil {
		return nil, err
	}
	for i, part := range parts {
		if replies[i].Err() != nil || !r.Replace && replies[i].Int != 1 {
			left = append(left, part...)
		}
	}
	r.count(&r.report.Imported, len(items)-len(left))
	return left, nil
}

func (r *run) writeSingly(b *batch, items []*item) error {
	commands := make([][][]byte, len(items))
	const mostWords = 6 // of a creation
	words := borrowWords(mostWords * len(items))
	defer spareWords.Put(words)
	for i, it := range items {
		at := i * mostWords
		commands[i] = b.creation((*words)[at:at:at+mostWords], it, r.Replace)
	}
	replies, err := r.target.write(r.ctx, b.db, commands...)
	if err != nil {
		return err
	}
	var taken []*item
	imported := 0
	for i, it := range items {
		switch err := replies[i].Err(); {
		case err == nil && !replies[i].IsNull():
			imported++
		case err == nil || verdict.CodeOf(err) == codeBusy:
			taken = append(taken, it)
		default:
			r.refuse(b.db, b.key(it), it.offset, err)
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

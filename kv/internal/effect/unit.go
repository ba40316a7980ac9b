package effect

import (
	"slices"
	"strconv"

	"diskv/internal/redis/backlog"
	"diskv/internal/redis/rdb"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

// chunkBytes is the size at which a unit begins a new chunk. No copy of a unit is much longer.
const chunkBytes = 64 << 10

// unit collects the commands of one commit, which a replica executes atomically. Each unit begins
// and ends in database 0, so a reader may resume after any of them.
type unit struct {
	budget  *work.Budget // for pauses, and see Pay
	limit   int64        // bytes
	charges bool
	terms

	full     [][]byte
	open     []byte
	size     int64 // of full
	commands int
	db       uint8         // of the last command
	first    uint8         // database of the first command
	uses     []backlog.Use // the first one of each feature
	dated    datedHash     // the first one that was stored
	broken   bool          // the feed cannot describe the changes
}

// datedHash is a hash with fields that expire. The zero value is none.
type datedHash struct {
	item keyspace.Item
	db   uint8
}

// terms are the facts of the present batch that decide on the words of its commands.
type terms struct {
	now, wallOffset int64 // ms
	level           release.Level
	dialect         rdb.Dialect  // of the replicas
	modules         rdb.Features // of the replicas
}

// reset empties the unit, and keeps a small buffer.
func (u *unit) reset() {
	if cap(u.open) > 4*chunkBytes {
		u.open = nil
	}
	*u = unit{budget: u.budget, limit: u.limit, charges: u.charges, terms: u.terms, open: u.open[:0], uses: u.uses[:0]}
}

// Use notes that the unit has a feature that some replicas lack. by names its key or library.
func (u *unit) Use(feature rdb.Features, by func() string) {
	if !slices.ContainsFunc(u.uses, func(use backlog.Use) bool { return use.Feature == feature }) {
		u.uses = append(u.uses, backlog.Use{Feature: feature, By: by()})
	}
}

// Offer reports whether the feed has a detail, and then notes its use like [unit.Use]. Replicas that could
// not execute it get the same keys without it.
func (u *unit) Offer(detail rdb.Features, by func() string) bool {
	if !Carries(u.dialect, detail) {
		return false
	}
	u.Use(detail, by)
	return true
}

// Going reports a step of work, and returns false if further commands are useless.
func (u *unit) Going(effort int) bool {
	u.budget.Pass(effort)
	return !u.broken && !u.budget.Dropped()
}

// begin starts a command in a database. The caller adds that many further words.
func (u *unit) begin(db uint8, name string, words int) {
	if u.commands == 0 {
		u.first = db
	} else if db != u.db {
		u.open = appendSelect(u.open, db)
	}
	u.db = db
	u.commands++
	u.open = resp.AppendArray(u.open, 1+words)
	u.Text(name)
}

// command adds a whole command.
func (u *unit) command(db uint8, name string, words ...[]byte) {
	u.begin(db, name, len(words))
	for _, w := range words {
		u.Word(w)
	}
}

// Text adds a word.
func (u *unit) Text(s string) {
	u.open = resp.AppendBulkString(u.open, s)
	u.cut(wordWork + len(s))
}

// Number adds a word of digits.
func (u *unit) Number(n int64) {
	var digits [20]byte
	u.Word(strconv.AppendInt(digits[:0], n, 10))
}

// Word adds a word of any length.
func (u *unit) Word(b []byte) {
	if len(b) <= chunkBytes {
		u.open = resp.AppendBulk(u.open, b)
		u.cut(wordWork + len(b)/2)
		return
	}
	u.BeginWord(len(b))
	u.Part(b)
	u.EndWord()
}

// BeginWord starts a word whose bytes follow in parts.
func (u *unit) BeginWord(length int) { u.open = command.AppendBulkHead(u.open, length) }

// Part adds bytes of the word that BeginWord has started.
func (u *unit) Part(b []byte) {
	for step := range slices.Chunk(b, chunkBytes) {
		if u.broken {
			return
		}
		u.open = append(u.open, step...)
		u.cut(len(step) / 2)
	}
}

// EndWord ends that word.
func (u *unit) EndWord() { u.open = append(u.open, "\r\n"...) }

// cut pays for the last bytes, and closes a full chunk. A unit above its limit keeps no bytes.
func (u *unit) cut(effort int) {
	u.Pay(effort)
	if len(u.open) < chunkBytes {
		return
	}
	u.size += int64(len(u.open))
	u.broken = u.broken || u.size > u.limit
	if u.broken {
		u.full, u.open = nil, u.open[:0]
		return
	}
	u.full, u.open = append(u.full, u.open), make([]byte, 0, chunkBytes+chunkBytes/8)
	u.budget.Pass(chunkBytes)
}

func appendSelect(dst []byte, db uint8) []byte {
	return resp.AppendStrings(resp.AppendArray(dst, 2), "SELECT", strconv.Itoa(int(db)))
}

// moveTo appends the commands to a backlog, several of them as a transaction.
func (u *unit) moveTo(b *backlog.Backlog, keep int64) {
	head := make([]byte, 0, 64)
	if u.first != 0 {
		head = appendSelect(head, u.first)
	}
	if u.commands > 1 {
		head = append(head, "*1\r\n$5\r\nMULTI\r\n"...)
		u.open = append(u.open, "*1\r\n$4\r\nEXEC\r\n"...)
	}
	if u.db != 0 {
		u.open = appendSelect(u.open, 0)
	}
	for _, use := range u.uses {
		b.Mark(use, int64(len(head)+len(u.open))+u.size)
	}
	b.Append(head, keep)
	for i, chunk := range u.full {
		b.Append(chunk, keep)
		u.full[i] = nil
		u.budget.Pass(len(chunk))
	}
	b.Append(u.open, keep)
}

// The limits of a command that adds or removes many elements of a key.
const (
	batchWords = 1024
	batchBytes = 1 << 20
)

// Batch gathers the elements of a key into few commands.
type Batch struct {
	unit *unit
	db   uint8
	name string
	lead [][]byte // the words before the elements, the key first

	Tail    [][]byte // the words after the elements
	Counted bool     // the number of words precedes the elements

	words [][]byte
	bytes int
}

// Add adds the words of one element. They must stay valid until the next flush.
func (b *Batch) Add(element ...[]byte) {
	b.words = append(b.words, element...)
	for _, w := range element {
		b.bytes += len(w)
	}
	if len(b.words) >= batchWords || b.bytes >= batchBytes {
		b.Flush()
	}
}

// Flush records the command for the elements so far, if there are any.
func (b *Batch) Flush() {
	if len(b.words) == 0 {
		return
	}
	u, n := b.unit, len(b.lead)+len(b.words)+len(b.Tail)
	if b.Counted {
		n++
	}
	u.begin(b.db, b.name, n)
	for _, w := range b.lead {
		u.Word(w)
	}
	if b.Counted {
		u.Number(int64(len(b.words)))
	}
	for _, w := range b.words {
		u.Word(w)
	}
	for _, w := range b.Tail {
		u.Word(w)
	}
	b.words, b.bytes = b.words[:0], 0
}

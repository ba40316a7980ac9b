package ingest

import (
	"cmp"
	"fmt"
	"iter"
	"math"
	"slices"
	"strconv"

	"diskv/internal/data/stream"
	"diskv/internal/redis/rdb"
	"diskv/internal/redis/resp"
)

// Builder makes the commands that build a value under a key.
//
// One RESTORE would be simpler, but a large value fits into no argument and into no budget. So a collection
// goes as ordinary commands with some elements each. Imports and followers feed a builder from the parts of
// a file, and diskvlog from a stored value.
type Builder struct {
	Key []byte
	// Send may keep each command. After it has returned false, the builder sends nothing.
	Send func(args [][]byte) bool
	// Portable means that the target may be Redis 7, or a diskv with any level and any limits.
	Portable bool

	stopped bool
}

// Limits of a portable command with several elements. They are far below the work budget and the
// smallest limit on the size of a command.
const (
	portableArguments = 1024
	portableBytes     = 64 << 10
)

// addCommands has the command that adds elements, by the name of their type.
var addCommands = map[string]string{"string": "APPEND", "hash": "HSET", "list": "RPUSH", "set": "SADD", "zset": "ZADD"}

// Piece yields the commands that add a part to a key, without the key's expiry. The caller may
// keep them.
func (o Options) Piece(key []byte, r *rdb.Record) iter.Seq[[][]byte] {
	return func(yield func([][]byte) bool) {
		b, v := &Builder{Key: key, Send: yield}, &r.Value
		switch v.Kind {
		case rdb.KindStream:
			b.Stream(v.Stream, r.Last)
		case rdb.KindModule:
			b.module(v, min(batchBytes, cmp.Or(o.MaxValue, maxValue)))
		case rdb.KindZSet:
			b.add(addCommands[v.TypeName()], scoresAndMembers(v))
		case rdb.KindString, rdb.KindList, rdb.KindSet, rdb.KindHash:
			b.add(addCommands[v.TypeName()], v.Strings)
			b.FieldDates(func(yield func([]byte, int64) bool) {
				for i, date := range v.Dates {
					if !yield(v.Strings[2*i], date) {
						return
					}
				}
			})
		default:
			panic(fmt.Sprintf("ingest: no commands build a value of kind %d", v.Kind))
		}
	}
}

func scoresAndMembers(v *rdb.Value) [][]byte {
	args := make([][]byte, 0, 2*len(v.Strings))
	for i, member := range v.Strings {
		score := v.Scores[i]
		if score == math.Trunc(score) && math.Abs(score) < 1<<53 {
			args = append(args, decimal(int64(score)), member)
		} else {
			args = append(args, strconv.AppendFloat(nil, score, 'g', -1, 64), member)
		}
	}
	return args
}

func (b *Builder) emit(args [][]byte) { b.stopped = b.stopped || !b.Send(args) }

// add sends a command on the key, unless it has no further arguments.
func (b *Builder) add(name string, args [][]byte) {
	if len(args) > 0 {
		b.emit(slices.Concat([][]byte{[]byte(name), b.Key}, args))
	}
}

// command sends the words of a pattern, as in [resp.Words]. The first ? is the key.
func (b *Builder) command(pattern string, values ...any) {
	b.emit(resp.Words(pattern, append([]any{b.Key}, values...)...))
}

// full reports whether a command with some arguments must end before it reaches a size.
func (b *Builder) full(arguments, size int) bool {
	return b.Portable && (arguments >= portableArguments || size > portableBytes)
}

// Restore sends a whole value as a payload. The key must be absent.
func (b *Builder) Restore(payload []byte) { b.command("RESTORE ? 0 ?", payload) }

// Elements sends the elements of a hash, list, set or sorted set, each as the arguments that add it. For
// another type it sends nothing, and returns false.
func (b *Builder) Elements(typeName string, elements iter.Seq[[][]byte]) bool {
	name, known := addCommands[typeName]
	if !known {
		return false
	}
	var batch [][]byte
	size := 0
	for element := range elements {
		more := 0
		for _, word := range element {
			more += len(word)
		}
		if b.full(len(batch), size+more) {
			b.add(name, batch)
			batch, size = batch[:0], 0
		}
		batch, size = append(batch, element...), size+more
	}
	b.add(name, batch)
	return true
}

// FieldDates gives fields their dates in Unix ms, with one command for each run of equal ones. 0 means none.
func (b *Builder) FieldDates(fields iter.Seq2[[]byte, int64]) {
	var run [][]byte
	var shared int64
	size := 0
	flush := func() {
		if len(run) > 0 && shared != 0 {
			b.command("HPEXPIREAT ? ? FIELDS ? ?", decimal(shared), decimal(int64(len(run))), run)
		}
		run, size = run[:0], 0
	}
	for field, date := range fields {
		if date != shared || b.full(len(run), size+len(field)) {
			flush()
		}
		run, shared, size = append(run, field), date, size+len(field)
	}
	flush()
}

// Stream sends entries, and with the last ones the head, the groups and the producers. The dates of consumers
// become the present, because no command sets them. A portable builder needs the whole stream at once.
func (b *Builder) Stream(s *stream.Content, last bool) {
	if b.Portable {
		b.portableStream(s)
		return
	}
	b.entries(s)
	if !last {
		return
	}
	for i := range s.Groups {
		b.command("XGROUP CREATE ? ? 0 MKSTREAM", s.Groups[i].Name)
	}
	b.head(s.Head)
	for i := range s.Groups {
		g := &s.Groups[i]
		b.command("XGROUP SETID ? ? ? ENTRIESREAD ?", g.Name, g.Last, g.Read)
		b.consumers(g)
		for _, p := range g.Pending {
			b.command(claim+" KEEPREF", g.Name, p.Consumer, p.ID, p.Delivered, p.Deliveries)
		}
	}
	b.producers(s)
}

const claim = "XCLAIM ? ? ? 0 ? TIME ? RETRYCOUNT ? FORCE JUSTID"

// portableStream does without KEEPREF. Then only an existing entry can become pending, but a pending entry
// may be deleted. So each group claims placeholders, which then make way for the entries.
func (b *Builder) portableStream(s *stream.Content) {
	reset := func() {
		b.command("XTRIM ? MAXLEN 0")
		b.command("XSETID ? 0")
	}
	if len(s.Entries)+len(s.Groups) == 0 {
		b.command("XADD ? 1 - -")
		reset()
	}
	for i := range s.Groups {
		g := &s.Groups[i]
		b.command("XGROUP CREATE ? ? ? MKSTREAM ENTRIESREAD ?", g.Name, g.Last, g.Read)
		b.consumers(g)
		for _, p := range g.Pending {
			b.command("XADD ? ? - -", p.ID)
			b.command(claim, g.Name, p.Consumer, p.ID, p.Delivered, p.Deliveries)
		}
		reset()
	}
	b.entries(s)
	b.producers(s)
	head := s.Head
	if head.Last.Less(head.MaxDeleted) {
		head.MaxDeleted = head.Last // only feature level 0.1 and Redis 7.0 take a last ID before a deleted one
	}
	b.head(head)
}

func (b *Builder) entries(s *stream.Content) {
	for _, e := range s.Entries {
		b.add("XADD", slices.AppendSeq([][]byte{e.ID.Append(nil)}, e.Fields.All()))
	}
}

func (b *Builder) head(h stream.Head) {
	b.command("XSETID ? ? ENTRIESADDED ? MAXDELETEDID ?", h.Last, h.Added, h.MaxDeleted)
}

func (b *Builder) consumers(g *stream.GroupContent) {
	for _, c := range g.Consumers {
		b.command("XGROUP CREATECONSUMER ? ? ?", g.Name, c.Name)
	}
}

func (b *Builder) producers(s *stream.Content) {
	if s.Window != (stream.Window{}) {
		b.command("XCFGSET ? IDMP-DURATION ? IDMP-MAXSIZE ?", s.Window.Duration, s.Window.Messages)
	}
	for _, m := range s.Messages {
		b.command("XIDMPRECORD ? ? ? ? KEEPREF", m.Producer, m.IID, m.ID)
	}
}

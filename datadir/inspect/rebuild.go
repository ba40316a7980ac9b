package inspect

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"io"
	"strconv"
	"sync"

	"diskv/internal/redis/indexdef"
	"diskv/internal/redis/ingest"
	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/shard"
)

// rebuilder writes the commands that recreate keys in Redis 7 or in diskv.
type rebuilder struct {
	out     io.Writer
	missing bool // see [Selection]
	buf     []byte
	err     error // the first one of out, or of a value
}

func (b *rebuilder) command(pattern string, values ...any) {
	b.send(resp.Words(pattern, values...))
}

func (b *rebuilder) send(args [][]byte) (ok bool) {
	if b.err == nil {
		b.buf = resp.AppendCommand(b.buf[:0], args...)
		_, b.err = b.out.Write(b.buf)
	}
	return b.err == nil
}

func (b *rebuilder) builder(key []byte) *ingest.Builder {
	return &ingest.Builder{Key: key, Send: b.send, Portable: true}
}

// libraries writes libraries of functions, and returns their number.
func (b *rebuilder) libraries(sources []string) int {
	pattern := "FUNCTION LOAD REPLACE ?"
	if b.missing {
		pattern = "FUNCTION LOAD ?"
	}
	for _, source := range sources {
		b.command(pattern, source)
	}
	return len(sources)
}

// indexes writes the definitions of indexes, and returns their number. It begins and ends in database 0.
func (b *rebuilder) indexes(all []indexdef.Definition) int {
	for _, d := range all {
		if d.DB != 0 {
			b.command("SELECT ?", d.DB)
		}
		setAlias := "FT._ALIASADDIFNX"
		if !b.missing {
			setAlias = indexdef.SetAlias
			b.send(indexdef.Command(indexdef.DeleteAlias, d.Name)) // the drop would follow it to another index
			b.send(indexdef.Command(indexdef.Drop, d.Name))
		}
		b.send(d.Commands()[0])
		for _, alias := range d.Aliases {
			b.send(indexdef.Command(setAlias, alias, d.Name))
		}
		if d.DB != 0 {
			b.command("SELECT 0")
		}
	}
	return len(all)
}

// string writes a string. The expiry is a date in ms, or 0.
func (b *rebuilder) string(it *kv.ImageItem, expiry int64) {
	var options [][]byte
	if expiry != 0 {
		options = resp.Words("PXAT ?", expiry)
	}
	if b.missing {
		options = append(options, []byte("NX"))
	}
	b.command("SET ? ? ?", it.Key, it.Value, options)
}

// shardTags has a hash tag for each shard. A key with braces cannot serve as its own tag.
var shardTags = sync.OnceValue(func() map[shard.ID]int {
	tags := make(map[shard.ID]int, shard.Count)
	for n := 0; len(tags) < shard.Count; n++ {
		tags[shard.Of([]byte(strconv.Itoa(n)))] = n
	}
	return tags
})

// collection builds a value under a temporary key of the same shard, and renames it. So
// clients of the target never see or pop a part of it. wallOffset is as for [kv.ImageItem.ExpiryDate].
func (b *rebuilder) collection(it *kv.ImageItem, wallOffset int64) {
	draft := fmt.Sprintf("diskvlog:{%d}:%08x", shardTags()[shard.Of(it.Key)], crc32.ChecksumIEEE(it.Key))
	if !it.Continued {
		b.command("DEL ?", draft)
	}
	build := b.builder([]byte(draft))
	if it.Type == kv.TypeStream {
		build.Stream(it.Collection.Stream(), true)
	} else if !build.Elements(it.Type.String(), it.Collection.Elements()) {
		build.Restore(it.Collection.Payload(wallOffset))
	}
	b.err = cmp.Or(b.err, it.Collection.Err())
	if it.Unfinished {
		return
	}
	if !b.missing {
		b.command("RENAME ? ?", draft, it.Key)
		b.dates(it.Key, it, wallOffset)
		return
	}
	b.dates([]byte(draft), it, wallOffset) // an existing key keeps its own
	b.command("RENAMENX ? ?", draft, it.Key)
	b.command("DEL ?", draft)
}

// dates gives a key the expiries of a collection and of its fields.
func (b *rebuilder) dates(key []byte, it *kv.ImageItem, wallOffset int64) {
	if expiry := it.ExpiryDate(wallOffset); expiry != 0 {
		b.command("PEXPIREAT ? ?", key, expiry)
	}
	b.builder(key).FieldDates(func(yield func([]byte, int64) bool) {
		for field, date := range it.Collection.ExpiryDates(wallOffset) {
			if !yield(field, max(date, 1)) {
				return
			}
		}
	})
}

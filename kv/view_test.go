package kv_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/internal/record"
	"diskv/kv"
	"diskv/shard"
)

// The tests in this file find most under the race detector. `make race` selects them by the
// beginning of their names.

// everyType returns writes of every type and form. All keys begin with a tag. Each round
// changes the values of the earlier ones.
func everyType(tag string, round int) (lines []string) {
	var pairs strings.Builder
	for i := range 150 {
		fmt.Fprintf(&pairs, " %d m%d", i+round, i)
	}
	for line := range strings.Lines(`INCR @n
		APPEND @appended ` + strings.Repeat("a", 100) + `
		SETRANGE @paged 2000# x
		SETBIT @bits # 1
		SET @expiring # EX 100
		PEXPIRE @n 90000#
		PFADD @hll #
		GEOADD @geo 1 2 #
		HSET @hash f# v
		HSET @Hash ...
		RPUSH @list #
		LPUSH @List ...
		RPOP @List 140
		SADD @set #
		SADD @Set ... ...x ` + strings.Repeat("s", 18<<10) + `
		ZADD @zset # m#
		ZADD @Zset ...
		XADD @stream * f #
		XGROUP CREATE @stream g# 0
		XREADGROUP GROUP g# c STREAMS @stream >
		COPY @appended @copy REPLACE
		RENAME @copy @renamed
		DEL @bits
		GET @appended
		EVAL "return redis.call('incrby', KEYS[1], #)" 1 @script`) {
		lines = append(lines, strings.NewReplacer("@", tag, "#", fmt.Sprint(round), "...", pairs.String()).Replace(strings.TrimSpace(line)))
	}
	return lines
}

func (m *machine) mustDo(lines ...string) {
	m.t.Helper()
	for _, line := range lines {
		reply := m.do(line)
		require.NotEqual(m.t, byte('-'), reply[0], "%.60s: %s", line, reply)
	}
}

// imageReaders returns everything that reads an image. Each result describes what it has read.
func imageReaders(image *kv.Image, keys []string) []func() string {
	return []func() string{
		func() string { return fmt.Sprint(record.Digest(image.Records), image.Bytes(), image.Config()) },
		func() string { return fmt.Sprint(image.Verify()) },
		func() string { return string(image.DataDigest()) },
		func() string {
			return fmt.Sprint(image.Libraries(), image.Scripts(), image.HasUsers(), image.ChangedSettings())
		},
		func() string {
			var all []byte
			for _, key := range keys {
				all = append(image.AppendDescription(all, 0, []byte(key)), image.ValueDigest(0, []byte(key))...)
			}
			return string(all)
		},
		func() string {
			var reader kv.ImageReader
			var all []byte
			err := image.Records(func(b []byte) error {
				rec, err := reader.Read(b)
				for _, it := range rec.Items {
					all = fmt.Append(all, string(it.Key), len(it.Value), it.Collection == nil || it.Collection.Check() == nil)
				}
				return err
			})
			return fmt.Sprint(string(all), err)
		},
	}
}

// readBeside requires that readers get the same results before and during writes.
func readBeside(t *testing.T, readers []func() string, write func()) {
	t.Helper()
	var running sync.WaitGroup
	defer running.Wait()
	var want []string
	for _, read := range readers {
		want = append(want, read())
	}
	for i, read := range readers {
		running.Go(func() { assert.Equal(t, want[i], read(), "reader %d", i) })
	}
	write()
}

func keysOf(t *testing.T, m *machine) (keys []string) {
	t.Helper()
	for _, v := range read(t, []byte(m.do("KEYS *"))).Elems {
		keys = append(keys, string(v.Str))
	}
	return keys
}

func TestConcurrentReadersOfImages(t *testing.T) {
	m := newMachine(t)
	for round, more := range []string{
		"DBSIZE", "DISKV.SETTINGS maxmemory-policy allkeys-lfu", "DISKV.ACL SETUSER u on", "MOVE list 1", "SWAPDB 0 1",
		`FUNCTION LOAD "#!lua name=lib\nredis.register_function('f', function() return 1 end)"`,
		once(kv.NewSessionID(epoch, 1), 1, "n", "INCR n"), "SCRIPT FLUSH", "FUNCTION FLUSH", "FLUSHALL",
	} {
		readBeside(t, imageReaders(m.store.Image(), keysOf(t, m)), func() {
			m.mustDo(everyType("", round+1)...)
			m.mustDo(more)
		})
	}
}

// One group sends a shard and another receives it, while both serve a second shard.
func TestConcurrentReadersOfMigrations(t *testing.T) {
	moving, other := shard.Of([]byte("m")), shard.Of([]byte("b"))
	c := configs(func(c *shard.Config) {
		give(1, 0, shard.Count-1)(c)
		give(2, other, other)(c)
	}, give(2, moving, moving))
	a, b := newGroup(t, 1), newGroup(t, 2)
	a.take(c[1], c[0])
	b.take(c[1], c[0])
	a.mustDo(everyType("{m}", 1)...)
	a.mustDo(once(kv.NewSessionID(epoch, 1), 1, "{m}n", "INCR {m}n"))
	a.take(c[2], nil)
	b.take(c[2], nil)
	a.freeze(2, 2, 0)
	out, _ := a.store.Shards().Outgoing(2, 2, 0)
	for round := 1; len(b.store.Migration().Incoming) > 0; round++ {
		cursor := b.store.Migration().Incoming[0].Cursor
		chunk := func() string {
			chunk, err := out.Chunk(cursor, 8<<10)
			if err != nil {
				return err.Error() // the install refuses it
			}
			return string(chunk)
		}
		readers := append(imageReaders(a.store.Image(), keysOf(t, a)), imageReaders(b.store.Image(), keysOf(t, b))...)
		readBeside(t, append(readers, chunk), func() {
			require.Equal(t, "+OK\r\n", b.apply(kv.MigrationFormat.AppendInstall(nil, 2, 1, []byte(chunk()))))
			a.mustDo(everyType("{a}", round)...)
			b.mustDo(everyType("{b}", round)...)
			a.mustDo(once(kv.NewSessionID(epoch, 1), 1+round, "{a}n", "INCR {a}n"))
		})
	}
	b.mustDo(everyType("{m}", 2)...)
}

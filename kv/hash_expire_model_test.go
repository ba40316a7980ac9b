package kv_test

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/shard"
	"diskv/tests/support/size"
)

// modelField is a field of a fieldModel. Its date is in ms; 0: never.
type modelField struct {
	value string
	date  int64
}

// fieldModel predicts the replies of the commands on hashes. Its fields vanish at their dates.
type fieldModel struct {
	*machine
	random *rand.Rand
	names  []string
	hashes map[string]map[string]modelField
}

// withLastHash returns a name whose hash is ffffffff, which a hash with dates stores apart.
func withLastHash(prefix string) string {
	sum := crc32.Checksum([]byte(prefix), crc32.MakeTable(crc32.Castagnoli))
	return string(binary.LittleEndian.AppendUint32([]byte(prefix), ^sum))
}

func (m *fieldModel) millis() int64 { return m.now / int64(time.Millisecond) }

func (m *fieldModel) ask(words ...string) string {
	a := make([][]byte, len(words))
	for i, word := range words {
		a[i] = []byte(word)
	}
	return m.doArgs(a)
}

func (m *fieldModel) expect(want string, words ...string) {
	m.t.Helper()
	require.Equal(m.t, want, m.ask(words...), "%.200q", words)
}

// settle removes the expired fields and the empty hashes.
func (m *fieldModel) settle() {
	for key, h := range m.hashes {
		maps.DeleteFunc(h, func(_ string, f modelField) bool { return f.date != 0 && f.date <= m.millis() })
		if len(h) == 0 {
			delete(m.hashes, key)
		}
	}
}

func (m *fieldModel) someNames() (names []string) {
	for range 1 + m.random.IntN([]int{1, 4, 40}[m.random.IntN(3)]) {
		names = append(names, m.names[m.random.IntN(len(m.names))])
	}
	return names
}

func number[T int | int64](n T) string { return fmt.Sprintf(":%d\r\n", n) }

// perField expects one element for each name. each may change the field, and removes it with a past date.
func (m *fieldModel) perField(h map[string]modelField, absent string, each func(f *modelField) string, words ...string) {
	names := m.someNames()
	want := fmt.Sprintf("*%d\r\n", len(names))
	for _, name := range names {
		f, found := h[name]
		if !found {
			want += absent
			continue
		}
		want += each(&f)
		h[name] = f
		if f.date != 0 && f.date <= m.millis() {
			delete(h, name)
		}
	}
	m.expect(want, slices.Concat(words, []string{"FIELDS", strconv.Itoa(len(names))}, names)...)
}

func (m *fieldModel) step() {
	keys := []string{"{h}1", "{h}2", "{h}3"}
	key, other := keys[m.random.IntN(3)], keys[m.random.IntN(3)]
	existed := m.hashes[key] != nil
	if !existed {
		m.hashes[key] = map[string]modelField{}
	}
	h, date := m.hashes[key], m.millis()+m.random.Int64N(40)-3
	at := strconv.FormatInt(date, 10)
	value := func(f *modelField) string { return string(resp.AppendBulkString(nil, f.value)) }
	switch m.random.IntN(16) {
	case 0, 1, 2, 3:
		m.set(key, date)
	case 4, 5:
		option := []string{"NX", "XX", "GT", "LT"}[m.random.IntN(4)]
		m.perField(h, ":-2\r\n", func(f *modelField) string {
			if !map[string]bool{"NX": f.date == 0, "XX": f.date != 0, "GT": f.date != 0 && date > f.date, "LT": f.date == 0 || date < f.date}[option] {
				return ":0\r\n"
			}
			f.date = date
			if date <= m.millis() {
				return ":2\r\n"
			}
			return ":1\r\n"
		}, "HPEXPIREAT", key, at, option)
	case 6:
		m.perField(h, ":-2\r\n", func(f *modelField) string {
			had := min(f.date, 1)
			f.date = 0
			return number(2*had - 1)
		}, "HPERSIST", key)
	case 7:
		m.perField(h, "_\r\n", func(f *modelField) string {
			f.date = date
			return value(f)
		}, "HGETEX", key, "PXAT", at)
	case 8:
		m.perField(h, "_\r\n", func(f *modelField) string {
			f.date = 1
			return value(f)
		}, "HGETDEL", key)
	case 9:
		names, before := m.someNames(), len(h)
		for _, name := range names {
			delete(h, name)
		}
		m.expect(number(before-len(h)), append([]string{"HDEL", key}, names...)...)
	case 10:
		name := m.someNames()[0]
		n, _ := strconv.Atoi(h[name].value)
		h[name] = modelField{strconv.Itoa(n + 1), h[name].date}
		m.expect(number(n+1), "HINCRBY", key, name, "1")
	case 11:
		m.move(key, other, existed)
	case 12:
		m.perField(h, ":-2\r\n", func(f *modelField) string {
			if f.date == 0 {
				return ":-1\r\n"
			}
			return number(f.date)
		}, "HPEXPIRETIME", key)
	default:
		m.sleep(time.Duration(m.random.IntN(8)) * time.Millisecond)
	}
	m.settle()
	m.compare(key)
}

func (m *fieldModel) set(key string, date int64) {
	h, before := m.hashes[key], len(m.hashes[key])
	way, names := m.random.IntN(5), m.someNames()
	var pairs []string
	for _, name := range names {
		f := modelField{strconv.Itoa(m.random.IntN(1000)), []int64{0, h[name].date, date, date, date}[way]}
		h[name], pairs = f, append(pairs, name, f.value)
	}
	words := []string{"HSETEX", key, "PXAT", strconv.FormatInt(date, 10)}
	switch way {
	case 0:
		m.expect(number(len(h)-before), append([]string{"HSET", key}, pairs...)...)
		return
	case 1:
		words = []string{"HSETEX", key, "KEEPTTL"}
	}
	m.expect(":1\r\n", slices.Concat(words, []string{"FIELDS", strconv.Itoa(len(names))}, pairs)...)
}

// move passes a hash to another key, or deletes it.
func (m *fieldModel) move(key, other string, existed bool) {
	h := m.hashes[key]
	switch way := m.random.IntN(3); {
	case !existed || key == other:
		m.expect(number(min(len(h), 1)), "DEL", key)
		clear(h)
	case way == 0:
		m.expect("+OK\r\n", "RENAME", key, other)
		m.hashes[other], m.hashes[key] = h, nil
	case way == 1:
		m.expect("+OK\r\n", "RESTORE", other, "0", m.elements(m.ask("DUMP", key))[0], "REPLACE")
		m.hashes[other] = maps.Clone(h)
	default:
		m.expect(":1\r\n", "COPY", key, other, "REPLACE")
		m.hashes[other] = maps.Clone(h)
	}
}

// elements returns the strings in a reply, in their order.
func (m *fieldModel) elements(reply string) (all []string) {
	for reply != "" {
		head, rest, _ := strings.Cut(reply, "\r\n")
		reply = rest
		if head[0] == '$' {
			n, err := strconv.Atoi(head[1:])
			require.NoError(m.t, err)
			all, reply = append(all, rest[:n]), rest[n+2:]
		}
	}
	return all
}

// compare reads a hash in every way.
func (m *fieldModel) compare(key string) {
	h, want, got := m.hashes[key], map[string]string{}, map[string]string{}
	for name, f := range h {
		want[name] = f.value
	}
	for pair := range slices.Chunk(m.elements(m.ask("HGETALL", key)), 2) {
		got[pair[0]] = pair[1]
	}
	require.Equal(m.t, want, got)
	m.expect(number(len(h)), "HLEN", key)
	m.expect(number(min(len(h), 1)), "EXISTS", key)
	m.expect(number(len(m.hashes)), "CLUSTER", "COUNTKEYSINSLOT", "11694")
	if m.random.IntN(8) > 0 {
		return
	}
	names := slices.Sorted(maps.Keys(h))
	var scanned []string
	for cursor := "00"; cursor != "0"; {
		page := m.elements(m.ask("HSCAN", key, cursor, "NOVALUES", "COUNT", "7"))
		cursor, scanned = page[0], append(scanned, page[1:]...)
	}
	require.Equal(m.t, names, slices.Sorted(slices.Values(scanned)))
	require.Equal(m.t, names, slices.Sorted(slices.Values(m.elements(m.ask("HRANDFIELD", key, "1000")))))
	require.ElementsMatch(m.t, slices.Collect(maps.Keys(m.hashes)), m.elements(m.ask("KEYS", "{h}*")))
	require.NoError(m.t, m.store.CheckCollections())
}

// clog gives the store so many expired fields that those of the model stay for some commands. One
// field has no date, because the store would otherwise remove the key at once.
func (m *machine) clog(fields int) {
	m.do("HSET clog stays 1")
	words := args(m.t, fmt.Sprintf("HSETEX clog PX 1 FIELDS %d", fields))
	for i := range fields {
		words = append(words, strconv.AppendInt(nil, int64(i), 10), nil)
	}
	require.Equal(m.t, ":1\r\n", m.doArgs(words))
}

func TestFieldsWithDatesFollowTheModel(t *testing.T) {
	for seed, names := range []int{3, 12, 60, 400} {
		m := &fieldModel{machine: newMachine(t).atSecondLevel(), random: rand.New(rand.NewPCG(uint64(seed), 24)), hashes: map[string]map[string]modelField{}}
		m.names = []string{"", withLastHash("\x01"), withLastHash("\x00a")}
		for i := len(m.names); i < names; i++ {
			m.names = append(m.names, "field"+strconv.Itoa(i))
		}
		m.ask("SET", "ballast", strings.Repeat("x", 8000)) // the account of bytes is exact within one percent
		start, from := copyOf(t, m.store), len(m.log)
		for round := range 8 {
			if round == 3 || round%2 == 1 && size.Full() {
				m.clog(20_000)
				m.sleep(20 * time.Millisecond)
				m.settle()
			}
			for range size.Pick(40, 100) {
				m.step()
			}
			for step := range m.store.Compact() {
				step()
			}
			kv.RequireInvariants(t, m.store)
			if round == 4 {
				m.store = copyOf(t, m.store)
			}
		}
		replay(start, start.Slot(), m.log[from:])
		require.Equal(t, m.store.Digest(), start.Digest(), "the state follows from the log alone")
	}
}

func TestDatesOfFieldsAreUndone(t *testing.T) {
	m := newMachine(t).atSecondLevel()
	for i := range 300 {
		m.do(fmt.Sprintf("HSETEX h EX %d FIELDS 1 f%d v", 100+i, i))
	}
	m.do("DISKV.SETTINGS command-time-limit 5")
	memory := m.store.Memory()
	require.Contains(t, m.do(`EVAL "redis.call('HEXPIRE','h',1,'FIELDS',1,'f7') redis.call('HEXPIRE','h',0,'FIELDS',1,'f0')`+
		` redis.call('HPERSIST','h','FIELDS',2,'f1','f7') redis.call('FLUSHALL') while true do end" 0`), "command-time-limit")
	require.InDelta(t, memory, m.store.Memory(), 1000, "the script may be cached")
	m.requireReplies([][2]string{{"HTTL h FIELDS 3 f0 f1 f7", "*3 :100 :101 :107"}})
	require.Zero(t, m.store.Counts().ExpiredFields)
	require.NoError(t, m.store.CheckCollections())
	kv.RequireInvariants(t, m.store)
}

func TestDatesOfFieldsFollowTheirDatabase(t *testing.T) {
	m := newMachine(t).atSecondLevel()
	m.do("HSETEX moved PX 10 FIELDS 1 a 1")
	m.do("MOVE moved 1")
	m.do("HSETEX swapped PX 20 FIELDS 1 a 1")
	m.do("SWAPDB 0 2")
	m.do("HSETEX flushed PX 5 FIELDS 1 a 1")
	m.do("FLUSHDB")
	require.Equal(t, []kv.DatabaseSize{{Number: 1, Keys: 1, Dated: 1}, {Number: 2, Keys: 1, Dated: 1}}, m.store.Databases())
	kv.RequireInvariants(t, m.store)
	m.sleep(time.Second)
	m.begin()
	require.Zero(t, m.store.Keys())
}

// A field keeps its time to live, although the groups have different log times and the hash takes many chunks.
func TestDatesOfFieldsMigrate(t *testing.T) {
	c := configs(give(1, 0, shard.Count-1), give(2, 0, shard.Count-1))
	a, b := newGroup(t, 1).atSecondLevel(), newGroup(t, 2)
	a.take(c[1], c[0])
	a.do("HSETEX small EX 7 FIELDS 1 a 1")
	for i := range 500 {
		a.do(fmt.Sprintf("HSETEX large EX %d FIELDS 1 f%d v", 10+i, i))
	}
	a.do("EXPIRE large 1000")
	a.take(c[2], nil)
	b.sleep(-time.Hour / 2)
	b.atSecondLevel().take(c[2], c[1])
	b.pull(a, 2000)
	kv.RequireInvariants(t, a.store)
	kv.RequireInvariants(t, b.store)
	b.requireReplies([][2]string{
		{"HTTL small FIELDS 1 a", "*1 :7"},
		{"HEXPIRE large 8 FIELDS 1 f1", "*1 :1"},
		{"HTTL large FIELDS 3 f0 f1 f499", "*3 :10 :8 :509"},
	})
	b.sleep(20 * time.Second)
	b.requireReplies([][2]string{{"HLEN large", ":489"}, {"DBSIZE", ":1"}, {"TTL large", ":980"}})
	require.NoError(t, b.store.CheckCollections())
	kv.RequireInvariants(t, b.store)
}

// brief returns a reply on one line.
func brief(reply string) string { return strings.Join(strings.Fields(reply), " ") }

func (m *machine) requireReplies(steps [][2]string) {
	m.t.Helper()
	for _, step := range steps {
		require.Equal(m.t, step[1], brief(m.do(step[0])), step[0])
	}
}

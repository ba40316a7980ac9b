package bloom_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/redis/rdb"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/internal/sys/collector"
	"diskv/kv"
	"diskv/tests/support/kvtest"
)

func machine(t *testing.T) *kvtest.Machine {
	t.Helper()
	m := kvtest.New(t)
	m.Store.RaiseLevel(release.Current)
	return m
}

// chunks returns the iterator and the data of each chunk.
func chunks(m *kvtest.Machine, key string) (all [][][]byte) {
	for iterator := int64(0); ; {
		reply := kvtest.Read(m.T, []byte(m.Do(fmt.Sprint("BF.SCANDUMP ", key, " ", iterator))))
		if iterator = reply.Elems[0].Int; iterator == 0 {
			return all
		}
		all = append(all, [][]byte{strconv.AppendInt(nil, iterator, 10), reply.Elems[1].Str})
	}
}

func load(m *kvtest.Machine, key string, chunk ...[]byte) string {
	return m.DoArgs(append([][]byte{[]byte("BF.LOADCHUNK"), []byte(key)}, chunk...))
}

// The example in Redis' documentation of BF.SCANDUMP.
var (
	documentedHeader = golden.Hex(`
		0100000000000000 01000000 05000000 02000000        // items, layers, options, expansion
		0800000000000000 4000000000000000 0100000000000000 // bytes, bits, items
		9a9999999999a93f 4af7d49edef01840                  // error, bits per item
		05000000 0a00000000000000 00                       // hashes, capacity, exponent`)
	documentedBits = golden.Hex("0108008000042000")
)

func TestBytesAreThoseOfRedis(t *testing.T) {
	m := machine(t)
	m.Expect("BF.RESERVE k 0.1 10", "+OK", "BF.ADD k item1", "#t")
	require.Equal(t, [][][]byte{{[]byte("1"), documentedHeader}, {[]byte("9"), documentedBits}}, chunks(m, "k"))
	payload := m.Dump("k")
	require.Equal(t, golden.Hex(`07 813016e5a289bef804  0201 0201 0205 0202
		020a 049a9999999999a93f 0205 044af7d49edef01840 024040 0200 05 08 0108008000042000 0201  00`), payload[:len(payload)-10])

	m.Do("BF.ADD default a")
	want := make([]byte, 1152/8)
	for _, bit := range []int{172, 257, 462, 539, 752, 829, 1034, 1119} {
		want[bit/8] |= 1 << (bit % 8)
	}
	require.Equal(t, want, chunks(m, "default")[1][1])
}

func TestCommands(t *testing.T) {
	machine(t).Expect(
		"BF.EXISTS k a", "#f", "BF.CARD k", ":0", "BF.INFO k", "-ERR not found", "BF.INSERT k NOCREATE ITEMS a", "-ERR not found",
		"BF.RESERVE k 1 10", "-ERR error rate must be", "BF.RESERVE k x 10", "-ERR bad error rate", "BF.RESERVE k 0.1 0", "-ERR capacity must be",
		"BF.RESERVE k 0.1 10 EXPANSION 2 NONSCALING", "-Nonscaling filters cannot expand", "BF.RESERVE k 0.000001 1000000000", "-ERR the filter would exceed 512 MiB",
		"BF.RESERVE k 0.001 2000", "+OK", "BF.RESERVE k 0.1 1", "-ERR item exists", "TYPE k", "+MBbloom--",
		"BF.MADD k a b a", "*3|#t|#t|#f", "BF.MEXISTS k b c", "*2|#t|#f",
		"BF.INFO k", "%5|+Capacity|:2000|+Size|:4056|+Number of filters|:1|+Number of items inserted|:2|+Expansion rate|:2",
		"BF.INFO k error", "%1|+Error rate|,0.001", "BF.INFO k x", "-Invalid information value",
		"BF.DEBUG k", "|bytes:3960 bits:31680 hashes:11 hashwidth:64 capacity:2000 size:2 ratio:0.0005",
		"BF.INSERT full CAPACITY 2 NONSCALING ITEMS a b c d", "*3|#t|#t|-ERR non scaling filter is full", "BF.ADD full a", "#f", "BF.ADD full c", "-ERR non scaling",
		"BF.INFO full EXPANSION", "rate|_", "BF.INFO full MAXSCALEDCAPACITY", ":2",
		"BF.INSERT grown CAPACITY 1 EXPANSION 3 TIGHTENING 0.5 VALIDATESCALETO 1000 ITEMS a b c d e", "*5", "BF.INFO grown", ":13|+Size",
		"BF.INSERT v EXPANSION 1 VALIDATESCALETO 1000000 ITEMS a", "-ERR the filter cannot reach", "BF.INSERT v SEED s ITEMS a", "have no SEED",
		"BF.INSERT v TIGHTENING 0.9 ITEMS a", "TIGHTENING is 0.5", "BF.INSERT v CAPACITY 1 ITEMS", "-ERR wrong number", "BF.INSERT v X ITEMS a", "-Unknown argument",
		"BF.LOADCHUNK v 9 x", "-ERR not found", "BF.LOADCHUNK v 1 x", "-ERR received bad data", "BF.LOADCHUNK k 9999 x", "no link found", "BF.LOADCHUNK k 3962 xy", "Too big",
		"SET s v", "+OK", "BF.ADD s a", "-WRONGTYPE", "BF.CARD s", "-WRONGTYPE", "BF.INFO s", "-WRONGTYPE", "BF.EXISTS s a", "#f", "DBSIZE", ":4",
		`EVAL "return {redis.call('bf.add', 'k', 'a'), redis.call('bf.exists', 'k', 'a'), redis.call('bf.info', 'k', 'items')}" 0`, "*3|:0|:1|*1|:2")
}

func TestEvents(t *testing.T) {
	m := machine(t)
	do := m.Listen()
	m.Do("DISKV.SETTINGS notify-keyspace-events EA")
	require.Equal(t, []string{"bloom.reserve k", "bloom.add k", ""}, []string{do("BF.RESERVE k 0.1 5"), do("BF.ADD k a"), do("BF.ADD k a")})
}

// The filter has all items of a plain set and few others, through growth, undo, images, chunks, payloads and the feed.
func TestFilterForgetsNothingWhereverItGoes(t *testing.T) {
	m, random, taken := machine(t), rand.New(rand.NewPCG(1, 2)), []string(nil)
	m.Do("DISKV.FEED seed")
	cursor, _ := m.Store.Feed().Seek(m.Store.Feed().End())
	m.Expect("BF.INSERT k TIGHTENING 0.5 CAPACITY 300 VALIDATESCALETO 9 ITEMS ITEMS", "#t")
	for step := range 60 {
		var items []string
		for range 1 + random.IntN(200) {
			items = append(items, strconv.Itoa(random.IntN(1<<30)))
		}
		line := "BF.MADD k " + strings.Join(items, " ")
		if step%5 == 0 {
			before := m.Dump("k")
			m.Store.LimitWorkingMemory(8 << 20)
			m.Expect(`EVAL "redis.call(unpack(ARGV)) return ('x'):rep(2^24)" 0 `+line, "-OOM")
			require.Equal(t, before, m.Dump("k"))
		}
		m.Do(line)
		taken = append(taken, items...)
	}
	require.NotContains(t, m.Do("BF.MEXISTS k "+strings.Join(taken, " ")), "#f")
	require.Less(t, strings.Count(m.Do("BF.MEXISTS k x"+strings.Join(taken, " x")), "#t"), len(taken)*15/1000)
	m.Expect("BF.INFO k FILTERS", ":5", "BF.RESERVE large 0.01 1000000", "+OK", "BF.MADD large a b c", "*3", "COPY large copy", ":1")

	var feed []byte
	for end := m.Store.Feed().End().Offset; cursor.Offset() < end; {
		feed = append(feed, cursor.Next(end)...)
	}
	require.NotContains(t, string(feed), "TIGHTENING")
	replica, loaded, restored := machine(t), machine(t), machine(t)
	for commands := resp.NewCommandReader(bytes.NewReader(feed), resp.Options{}); ; {
		args, err := commands.ReadCommand()
		if err != nil {
			break
		}
		replica.DoArgs(args)
	}
	for _, key := range []string{"k", "large", "copy"} {
		for _, chunk := range chunks(m, key) {
			require.Equal(t, "+OK\r\n", load(loaded, key, chunk...))
		}
		require.Equal(t, "+OK\r\n", restored.RestoreKey(key, m.Dump(key)))
	}
	for _, s := range []*kv.Store{replica.Store, loaded.Store, restored.Store, kvtest.CopyOf(t, m.Store)} {
		require.NoError(t, s.CheckCollections())
		require.Equal(t, m.Store.Image().DataDigest(), s.Image().DataDigest())
	}
}

func TestFiltersOfValkeyAreRefusedByName(t *testing.T) {
	v := rdb.Value{Kind: rdb.KindModule, Module: &rdb.Module{Name: "bloomfltr", Version: 1}}
	require.Contains(t, machine(t).RestoreKey("k", v.Encode()), "diskv has no module type bloomfltr")
}

func TestAnItemCostsTheSameInAnyLargeFilter(t *testing.T) {
	m := machine(t)
	price := func(key string, capacity int) int64 {
		m.Expect(fmt.Sprint("BF.RESERVE ", key, " 0.01 ", capacity), "+OK")
		before := m.Store.Work()
		m.Expect("BF.ADD "+key+" a", "#t")
		return m.Store.Work() - before
	}
	require.InEpsilon(t, price("a", 100_000), price("b", 10_000_000), 0.2)
}

func FuzzLoadedHeadersCanBeUsed(f *testing.F) {
	f.Add(documentedHeader)
	f.Fuzz(func(t *testing.T, header []byte) {
		m := machine(t)
		m.Store.LimitWorkingMemory(1 << 20)
		if load(m, "k", []byte("1"), header) != "+OK\r\n" {
			return
		}
		if reply := m.Do("BF.MADD k a b"); !strings.Contains(reply, "-") {
			m.Expect("BF.MEXISTS k a b", "#t|#t")
		}
		m.Do("BF.INFO k MAXSCALEDCAPACITY")
		require.NoError(t, m.Store.CheckCollections())
	})
}

func BenchmarkAdd(b *testing.B) {
	for _, capacity := range []int{1_000_000, 100_000_000} {
		b.Run(strconv.Itoa(capacity), func(b *testing.B) {
			s := kv.New()
			s.Begin(1, 1)
			s.RaiseLevel(release.Current)
			s.Apply(nil, (&kv.Command{Args: resp.Words("BF.RESERVE k 0.01 ?", capacity)}).Append(nil))
			b.ReportAllocs()
			before, n := s.Work(), 0
			for b.Loop() {
				n++
				s.Begin(s.Slot()+1, 1) // much work in one slot would stall the store
				s.Apply(nil, (&kv.Command{Args: resp.Words("BF.ADD k ?", n)}).Append(nil))
			}
			b.ReportMetric(float64(s.Work()-before)/float64(n), "work/op")
		})
	}
}

func TestTheCountOfItemsSaturates(t *testing.T) {
	m := machine(t)
	require.Equal(t, "+OK\r\n", load(m, "k", []byte("1"), append(golden.Hex("ffffffffffffff3f"), documentedHeader[8:]...)))
	m.Expect("BF.ADD k a", "#t", "BF.CARD k", ":4611686018427387903")
	require.NoError(t, m.Store.CheckCollections())
	require.Equal(t, "+OK\r\n", m.RestoreKey("copy", m.Dump("k")))
}

func TestBitsAreSetInPlace(t *testing.T) {
	const items = 2000
	m := machine(t)
	m.Expect("FT.CREATE i SCHEMA t TAG", "OK", "BF.RESERVE f 0.001 1000000", "OK")
	add := func(prefix string) (allocated int) {
		args := kvtest.Args(t, "BF.MADD f")
		for i := range items {
			args = append(args, fmt.Append(nil, prefix, i))
		}
		command := (&kv.Command{Args: args}).Append(nil)
		before := collector.ReadHeap().Allocated
		m.Store.Apply(nil, command)
		return int(collector.ReadHeap().Allocated - before)
	}
	add("a")
	add("b")
	require.Less(t, min(add("c"), add("d"), add("e")), 200*items) // a collection in between adds the allocations of others

	want := chunks(m, "f")
	m.Store.LimitWorkingMemory(16 << 20)
	m.Expect(`EVAL "for i = 1, 100 do redis.call('BF.ADD', 'f', i) end string.rep('x', 1e8)" 0`, "OOM", "COPY f copy", "1")
	add("d")
	require.Equal(t, want, chunks(m, "copy"), "neither undone nor later bits")
	image := m.Store.Image()
	records := kvtest.Records(t, image)
	add("e")
	require.Equal(t, records, kvtest.Records(t, image))
}

func BenchmarkAddThousand(b *testing.B) {
	for _, capacity := range []int{100_000, 20_000_000} {
		b.Run(strconv.Itoa(capacity), func(b *testing.B) {
			s := kv.New()
			s.RaiseLevel(release.Current)
			s.Begin(1, 1)
			s.Apply(nil, (&kv.Command{Args: resp.Words("BF.RESERVE k 0.001 ?", capacity)}).Append(nil))
			b.ReportAllocs()
			for b.Loop() {
				s.Begin(s.Slot()+1, 1)
				args := resp.Words("BF.MADD k")
				for i := range uint64(1000) {
					args = append(args, strconv.AppendUint(nil, 1000*s.Slot()+i, 10))
				}
				s.Apply(nil, (&kv.Command{Args: args}).Append(nil))
			}
		})
	}
}

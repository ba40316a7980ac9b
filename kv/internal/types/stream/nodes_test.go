package stream_test

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/tests/support/kvtest"
)

// The numbers are those of Valkey 9.1: the greatest length of the stream, and the sum of its lengths after each addition.
func TestApproximateTrimmingKeepsAsManyEntriesAsRedis(t *testing.T) {
	lengths := func(level release.Level, fields func(i int) string) (longest, sum int64) {
		m := kvtest.New(t)
		m.Store.RaiseLevel(level)
		for i := 1; i <= 400; i++ {
			m.Do(fmt.Sprintf("XADD s MAXLEN ~ 20 %d-0 %s", 1000+7*i, fields(i)))
			n := kvtest.Read(t, []byte(m.Do("XLEN s"))).Int
			longest, sum = max(longest, n), sum+n
		}
		return longest, sum
	}
	growing := func(i int) string {
		if i <= 30 {
			return "data x"
		}
		return "data " + strings.Repeat("x", 5000)
	}
	mixed := func(i int) string {
		if i%3 == 0 {
			return fmt.Sprint("event added jobId ", i)
		}
		return fmt.Sprintf("event completed jobId %d returnvalue '%s'", i, strings.Repeat("x", i*37%700))
	}
	for name, c := range map[string]struct {
		fields       func(int) string
		longest, sum int64
	}{
		"tiny":    {func(int) string { return "f v" }, 119, 25900},
		"equal":   {func(int) string { return "data " + strings.Repeat("x", 300) }, 32, 10078},
		"growing": {growing, 49, 8245},
		"mixed":   {mixed, 36, 10446},
	} {
		longest, sum := lengths(release.MeasuredNodes, c.fields)
		require.Equal(t, []int64{c.longest, c.sum}, []int64{longest, sum}, name)
	}
	longest, _ := lengths(release.Fourth, growing)
	require.EqualValues(t, 119, longest, "an old log takes the size of the oldest entry for all")
}

func TestATrimThatRemovesNothingDoesNotPayForEachField(t *testing.T) {
	price := func(fields string) int64 {
		m := kvtest.New(t)
		m.Store.RaiseLevel(release.MeasuredNodes)
		for range 60 {
			m.Do("XADD s * " + fields)
		}
		before := m.Store.Work()
		m.Expect("XTRIM s MAXLEN ~ 10", ":0")
		return m.Store.Work() - before
	}
	require.Equal(t, price("f "+strings.Repeat("v", 13)), price("a 1 b 2 c 3 d 4"))
}

// A member that has just started remembers no measurement, and must agree with one that does.
func TestApproximateTrimmingDoesNotDependOnEarlierMeasurements(t *testing.T) {
	m, rnd, sum := kvtest.New(t), rand.New(rand.NewPCG(1, 2)), crc32.NewIEEE()
	m.Store.RaiseLevel(release.MeasuredNodes)
	shape, id := 0, 0
	fields := func() string {
		return [...]string{
			"f v", fmt.Sprint("a ", id*id, " b -7 c 007"), fmt.Sprintf("e%d added jobId %d", id%2, id),
			"data x" + strings.Repeat("x", rnd.IntN(200)), strings.Repeat("a_long_name_of_a_sensor 1 ", 10), "data x" + strings.Repeat("x", id%20/19*5000),
		}[shape]
	}
	for range 12000 {
		id++
		line := fmt.Sprintf("XADD s MAXLEN ~ 10 %d-1 %s", id*9, fields())
		switch rnd.IntN(400) {
		case 0, 1:
			shape = rnd.IntN(6)
		case 2:
			line, id = "DEL s", 0 // the IDs return with other fields
		case 3, 4, 5:
			line = fmt.Sprintf("XDEL s %d-1", max(id-rnd.IntN(60), 1)*9)
		case 6:
			line = fmt.Sprint("XTRIM s MAXLEN ", rnd.IntN(80))
		case 7, 8, 9, 10:
			line = fmt.Sprint("XTRIM s MAXLEN ~ ", rnd.IntN(80))
		case 11:
			line = fmt.Sprintf("XSETID s %d-1 ENTRIESADDED %d", id*9, 1000+rnd.IntN(100))
		}
		before := m.Store.Work()
		reply := m.Do(line)
		fmt.Fprint(sum, reply, m.Store.Work()-before, m.Do("XLEN s"))
	}
	require.Equal(t, uint32(0x8bc6ae16), sum.Sum32(), "the replies and prices of release 0.5, which measures all entries each time")
}

// BenchmarkCappedXADD adds to a full stream, as BullMQ does with its events.
func BenchmarkCappedXADD(b *testing.B) {
	for _, entry := range [][2]string{
		{"tiny", "f v"}, {"event", "event completed jobId 123456 returnvalue null prev active"}, {"large", "data " + strings.Repeat("x", 300)},
		{"sensors", strings.Repeat("sensor_1 42 ", 10)},
	} {
		for _, level := range []release.Level{release.Fourth, release.MeasuredNodes} {
			b.Run(fmt.Sprint(entry[0], "/", level), func(b *testing.B) {
				s := kv.New()
				s.RaiseLevel(level)
				r, _ := kv.Commands().Resolve(kvtest.Args(b, "XADD s MAXLEN ~ 1000 * "+entry[1]))
				p, _ := kv.PrepareResolved(r, 0, &kv.Scratch{Level: level})
				p.Command.MaxValue = 8 << 20
				encoded := p.Command.Append(nil)
				var slot uint64
				var reply []byte
				add := func() {
					slot++
					s.Begin(slot, kvtest.Epoch+int64(slot)*int64(time.Millisecond))
					reply = s.Apply(reply[:0], encoded)
				}
				for range 1000 {
					add()
				}
				for b.Loop() {
					add()
				}
				require.EqualValues(b, '$', reply[0], string(reply))
			})
		}
	}
}

package stream_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/tests/kvtest"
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

// BenchmarkCappedXADD adds to a full stream, as BullMQ does with its events.
func BenchmarkCappedXADD(b *testing.B) {
	for _, entry := range [][2]string{
		{"tiny", "f v"}, {"event", "event completed jobId 123456 returnvalue null prev active"}, {"large", "data " + strings.Repeat("x", 300)},
	} {
		for _, level := range []release.Level{release.Fourth, release.MeasuredNodes} {
			b.Run(fmt.Sprint(entry[0], "/", level), func(b *testing.B) {
				s := kv.New()
				s.RaiseLevel(level)
				r, _ := kv.Commands().Resolve(kvtest.Args(b, "XADD s MAXLEN ~ 1000 * "+entry[1]))
				p, _ := r.Prepare(0, &kv.Scratch{Level: level})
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

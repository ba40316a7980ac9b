package kv_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"diskv/internal/release"
	"diskv/kv"
)

// BenchmarkCollections measures commands for one element of a collection that has had 150,000 writes.
func BenchmarkCollections(b *testing.B) {
	value := strings.Repeat("v", 100)
	for _, load := range []struct{ fill, run string }{
		{"LPUSH k " + value, "LPUSH k " + value},
		{"LPUSH k " + value, "RPOPLPUSH k k"},
		{"LPUSH k " + value, "RPOP k"},
		{"HSET k # " + value, "HSET k # " + value},
		{"HSET k # " + value, "HGET k #"},
		{"SADD k m#", "SADD k m#"},
		{"ZADD k # m#", "ZADD k # m#"},
		{"XADD k * f " + value, "XADD k * f " + value},
	} {
		b.Run(strings.Fields(load.run)[0], func(b *testing.B) {
			const batch = 50
			s, rnd := kv.New(), rand.New(rand.NewPCG(1, 2))
			s.RaiseLevel(release.Second)
			commands := func(text string, n int) (all [][]byte) {
				for range n {
					var c kv.Command
					for word := range strings.FieldsSeq(text) {
						if head, random := strings.CutSuffix(word, "#"); random {
							word = fmt.Sprintf("%s%012d", head, rnd.IntN(1_000_000))
						}
						c.Args = append(c.Args, []byte(word))
					}
					all = append(all, c.Append(nil))
				}
				return all
			}
			var reply []byte
			apply := func(all [][]byte) {
				for ; len(all) > 0; all = all[min(batch, len(all)):] {
					s.Begin(s.Slot()+1, int64(s.Slot())*100_000)
					s.Prefetch(all[:min(batch, len(all))])
					for _, c := range all[:min(batch, len(all))] {
						reply = s.Apply(reply[:0], c)
					}
				}
			}
			apply(commands(load.fill, 150_000))
			run := commands(load.run, b.N)
			b.ReportAllocs()
			b.ResetTimer()
			apply(run)
		})
	}
}

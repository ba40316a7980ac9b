package kv

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv/internal/keyspace"
)

func encodeLine(format string, a ...any) []byte {
	return (&Command{Args: bytes.Fields(fmt.Appendf(nil, format, a...))}).Append(nil)
}

// crowdedStore returns a store that is large enough for a prefetch. It has the even keys of keyIn.
func crowdedStore() *Store {
	s := New()
	s.Begin(1, 0)
	for n := 0; s.Keys() <= 2*keyspace.CachedKeys; n += 2 {
		s.Apply(nil, encodeLine("SET %s %d", keyIn(n), n))
	}
	return s
}

func keyIn(n int) string { return fmt.Sprintf("{%d}%d", n%251, n) }

func TestQueriesAfterAPrefetchSeeThePresentState(t *testing.T) {
	told, plain, chance := crowdedStore(), crowdedStore(), rand.New(rand.NewPCG(1, 2))
	for round := range 300 {
		var keys []string
		var queries [][]byte
		for range 16 {
			keys = append(keys, keyIn(chance.IntN(3)+251*chance.IntN(40)))
			queries = append(queries, encodeLine("GET %s", keys[len(keys)-1]))
		}
		told.Prefetch(queries[:12]) // the others meet results of their neighbours
		require.NotEmpty(t, told.caches.prefetch.results.list)
		changes := [][]byte{
			encodeLine("SET %s %d PX 1", keys[3], round), encodeLine("DEL %s %s %s %s", keys[4], keys[5], keys[6], keys[7]),
			encodeLine("MSET %s 1 %s 2 %s 3 %s 4", keys[4], keys[5], keys[6], keys[7]),
		}
		for _, s := range []*Store{told, plain} {
			switch step := round % 5; {
			case step < len(changes):
				s.Apply(nil, changes[step])
			case step == len(changes):
				s.Begin(uint64(round), int64(round)*nanosPerMilli)
			}
		}
		for _, q := range queries {
			want, _ := plain.Query(nil, 0, q)
			got, _ := told.Query(nil, 0, q)
			require.Equal(t, string(want), string(got))
		}
	}
}

func TestGetAllocatesNothing(t *testing.T) {
	s, reply := crowdedStore(), make([]byte, 0, 1024)
	queries := [][]byte{encodeLine("GET %s", keyIn(2)), encodeLine("GET %s", keyIn(3))}
	require.Zero(t, testing.AllocsPerRun(10, func() {
		s.Prefetch(queries)
		reply, _ = s.Query(reply[:0], 0, queries[0])
		reply, _ = s.Query(reply, 0, queries[1])
	}))
	require.Equal(t, "$1\r\n2\r\n_\r\n", string(reply))
}

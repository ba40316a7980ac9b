package kv

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/record"
	"diskv/internal/release"
	"diskv/internal/state/cold"
)

func mustApply(t *testing.T, s *Store, words ...string) string {
	t.Helper()
	var args [][]byte
	for _, w := range words {
		args = append(args, []byte(w))
	}
	p, refusal := Prepare(args)
	require.Nil(t, refusal)
	reply := string(s.Apply(nil, p.Command.Append(nil)))
	require.NotEqual(t, byte('-'), reply[0], reply)
	return reply
}

// variedImage has many shards, one shard of several records and nodes, and items of several parts.
func variedImage(t *testing.T) (s *Store, records [][]byte) {
	t.Helper()
	s = New()
	s.RaiseLevel(release.Current)
	s.Begin(1, 1e9)
	mustApply(t, s, "FT.CREATE", "index", "PREFIX", "1", "hash", "SCHEMA", "a", "TEXT", "b", "NUMERIC")
	value := strings.Repeat("v", 200)
	for i := range 1500 {
		n := fmt.Sprint(i)
		mustApply(t, s, "SET", "{one}"+n, value, "PX", fmt.Sprint(1000+i*7919%1500))
		mustApply(t, s, "HSET", "hash"+n, "a", n, "b", n)
		mustApply(t, s, "RPUSH", "{one}500list", value)
	}
	mustApply(t, s, "HEXPIRE", "hash7", "100", "FIELDS", "1", "a")
	mustApply(t, s, "SET", "long", strings.Repeat(value, 6000))
	m := s.Image()
	m.IncludePostings()
	require.NoError(t, m.Records(func(b []byte) error {
		records = append(records, bytes.Clone(b))
		return nil
	}))
	return s, records
}

// shuffled returns a source that runs its jobs in a random order, and overwrites each record as early as it may.
func shuffled(records [][]byte, keeps int, rng *rand.Rand) record.Source {
	var given [][]byte
	var jobs []func()
	next := func() ([]byte, error) {
		if old := len(given) - 1 - keeps; old >= 0 {
			clear(given[old])
		}
		if len(given) == len(records) {
			return nil, io.EOF
		}
		given = append(given, bytes.Clone(records[len(given)]))
		return given[len(given)-1], nil
	}
	start := func(job func()) (wait func()) {
		done := false
		jobs = slices.Insert(jobs, rng.IntN(len(jobs)+1), func() {
			job()
			done = true
		})
		return func() {
			for ; !done; jobs = jobs[1:] {
				jobs[0]()
			}
		}
	}
	return record.Source{Next: next, Keeps: keeps, Start: start}
}

func TestRestoreDoesNotDependOnTheOrderOfItsJobs(t *testing.T) {
	s, records := variedImage(t)
	rng := rand.New(rand.NewPCG(1, 1))
	var restored []*Store
	for _, keeps := range []int{0, 1, 7} {
		got, err := RestoreFrom(cold.Config{}, shuffled(records, keeps, rng), RestoreBounds{})
		require.NoError(t, err)
		require.Equal(t, s.Digest(), got.Digest())
		require.Equal(t, s.Memory(), got.Memory())
		require.Contains(t, mustApply(t, got, "FT.SEARCH", "index", "@a:77 @b:[70 80]", "NOCONTENT"), "hash77")
		restored = append(restored, got)
	}
	for _, each := range append(restored, s) {
		each.Begin(2, 2e9+100e6) // the first keys expire
		mustApply(t, each, "LINSERT", "{one}500list", "BEFORE", strings.Repeat("v", 200), "x")
		require.Equal(t, ":2\r\n", mustApply(t, each, "DEL", "hash1", "{one}1499"))
	}
	for _, got := range restored {
		require.Equal(t, s.Digest(), got.Digest())
	}

	refused := 0
	for i := 1; i+1 < len(records); i++ {
		wrong := slices.Clone(records)
		wrong[i] = wrong[i][:len(wrong[i])-i%2]
		wrong = slices.Delete(wrong, i+1, i+2)
		_, alone := Restore(shuffled(wrong, 0, rng).Next)
		_, err := RestoreFrom(cold.Config{}, shuffled(wrong, 7, rng), RestoreBounds{})
		require.Equal(t, fmt.Sprint(alone), fmt.Sprint(err))
		if errors.Is(err, ErrRecord) {
			refused++
		}
	}
	require.Greater(t, refused, len(records)/2)

	_, err := RestoreFrom(cold.Config{}, shuffled(records, 7, rng), RestoreBounds{Memory: 100 * s.Memory()})
	require.ErrorIs(t, err, errRestoreLimit, "it has an index")
}

package list_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/kvtest"
)

func TestLargeListsMatchASlice(t *testing.T) {
	m, rnd := kvtest.New(t), rand.New(rand.NewPCG(1, 2))
	element := func() string { return strings.Repeat("e", 1+rnd.IntN(1+rnd.IntN(40))) }
	var want []string
	for range 40 {
		added := make([]string, 3000-len(want))
		for i := range added {
			added[i] = element()
		}
		m.Do("LPUSH l " + strings.Join(added, " "))
		slices.Reverse(added)
		want = append(added, want...)

		victim, count := element(), rnd.IntN(400)-200
		m.Do(fmt.Sprintf("LREM l %d %s", count, victim))
		if count < 0 {
			slices.Reverse(want)
		}
		removed := 0
		want = slices.DeleteFunc(want, func(e string) bool {
			if e == victim {
				removed++
			}
			return e == victim && (count == 0 || removed <= max(count, -count))
		})
		if count < 0 {
			slices.Reverse(want)
		}
		i := rnd.IntN(len(want))
		m.Do(fmt.Sprintf("LINSERT l AFTER %s new", want[i]))
		want = slices.Insert(want, slices.Index(want, want[i])+1, "new")
		m.Do(fmt.Sprintf("LSET l %d set", i))
		want[i] = "set"
		m.Do("LTRIM l 70 -2")
		m.Do("RPOP l 99")
		want = want[70 : len(want)-100]
		var got []string
		for _, e := range kvtest.Read(t, []byte(m.Do("LRANGE l 0 -1"))).Elems {
			got = append(got, string(e.Str))
		}
		require.Equal(t, want, got)
	}
	require.Equal(t, m.Store.Digest(), kvtest.CopyOf(t, m.Store).Digest())
}

func TestListGoldenBytes(t *testing.T) {
	m := kvtest.New(t)
	m.Do(`RPUSH l head "" x`)
	require.Contains(t, string(slices.Concat(kvtest.Records(t, m.Store.Image())...)), "\x04\x00head\x00\x00\x01\x00x")
}

func TestRepliesAreThoseOfNewerServers(t *testing.T) { kvtest.PlayRecordings(t) }

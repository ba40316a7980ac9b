package stream_test

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/kv"
	"diskv/tests/support/kvtest"
)

// addEntries adds the IDs from first to last to the stream x.
func addEntries(m *kvtest.Machine, first, last int) {
	for ; first <= last; first += 1000 {
		require.Equal(m.T, "_\r\n", m.Do(fmt.Sprintf(`EVAL "for i=%d,%d do redis.call('XADD','x',i,'f','v') end" 0`, first, min(first+999, last))))
	}
}

func idList(first, step, n int) (ids []int, text string) {
	for i := range n {
		ids = append(ids, first+i*step)
	}
	return ids, strings.Trim(fmt.Sprint(ids), "[]")
}

// The changes come in runs of any density, so that they share splices in all ways.
func TestPendingEntriesFollowAModel(t *testing.T) {
	const n = 3000
	m, rnd := kvtest.New(t), rand.New(rand.NewPCG(1, 2))
	addEntries(m, 1, n)
	m.Do("XGROUP CREATE x g 0")
	deleted, owners := map[int]bool{}, map[int]string{}
	for step := range 100 {
		first, count, consumer := 1+rnd.IntN(n), 1+rnd.IntN(1<<rnd.IntN(12)), fmt.Sprint("c", rnd.IntN(4))
		ids, list := idList(first, 1+rnd.IntN(20), min(count, 200))
		switch rnd.IntN(8) {
		case 0:
			m.Do("XDEL x " + list)
			for _, id := range ids {
				deleted[id] = true
			}
		case 1, 2:
			m.Do("XACK x g " + list)
			for _, id := range ids {
				delete(owners, id)
			}
		case 3:
			m.Do("XCLAIM x g " + consumer + " 0 " + list + " FORCE")
			for _, id := range ids {
				if owners[id] = consumer; deleted[id] || id > n {
					delete(owners, id)
				}
			}
		case 4:
			m.Do("XGROUP DELCONSUMER x g " + consumer)
			maps.DeleteFunc(owners, func(_ int, owner string) bool { return owner == consumer })
		default:
			m.Do(fmt.Sprint("XGROUP SETID x g ", first-1))
			m.Do(fmt.Sprintf("XREADGROUP GROUP g %s COUNT %d STREAMS x x > 0", consumer, count))
			for id := first; id <= n && count > 0; id++ {
				if !deleted[id] {
					owners[id], count = consumer, count-1
				}
			}
		}
		if step%5 != 4 {
			continue
		}
		var want, got []string
		for _, id := range slices.Sorted(maps.Keys(owners)) {
			want = append(want, fmt.Sprintf("%d-0 %s", id, owners[id]))
		}
		for _, p := range kvtest.Read(t, []byte(m.Do("XPENDING x g - + 9999"))).Elems {
			got = append(got, fmt.Sprintf("%s %s", p.Elems[0].Str, p.Elems[1].Str))
		}
		require.Equal(t, want, got, step)
		require.NoError(t, m.Store.CheckCollections(), step)
		m.Store = kvtest.CopyOf(t, m.Store)
	}
	maps.DeleteFunc(deleted, func(id int, _ bool) bool { return id > n })
	require.Equal(t, fmt.Sprintf(":%d\r\n", n-len(deleted)), m.Do("XLEN x"))
}

func TestLargeStreamFitsTheBudget(t *testing.T) {
	m := kvtest.New(t)
	addEntries(m, 1, 90_000)
	adds := slices.Repeat([][][]byte{kvtest.Args(t, "XADD x * field value other value")}, 10_000)
	require.Equal(t, "*10000", m.DoArgs(kv.TransactionArgs([]byte("x"), nil, adds))[:6])
	_, ids := idList(1, 1, 20_000)
	for _, line := range []string{
		"XRANGE x - +", "XGROUP CREATE x g 0",
		"XREADGROUP GROUP g a COUNT 50000 STREAMS x >", "XREADGROUP GROUP g b STREAMS x >", "XGROUP DELCONSUMER x g b",
		"XREADGROUP GROUP g a COUNT 20000 STREAMS x 0", "XACK x g " + ids, "XAUTOCLAIM x g b 0 - COUNT 5000",
		"XTRIM x MAXLEN 1", "XGROUP DESTROY x g",
	} {
		require.NotEqual(t, "-", m.DoArgs(bytes.Fields([]byte(line)))[:1], "%.50s", line)
	}
}

func TestStreamsUseTheDateOfTheLog(t *testing.T) {
	m := kvtest.New(t)
	m.Store.SetWallOffset(int64(5 * time.Second))
	require.Contains(t, m.Do("XADD x * f v"), "1700000005000-0")
	m.Do("XGROUP CREATE x g 0")
	m.Do("XREADGROUP GROUP g c STREAMS x >")
	m.Sleep(70 * time.Millisecond)
	require.Contains(t, m.Do("XPENDING x g IDLE 70 - + 1"), ":70\r\n:1\r\n")
	require.Contains(t, m.Do("XINFO CONSUMERS x g"), "idle\r\n:70\r\n")
	require.Equal(t, "*0\r\n", m.Do("XCLAIM x g d 71 1700000005000"))
	require.Contains(t, m.Do("XCLAIM x g d 70 1700000005000"), "1700000005000-0")

	m.Store.SetWallOffset(0) // the next leader's clock is slow
	require.Contains(t, m.Do("XADD x * f v"), "1700000005000-1")
	require.Contains(t, m.Do("XPENDING x g - + 1"), ":0\r\n:2\r\n")
}

func TestApproximateTrimmingKeepsFewLargeEntries(t *testing.T) {
	m := kvtest.New(t)
	for range 10 {
		m.Do("XADD x MAXLEN ~ 3 * f " + strings.Repeat("v", 5000))
	}
	require.Equal(t, ":3\r\n", m.Do("XLEN x"))
}

func TestConsumersCannotExhaustTheMemory(t *testing.T) {
	m := kvtest.New(t)
	addEntries(m, 1, 100)
	m.Do("XGROUP CREATE x g 0")
	m.Store.LimitMemory(1)
	require.Contains(t, m.Do("XREADGROUP GROUP g c COUNT 1 STREAMS x >"), "1-0")
	m.Do("XREADGROUP GROUP g " + strings.Repeat("c", 50_000) + " COUNT 50 STREAMS x >")
	require.Contains(t, m.Do("XREADGROUP GROUP g c STREAMS x >"), "-OOM")
	require.Contains(t, m.Do("XCLAIM x g c 0 99 FORCE"), "-OOM")
	require.Contains(t, m.Do("XREADGROUP GROUP g c STREAMS x 0"), "1-0")
	require.Equal(t, ":1\r\n", m.Do("XACK x g 1 99"))
}

func TestEventsOfStreams(t *testing.T) {
	do := kvtest.New(t).Listen()
	for _, step := range [][2]string{
		{"DISKV.SETTINGS notify-keyspace-events Etg", ""},
		{"XGROUP CREATE x g $ MKSTREAM", "xgroup-create x"},
		{"XADD x MAXLEN 0 1 f v", "xadd x, xtrim x"},
		{"XADD x MAXLEN 1 2 f v", "xadd x"},
		{"XGROUP SETID x g 0", "xgroup-setid x"},
		{"XREADGROUP GROUP g a STREAMS x >", "xgroup-createconsumer x"},
		{"XAUTOCLAIM x g b 0 -", "xgroup-createconsumer x"},
		{"XCLAIM x g a 0 2", ""},
		{"XGROUP DELCONSUMER x g a", "xgroup-delconsumer x"},
		{"XGROUP DELCONSUMER x g a", ""},
		{"XDEL x 1", ""},
		{"XDEL x 2", "xdel x"},
		{"XSETID x 2", "xsetid x"},
		{"XGROUP DESTROY x g", "xgroup-destroy x"},
		{"XGROUP DESTROY x g", ""},
	} {
		require.Equal(t, step[1], do(step[0]), step[0])
	}
}

func TestClaimKeepsTheIDOfADeletedEntryOnRequest(t *testing.T) {
	m := kvtest.New(t).Raised()
	m.Expect("XADD s 2-0 f v", "2-0", "XGROUP CREATE s g 0", "OK",
		"XCLAIM s g c 0 1-0 FORCE JUSTID", "*0",
		"XCLAIM s g c 0 1-0 0-0 FORCE JUSTID KEEPREF", "*1",
		"XCLAIM s g d 0 1-0 JUSTID KEEPREF", "*1",
		"XACK s g 1-0", ":1")
	kvtest.CopyOf(t, m.Store)
}

func TestRepliesAreThoseOfNewerServers(t *testing.T) { kvtest.PlayRecordings(t) }

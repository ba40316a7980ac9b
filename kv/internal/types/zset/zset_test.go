package zset_test

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/data/seq"
	"diskv/internal/record"
	"diskv/internal/redis/resp"
	"diskv/internal/wire"
	"diskv/kv"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/image"
	"diskv/kv/internal/value"
	"diskv/tests/support/kvtest"
)

func TestBytesOfSortedSets(t *testing.T) {
	s := kvtest.New(t)
	packed := func() string {
		entries := storedEntries(s)
		return hex.EncodeToString(entries.Pack(nil))
	}
	const ranks = "0900" + "000fffffffffffff" + "62" + "0900" + "bff8000000000000" + "61"
	s.Do("ZADD z 1.5 a -inf b")
	require.Equal(t, "0002"+ranks, packed())
	for i := range draft.SmallSortedSet {
		s.Do(fmt.Sprintf("ZADD z 2.%d m%d", i, i))
	}
	s.Do("ZREMRANGEBYRANK z 2 -1")
	require.Equal(t, "0104"+"0708"+"0000c1d0433061"+"bff8000000000000"+"0708"+"0000d280b0c462"+"000fffffffffffff"+ranks, packed())
}

// Changes of all sizes reach both forms, and every way to update the index.
func TestSortedSetsFollowAModel(t *testing.T) {
	s, rnd, model := kvtest.New(t), rand.New(rand.NewPCG(1, 2)), map[string]float64{}
	var ranked []draft.Scored
	for step := range 300 {
		n, line := 1<<rnd.IntN(12), []byte(nil)
		from := rnd.IntN(2) * rnd.IntN(len(ranked)+1)
		switch way := rnd.IntN(8); way {
		case 0, 1, 2:
			name := "ZREMRANGEBYRANK"
			if way == 0 {
				name = "ZRANGESTORE z"
			}
			line = fmt.Appendf(nil, "%s z %d %d", name, from, from+n-1)
			for i, m := range ranked {
				if inside := i >= from && i < from+n; inside != (way == 0) {
					delete(model, string(m.Member))
				}
			}
		case 3:
			for line = []byte("ZREM z"); n > 0; n-- {
				member := fmt.Sprint(rnd.IntN(3000))
				line = fmt.Append(line, " ", member)
				delete(model, member)
			}
		default:
			for line = []byte("ZADD z"); n > 0; n-- {
				member, score := fmt.Sprint(rnd.IntN(3000)), rnd.IntN(9)-4
				line, model[member] = fmt.Append(line, " ", score, " ", member), float64(score)
			}
		}
		require.Regexp(t, "^:", s.DoArgs(bytes.Fields(line)))
		entries := storedEntries(s)
		ranked = ranked[:0]
		last := ""
		for i, e := range entries.Forward(0, entries.Len()) {
			m, isRank := draft.ScoredOf(e), i >= draft.FirstRank(&entries)
			if score, ok := model[string(m.Member)]; !ok || score != m.Score || string(e.Key) <= last || isRank != (len(e.Value) == 0) {
				t.Fatalf("step %d: entry %d is %q", step, i, e)
			}
			if last = string(e.Key); isRank {
				ranked = append(ranked, m)
			}
		}
		require.Len(t, ranked, len(model), step)
		require.Equal(t, len(model)*int(1+entries.Form), entries.Len(), step)
		require.True(t, slices.IsSortedFunc(ranked, draft.CompareScored), step)
		if from < len(ranked) {
			require.Equal(t, fmt.Sprintf(":%d\r\n", from), s.Do("ZRANK z "+string(ranked[from].Member)))
		}
	}
}

func FuzzScore(f *testing.F) {
	for _, text := range []string{"0", "-0", "-inf", "0.1", "0x1.8", "5e-324", "1e999", "99999999999999984"} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		score, _, ok := value.ParseDouble(text)
		if !ok {
			return
		}
		again, clipped, ok := value.ParseDouble(resp.AppendDoubleText(nil, score))
		require.True(t, ok && !clipped)
		require.Equal(t, math.Float64bits(score), math.Float64bits(again))
		key := draft.Scored{Score: score}.RankKey()
		require.Equal(t, draft.ScoreOrder(score), draft.ScoreOrder(draft.ReadScore(key)))
		require.Greater(t, string(key[:len(draft.IndexPrefix)]), draft.IndexPrefix)
	})
}

// storedEntries returns the entries of the only key, as an image has them.
func storedEntries(m *kvtest.Machine) (entries seq.Seq) {
	var reader kv.ImageReader
	for _, b := range kvtest.Records(m.T, m.Store.Image()) {
		rec, err := reader.Read(b)
		require.NoError(m.T, err)
		in := wire.NewReader(b)
		for _, n := record.ReadHead(in); rec.Kind == "keys" && n > 0; n-- {
			in.Uint64() // the slot of its last change
			p := image.ReadPart(in)
			entries = entries.Splice(p.First, p.First, p.Entries...)
			entries.Form = p.Form
		}
	}
	return entries
}

func TestRepliesAreThoseOfNewerServers(t *testing.T) { kvtest.PlayRecordings(t) }

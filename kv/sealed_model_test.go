package kv_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/internal/state/cold"
	"diskv/kv"
	"diskv/tests/support/coldtest"
	"diskv/tests/support/kvtest"
	"diskv/tests/support/size"
)

// sealedTrial runs the same commands on plain lists, on sealed ones in memory, and on sealed ones that spill at random moments.
type sealedTrial struct {
	valuesTrial
	plain *kv.Store
	jobs  int
}

// listLines has the commands that a sealed list takes. @ stands for a key, # for a count, ? for an index, ^ for an end, and % for some elements.
var listLines = []string{
	"LPUSH @ %", "RPUSH @ %", "LPUSH @ % % % %", "RPUSH @ % % % %", "LPUSHX @ %", "RPUSHX @ %", "LPUSH @ % % % % % % % %",
	"LPOP @", "RPOP @", "LPOP @ #", "RPOP @ #", "BRPOP @ @ 0", "LMPOP 2 @ @ ^ COUNT #", "LMOVE @ @ ^ ^", "RPOPLPUSH @ @", "BLMOVE @ @ ^ ^ 0",
	"LMOVEM @ @ ^ ^ COUNT # OBO", "LMOVEM @ @ ^ ^ EXACTLY # BULK",
	"LLEN @", "LINDEX @ ?", "LRANGE @ ? ?", "LRANGE @ 0 -1", "LTRIM @ # -#", "MEMORY USAGE @", "MGET @", "TYPE @",
}

// rareListLines would keep the lists short if they came more often.
var rareListLines = []string{"LTRIM @ ? ?", "RENAME @ @", "DISKV.MERGE @ @ ^", "DISKV.MERGE @ @ ^", "EXPIRE @ 9999", "MOVE @ 1", "SWAPDB 0 1", "DEL @"}

func (s *sealedTrial) draw() (words [][]byte) {
	lines := listLines
	if s.random.IntN(25) == 0 {
		lines = rareListLines
	}
	for word := range strings.FieldsSeq(lines[s.random.IntN(len(lines))]) {
		switch word {
		case "@":
			word = fmt.Sprint("list", s.random.IntN(3))
		case "?":
			word = fmt.Sprint(s.random.IntN(800) - 400)
		case "^":
			word = []string{"LEFT", "RIGHT"}[s.random.IntN(2)]
		case "%":
			words = append(words, s.elements()...)
			continue
		}
		words = append(words, []byte(strings.Replace(word, "#", fmt.Sprint(1+s.random.IntN(25)), 1)))
	}
	return words
}

// elements returns some new elements: mostly short ones, but also empty ones, and those that exceed a block or any value on disk.
func (s *sealedTrial) elements() (elements [][]byte) {
	for range 1 + s.random.IntN(12) {
		s.jobs++
		padding := s.random.IntN(40)
		switch n := s.random.IntN(4000); {
		case n == 0:
			padding = cold.MaxValue - s.random.IntN(2)*200
		case n < 80:
			padding = 700
		case n < 160:
			elements = append(elements, []byte{})
			continue
		}
		elements = append(elements, fmt.Append(nil, s.jobs, strings.Repeat(".", padding)))
	}
	return elements
}

func (s *sealedTrial) step() {
	a := s.draw()
	if spec, _ := kv.Commands().Lookup(a[0]); !spec.IsWrite() {
		require.Equal(s.t, s.answer(s.plain, a), s.answer(s.cold.store, a), "%.60q", a)
	}
	s.query(a) // a dry run, if it is a write
	s.release()
	switch s.random.IntN(12) {
	case 0:
		a = append(args(s.t, `EVAL "return redis.pcall(unpack(ARGV))" 0`), a...)
	case 1:
		a = append(args(s.t, `EVAL "redis.pcall(unpack(ARGV)) return ('x'):rep(2^27)" 0`), a...) // is undone
	case 2:
		a = kv.TransactionArgs(nil, nil, [][][]byte{a, s.draw(), s.draw()})
	}
	reply := s.apply(a)
	s.plain.LimitWorkingMemory(s.workingMemory)
	s.plain.Begin(s.plain.Slot()+1, s.now)
	require.Equal(s.t, string(s.plain.Apply(nil, new(kv.Command{Args: a}).Append(nil))), reply, "%.60q", a)
	require.Equal(s.t, s.plain.Memory(), s.cold.store.Memory(), "%.60q", a)
	s.release()
	s.advanceSpill()
}

func exported(t *testing.T, s *kv.Store) []byte {
	t.Helper()
	file, err := s.Image().RDB(kv.RDBOptions{})
	require.NoError(t, err)
	var out bytes.Buffer
	_, err = file.WriteTo(&out)
	require.NoError(t, err)
	return out.Bytes()
}

func TestSealedListsAnswerLikePlainOnes(t *testing.T) {
	for seed := range size.Pick(2, 40) {
		m, disk := kvtest.New(t), new(coldtest.Disk)
		m.Store.RaiseLevel(release.Current)
		m.Begin()
		s := &sealedTrial{plain: copyOf(t, m.Store)}
		s.plain.Begin(m.Slot+1, m.Now)
		m.Expect("DISKV.SETTINGS values-on-disk yes list-spill-bytes 4kb", "OK")
		s.valuesTrial = valuesTrial{t: t, random: rand.New(rand.NewPCG(uint64(seed), 110)), config: tightConfig(disk), now: m.Now, workingMemory: 64 << 20}
		s.hot, s.cold = &feedReader{store: m.Store}, &feedReader{store: copyOf(t, m.Store)}
		var spilled int64
		for round := range 4 {
			if round%2 == 0 {
				s.cold.store = restarted(t, s.cold.store, s.config)
			} else {
				s.cold.store = restoredFromBackup(t, s.cold.store, s.config)
			}
			s.hot.store = copyOf(t, s.hot.store)
			s.cold.store.Values().OnMiss(s.await)
			for step := range 400 {
				if round == 3 && step == 300 { // trims then unseal
					s.apply(args(t, "DISKV.SETTINGS list-spill-bytes 0"))
					s.plain.Begin(s.plain.Slot()+1, s.now)
				}
				s.step()
			}
			require.Equal(t, s.hot.store.Digest(), s.cold.store.Digest())
			require.Equal(t, s.plain.Image().DataDigest(), s.cold.store.Image().DataDigest())
			require.True(t, bytes.Equal(exported(t, s.plain), exported(t, s.cold.store)))
			require.NoError(t, s.cold.store.CheckCollections())
			kv.RequireSpillable(t, s.cold.store)
			spilled += s.cold.store.Values().Stats().ColdReads
		}
		require.Positive(t, spilled)
	}
}

// restoredFromBackup returns a store from an image with whole values.
func restoredFromBackup(t *testing.T, s *kv.Store, c cold.Config) *kv.Store {
	t.Helper()
	next, err := restoreOn(c, records(t, s.Image()))
	require.NoError(t, err)
	s.DropKeys()
	return next
}

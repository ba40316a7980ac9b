package kv_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/internal/state/cold"
	"diskv/kv"
	"diskv/tests/support/coldtest"
	"diskv/tests/support/mix"
	"diskv/tests/support/size"
)

// valuesTrial runs the same commands on a store that keeps all values in memory, and on one that spills at random moments.
type valuesTrial struct {
	t         *testing.T
	random    *rand.Rand
	hot, cold *feedReader
	config    cold.Config
	spill     cold.Spill // under way
	supplied  []*cold.Fetch
	now       int64
	postponed int // queries

	workingMemory int64
}

// moduleLines complete package mix. # stands for a small number, and % for a long word.
var moduleLines = []string{
	`JSON.SET j# $ '{"n":#,"t":"%","a":[]}'`, `JSON.ARRAPPEND j# $.a '"%"'`, "JSON.NUMINCRBY j# $.n 1", "JSON.MGET j# j# $", "JSON.MSET j# $.n # j# $.x.y 1",
	"HSET d# n # t % f# %", "HINCRBY d# n 1", "HDEL d# f#", "HPEXPIRE d# #000 FIELDS 1 f#", "PEXPIRE d# #000", "DEL d# j#", "RENAME d# d#", "COPY j# j# REPLACE",
	"FT.CREATE h# PREFIX 1 d SCHEMA n NUMERIC t TEXT", "FT.CREATE j# ON JSON SCHEMA $.n AS n NUMERIC", "FT.ALTER h# SCHEMA ADD f# TAG", "FT.DROPINDEX h# DD",
	"FT.SEARCH h# '@n:[# 99]'", "FT.AGGREGATE j# * LOAD *", "BF.INSERT b# CAPACITY #000 ITEMS # %", "BF.EXISTS b# #",
	"SETRANGE {t}s1 #0000 %", "DISKV.RANGE {t}a {t}z", "SORT {t}l1 BY nosort GET {t}s* LIMIT 0 9",
}

func (v *valuesTrial) draw() [][]byte {
	if v.random.IntN(4) != 0 {
		return mix.Source{Random: v.random, Date: v.now / int64(time.Second)}.Draw()
	}
	line := moduleLines[v.random.IntN(len(moduleLines))]
	for strings.ContainsAny(line, "#%") {
		line = strings.Replace(line, "#", fmt.Sprint(1+v.random.IntN(3)), 1)
		line = strings.Replace(line, "%", strings.Repeat("w", 50+v.random.IntN(600)), 1)
	}
	return args(v.t, line)
}

// await reads the values. Half of the queries run again.
func (v *valuesTrial) await(fetches []*cold.Fetch, logged bool) error {
	for _, f := range fetches {
		f.Run()
		v.cold.store.Values().Supply(f)
	}
	v.supplied = append(v.supplied, fetches...)
	if logged || v.random.IntN(2) == 0 {
		return nil
	}
	v.postponed++
	return cold.ErrLater
}

// apply runs a command in a new slot, and returns its reply.
func (v *valuesTrial) apply(a [][]byte) string {
	v.now += int64(30 * time.Millisecond)
	var outcomes [2][]any
	for i, r := range []*feedReader{v.hot, v.cold} {
		s := r.store
		before := s.Work()
		s.LimitMemory(0)
		s.LimitWorkingMemory(v.workingMemory)
		s.Begin(s.Slot()+1, v.now)
		reply := s.Apply(nil, new(kv.Command{Args: a}).Append(nil))
		outcomes[i] = []any{string(reply), s.Work() - before, s.Effects(), s.Memory(), s.Values().Spared()}
		if r.t != nil {
			outcomes[i] = append(outcomes[i], string(r.bytes()))
		}
	}
	require.Equal(v.t, outcomes[0], outcomes[1], "%.60q", a)
	return outcomes[0][0].(string)
}

// query runs a read, unless its reply depends on the member.
func (v *valuesTrial) query(a [][]byte) {
	if text := strings.ToUpper(fmt.Sprintf("%s", a)); strings.Contains(text, "RAND") || strings.Contains(text, "SCAN") || strings.Contains(text, "OBJECT") {
		return
	}
	require.Equal(v.t, v.answer(v.hot.store, a), v.answer(v.cold.store, a), "%.60q", a)
}

func (v *valuesTrial) answer(s *kv.Store, a [][]byte) string {
	for {
		before := v.postponed
		reply, long, ok := s.QueryOrBegin(nil, v.now, new(kv.Command{Args: a}).Append(nil))
		if long != nil {
			for part := range long.Parts {
				reply = append(reply, part...)
			}
			long.Close()
		}
		if v.postponed == before {
			return string(reply)
		}
		require.False(v.t, ok, "%.60q", a)
	}
}

func (v *valuesTrial) step() {
	a := v.draw()
	v.query(a)
	v.release()
	switch v.random.IntN(12) {
	case 0:
		v.query(append(args(v.t, `EVAL_RO "return redis.pcall(unpack(ARGV))" 0`), a...))
	case 1:
		a = append(args(v.t, `EVAL "redis.pcall(unpack(ARGV)) return redis.pcall(unpack(ARGV))" 0`), a...)
	case 2:
		a = append(args(v.t, `EVAL "redis.pcall(unpack(ARGV)) return ('x'):rep(2^24)" 0`), a...) // is undone
	case 3:
		a = kv.TransactionArgs(nil, nil, [][][]byte{a, v.draw(), v.draw()})
	}
	v.apply(a)
	v.release()
	v.advanceSpill()
}

func (v *valuesTrial) advanceSpill() {
	if v.spill == nil {
		v.spill = v.cold.store.Values().Spill()
	} else if v.spill.Adopt() {
		v.spill = nil
	}
	if v.spill != nil {
		v.spill.Work()
	}
}

func (v *valuesTrial) release() {
	values := v.cold.store.Values()
	for _, f := range v.supplied {
		values.Release(f)
	}
	v.supplied = nil
	values.Pressure()
}

func TestPlaceOfAValueChangesNoOutcome(t *testing.T) {
	for seed := range size.Pick(2, 40) {
		m, disk := newMachine(t), new(coldtest.Disk)
		m.store.RaiseLevel(release.Current)
		m.do(valuesOnDisk)
		v := &valuesTrial{t: t, random: rand.New(rand.NewPCG(uint64(seed), 52)), hot: m.startFeed(), config: tightConfig(disk), now: m.now, workingMemory: 1 << 20}
		v.cold = readFeed(t, copyOf(t, m.store))
		v.config.Memory += int64(seed % 2 << 17)
		for range 6 {
			v.hot = readFeed(t, copyOf(t, v.hot.store)) // a restore changes the unpaid work of expiry
			v.cold = readFeed(t, restarted(t, v.cold.store, v.config))
			v.cold.store.Values().OnMiss(v.await)
			v.apply([][]byte{[]byte("EVAL"), []byte(mix.Grow), []byte("0"), fmt.Append(nil, 20+v.random.IntN(200))})
			for range 400 {
				v.step()
			}
			require.Equal(t, v.hot.store.Digest(), v.cold.store.Digest())
			kv.RequireSpillable(t, v.cold.store)
		}
		require.Positive(t, v.postponed)
		v.cold.store.DropKeys()
		if v.spill != nil {
			finishSpill(v.spill)
		}
		require.Zero(t, disk.Uses.Load(), "each use of a file ends")
	}
}

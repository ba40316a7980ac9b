package kv

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/exec"
	"diskv/shard"
	"diskv/tests/support/size"
)

// witness is a store that reports all that a read shows or leaves behind.
type witness struct {
	*Store
	events int
}

func newWitness() *witness {
	w := &witness{Store: New()}
	w.RaiseLevel(release.Current)
	w.Listen(func(Publication) { w.events++ })
	return w
}

func (w *witness) read(now int64, bound bool, cmd *Command, query []byte) string {
	reply, long, ok := w.QueryOn(QueryTerms{Long: true, Allowance: 20_000, TimeIsBound: bound}, []byte("earlier"), now, query)
	if long != nil {
		for part := range long.Parts {
			reply = append(reply, part...)
		}
		if notes := long.TakeNotes(); notes != nil {
			w.Settle(notes)
		}
		long.Close()
	}
	var access []byte
	if it, found := w.space.DBs[cmd.DB].Get(shard.Of(cmd.Args[1]), cmd.Args[1]); found {
		access = it.Piece.Access()
	}
	return fmt.Sprintln(ok, long != nil, hex.EncodeToString(access), w.stats.lookups, w.events, w.ClusterCheck().Misfits(), w.space.Effects, string(reply))
}

func TestShortPathAgreesWithTheFullOne(t *testing.T) {
	changes := []string{
		"SET ? 1", "SET ? 2 PX 1500", "SETRANGE ? 70000 x", "DEL ?", "DEL ?", "HSET ? 0 v 1 w", "HPEXPIRE ? 1500 FIELDS 1 0",
		"SADD ? 0", "ZADD ? 1 0", "RPUSH ? 0", "XADD ? * f v", "SWAPDB 0 1", "FLUSHDB",
		"DISKV.ACL SETUSER u reset +@all ~a ~b", "DISKV.ACL SETUSER u reset +@all ~*", "DISKV.ACL DELUSER u",
		"DISKV.SETTINGS notify-keyspace-events Em", "DISKV.SETTINGS notify-keyspace-events EA", "DISKV.SETTINGS notify-keyspace-events K",
		"DISKV.SETTINGS maxmemory-policy allkeys-lfu lfu-log-factor 0", "DISKV.SETTINGS maxmemory-policy allkeys-lru",
	}
	reads := []string{"GET ?", "HGET ? 0", "PTTL ?", "HPTTL ? FIELDS 1 0", "MGET ? a"}
	usual := len(reads)
	for _, spec := range commands.All() {
		if spec.Flags&(Fast|ReadOnly) == Fast|ReadOnly && spec.FirstKey == 1 {
			reads = append(reads, spec.Name+" ?"+strings.Repeat(" 0", max(spec.Arity, -spec.Arity)-2))
		}
	}
	short, full, chance := newWitness(), newWitness(), rand.New(rand.NewPCG(1, 2))
	withKey := func(line string) [][]byte {
		key := string(rune('a' + chance.IntN(4)))
		if chance.IntN(200) == 0 {
			key = strings.Repeat("k", MaxKey+1)
		}
		return bytes.Fields([]byte(strings.Replace(line, "?", key, 1)))
	}
	now, matched := int64(1e18), 0
	rounds := size.Pick(400, 1000)
	for round := range rounds {
		if round%3 == 0 {
			now += chance.Int64N(1e9)
			short.Begin(uint64(round+1), now)
			full.Begin(uint64(round+1), now)
		}
		if round%6 != 0 {
			change := (&Command{Args: withKey(changes[chance.IntN(len(changes))])}).Append(nil)
			require.Equal(t, full.Apply(nil, change), short.Apply(nil, change))
		}
		lines := []string{reads[chance.IntN(usual)], reads[chance.IntN(len(reads))]}
		heads := []Command{{}, {DB: uint8(chance.IntN(2)), User: []string{"", "u"}[chance.IntN(2)], NoTouch: chance.IntN(4) == 0}}
		for range 16 {
			cmd := heads[chance.IntN(2)]
			cmd.Args = withKey(lines[chance.IntN(2)])
			query := append(cmd.Append(nil), 0, 0)[:cmd.Size()]
			if chance.IntN(20) == 0 {
				query = query[:len(query)+2-chance.IntN(8)]
			}
			at, bound := now+chance.Int64N(2e9)-5e8, chance.IntN(4) == 0
			full.caches.reads.forget()
			if short.caches.reads.match(query) != nil {
				matched++
			}
			require.Equal(t, full.read(at, bound, &cmd, query), short.read(at, bound, &cmd, query), "round %d: %.40q", round, cmd.Args)
		}
	}
	require.Greater(t, matched, 4*rounds)
	require.Equal(t, full.Digest(), short.Digest())
}

func TestShortPathAllocatesNothing(t *testing.T) {
	s, reply, query := crowdedStore(), make([]byte, 0, 1024), encodeLine("GET %s", keyIn(2))
	s.QueryOrBegin(nil, 0, encodeLine("GET other"))
	done := false
	require.Zero(t, testing.AllocsPerRun(10, func() {
		reply, done = s.caches.reads.match(query).answer(s, &exec.Way{Mode: command.FirstTry, Allowance: exec.Allowance{Work: ReadAllowance, Memory: attemptMemory}}, reply[:0], query)
	}))
	require.True(t, done)
	require.Equal(t, "$1\r\n2\r\n", string(reply))
}

func TestTemplatesOutlastOtherReadsAndWritesOfTheirSlot(t *testing.T) {
	w := newWitness()
	w.Begin(1, 0)
	w.Apply(nil, encodeLine("SET a 1"))
	get, hget := encodeLine("GET a"), encodeLine("HGET h f")
	w.Ride(nil, get, ReadAllowance)
	w.Ride(nil, hget, ReadAllowance)
	w.Apply(nil, encodeLine("SET a 2"))
	require.NotNil(t, w.caches.reads.match(get))
	require.NotNil(t, w.caches.reads.match(hget))
	reply, _ := w.Ride(nil, get, ReadAllowance)
	require.Equal(t, "$1\r\n2\r\n", string(reply))

	w.Begin(2, 0)
	require.Nil(t, w.caches.reads.match(get))
}

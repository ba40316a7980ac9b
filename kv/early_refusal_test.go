package kv_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/tests/support/kvtest"
	"diskv/tests/support/mix"
)

const tinyLimit = 100

// newFull returns a store whose trials may refuse writes.
func newFull(t *testing.T, lines ...string) *scripted {
	t.Helper()
	m := newScripted(t, release.Current, append([]string{"RPUSH jobs a b c d", "SET lock me EX 1000"}, lines...)...)
	m.Store.LimitMemory(tinyLimit)
	m.terms = kv.QueryTerms{MayRefuse: true, NextLimit: tinyLimit}
	return m
}

func TestATrialRefusesWhatFullMemoryWould(t *testing.T) {
	const add = " return redis.call('rpush', 'jobs', 'x')"
	script := func(source string) []string { return evalWords(source, "") }
	for _, c := range []struct {
		words   []string
		refused bool
	}{
		{strings.Fields("RPUSH jobs x"), true},
		{strings.Fields("SET other me EX 1000"), true},
		{[]string{"SCRIPT", "LOAD", longSource}, true},
		{transactionOf([]string{"DEL", "jobs"}, []string{"SET", "k", "v"}), true},
		{transactionOf([]string{"GET", "lock"}, script(add)), true},
		{script(add), true},
		{script("redis.call('time')" + add), true},
		{script("#!lua\nreturn 1"), true},

		{strings.Fields("SET lock me EX 1000"), false},
		{strings.Fields("RPOPLPUSH jobs active"), false},
		{strings.Fields("DEL jobs"), false},
		{script("redis.call('lpop', 'jobs')" + add), false},
		{script("return redis.call('time')"), false},
		{script("if math.random() < 2 then return redis.call('lpop', 'jobs') end" + add), false},
		{transactionOf([]string{"DEL", "jobs"}, script("return 1")), false},
	} {
		m := newFull(t)
		m.Store.LimitMemory(0)
		for _, word := range c.words {
			if strings.Contains(word, "return") && c.words[0] != "SCRIPT" {
				m.load(word)
			}
		}
		m.Store.LimitMemory(tinyLimit)
		digest := m.Store.Digest()
		tried := m.try(c.words...)
		require.Equal(t, digest, m.Store.Digest(), c.words)
		logged := m.log(c.words...)
		require.Equal(t, c.refused, strings.Contains(logged, kv.OutOfMemory), c.words)
		if !c.refused {
			logged = ""
		}
		require.Equal(t, logged, tried, c.words)
	}
}

func TestNoTrialRefusesWhatTheNextBatchMayTake(t *testing.T) {
	push := strings.Fields("RPUSH jobs x")
	for name, change := range map[string]func(m *scripted){
		"a higher limit": func(m *scripted) { m.terms.NextLimit = 1 << 30 },
		"no limit":       func(m *scripted) { m.terms.NextLimit = 0 },
		"an eviction":    func(m *scripted) { m.log("DISKV.SETTINGS", "maxmemory-policy", "allkeys-lru") },
		"a deletion":     func(m *scripted) { m.log("FLUSHALL") },
		"a known operation": func(m *scripted) {
			m.stamps = kv.Command{Session: kv.NewSessionID(m.Now, 1), Seq: 1, Owner: kv.OwnedByProxy}
			m.Store.LimitMemory(0)
			m.log(push...)
			m.Store.LimitMemory(tinyLimit)
		},
	} {
		m := newFull(t)
		require.NotEmpty(t, m.try(push...), name)
		change(m)
		require.Empty(t, m.try(push...), name)
	}

	m := newFull(t)
	_, _, ok := m.Store.QueryOn(m.terms, nil, m.Now+int64(time.Hour), m.encode(push...))
	require.False(t, ok, "the lock has expired")
}

func TestEarlyRefusalsAreThoseOfTheLog(t *testing.T) {
	w, refused := newIdleTwins(t, false), 0
	source := mix.Source{Random: rand.New(rand.NewPCG(3, 4)), Date: kvtest.Epoch / int64(time.Second)}
	for i := range 4000 {
		limit := int64(i / 200 % 2 * tinyLimit)
		w.plain.Store.LimitMemory(limit)
		w.tried.Store.LimitMemory(limit)
		var words []string
		for _, arg := range source.Draw() {
			words = append(words, string(arg))
		}
		script := append([]string{"EVALSHA", sha(pcallArgs), "0"}, words...)
		words = [][]string{words, script, transactionOf(words, script)}[i%3]
		reply, _, _ := w.tried.Store.QueryOn(kv.QueryTerms{MayRefuse: true, NextLimit: limit}, nil, w.tried.Now, w.tried.encode(words...))
		logged := w.log(words...)
		if strings.Contains(string(reply), kv.OutOfMemory) {
			require.Equal(t, logged, string(reply), words)
			refused++
		}
	}
	require.Equal(t, w.plain.Store.Digest(), w.tried.Store.Digest())
	require.Greater(t, refused, 300)
}

package everycommand

import (
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
)

// arrival is a way in which another client brings elements to an awaited key.
type arrival struct {
	keys  []key // that must exist before
	calls []call
	swaps bool // the databases
}

// feeds has a command that adds an element, for each type for which a client can wait.
var feeds = map[string]call{
	"list":       {"RPUSH", "new"},
	"sorted-set": {"ZADD", "1", "new"},
	"stream":     {"XADD", "1000-0", "field", "new"},
}

// arrivals returns the ways in which a key gets elements of a kind. All but the first two bring a whole value, which may be cold.
func arrivals(awaited key, k *kind, keys *keyMaker) []*arrival {
	to, feed := awaited.name, feeds[k.name]
	push := slices.Concat(feed[:1], call{to}, feed[1:])
	source, elsewhere := keys.next(k), key{db: 1, name: to, kind: k}
	return []*arrival{
		{calls: []call{push}},
		{calls: []call{slices.Concat(call{"EVAL", "return redis.call(unpack(ARGV))", "0"}, push)}},
		{keys: []key{source}, calls: []call{{"RENAME", source.name, to}}},
		{keys: []key{source}, calls: []call{{"MULTI"}, {"RENAME", source.name, to}, {"EXEC"}}},
		{keys: []key{source}, calls: []call{{"EVAL", "return redis.call('RENAME', ARGV[1], ARGV[2])", "0", source.name, to}}},
		{keys: []key{source}, calls: []call{{"COPY", source.name, to, "REPLACE"}}},
		{keys: []key{elsewhere}, calls: []call{{"MULTI"}, {"DEL", to}, {"SELECT", "1"}, {"MOVE", to, "0"}, {"SELECT", "0"}, {"EXEC"}}},
		{keys: []key{elsewhere}, calls: []call{{"SWAPDB", "0", "1"}}, swaps: true},
	}
}

// waits returns the cases in which a blocking command waits, and is then served.
func (p *plan) waits(keys *keyMaker) (all []*testCase) {
	for i, words := range p.calls {
		if !p.command.blocking() || !slices.ContainsFunc(words, isTimeout) {
			continue
		}
		for _, k := range p.suits[i] {
			if feeds[k.name] == nil {
				continue
			}
			all = append(all, p.waitsFor(words, k, missing, keys)...)
			if slices.Contains(words, destinationMark) {
				all = append(all, p.waitsFor(words, k, k, keys)...)
			}
		}
	}
	return all
}

// waitsFor returns the cases in which a call waits for elements of a kind, which arrive in the last of its sources.
func (p *plan) waitsFor(words call, k, destination *kind, keys *keyMaker) (all []*testCase) {
	empty := missing
	if k.name == "stream" {
		empty = drained
	}
	var assignment []*kind
	var awaited int
	for i, mark := range words.keys() {
		if mark == destinationMark {
			assignment = append(assignment, destination)
			continue
		}
		assignment = append(assignment, empty)
		awaited = i
	}
	for _, at := range places {
		for i := range arrivals(key{}, k, new(keyMaker)) {
			c := &testCase{command: p.command, call: words, keys: keys.keysFor(assignment), way: alone, place: at}
			c.arrival = arrivals(c.keys[awaited], k, keys)[i]
			if c.arrival.swaps { // the other keys must be in both databases
				c.arrival.keys = append(c.arrival.keys, twinsOf(slices.Delete(slices.Clone(c.keys), awaited, awaited+1))...)
			}
			all = append(all, c)
		}
	}
	return all
}

// twinsOf returns the same keys in database 1.
func twinsOf(keys []key) (twins []key) {
	for _, k := range keys {
		k.db = 1
		twins = append(twins, k)
	}
	return twins
}

// wait runs a case that has an arrival. It returns the reply of the blocking command, and those of the arrival.
// prove runs once more while the command waits, because its first attempt has read values.
func (r *Rig) wait(s *side, c *testCase, prove func()) []resp.Value {
	// In this time the waiter reaches the leader, and makes its first attempt. The clock is virtual, so nothing else can end it.
	const settling = 20 * time.Millisecond
	waiter, words := s.waiters[c.place], c.words()
	waiter.send(words)
	time.Sleep(settling)
	require.Equal(r.t, 1, s.clients[c.place].blockedClients(), "%v waits", c)
	prove()
	replies := s.clients[atLeader].mustAll(c.arrival.calls...)
	served := waiter.receive(slices.Concat(words, call{"after"}, slices.Concat(c.arrival.calls...)))
	require.NotEmpty(r.t, len(served.Elems)+len(served.Str), "%v gets an element", c)
	require.NoError(r.t, served.Err(), "%v", c)
	return append(replies, served)
}

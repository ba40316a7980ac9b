package everycommand

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"diskv/internal/redis/resp"
)

// Metered is a server whose CPU time can be read.
type Metered struct {
	Addr string
	CPU  func() time.Duration
}

// Cost is the CPU time of one call at two servers.
type Cost struct {
	Call, Value  string
	Ours, Theirs time.Duration
}

// Ratio returns our CPU time as a multiple of theirs.
func (c Cost) Ratio() float64 { return float64(c.Ours) / float64(max(c.Theirs, 1)) }

const (
	// huge is the number of elements in the large values of a measurement.
	huge = 1000
	// A measurement is the best of some rounds, each with one pipeline of calls.
	costRounds, costCalls = 3, 64
	// slowCall is the CPU time from which a single call is enough. LCS of two large strings takes about a second.
	slowCall = 20 * time.Millisecond
)

// valuesOfSize returns a value of each type with n elements. A command runs on the first one that suits it.
func valuesOfSize(size string, n int) []*kind {
	return []*kind{
		{name: size + "-counter", build: lines("SET @key 10")},
		{name: size + "-hyperloglog", build: collection("PFADD @key", "member:%02[1]d", 10*n)},
		{name: size + "-list", build: collection("RPUSH @key", "member:%02[1]d", n)},
		{name: size + "-hash", build: hash(n)},
		{name: size + "-set", build: collection("SADD @key", "member:%02[1]d", n)},
		{name: size + "-sorted-set", build: collection("ZADD @key", "%[1]d member:%02[1]d", n)},
		{name: size + "-stream", build: stream(n)},
	}
}

// meter measures calls at one server.
type meter struct {
	*client
	cpu   func() time.Duration
	dumps map[*kind]string
}

func newMeter(tb testing.TB, server Metered, values []*kind) *meter {
	tb.Helper()
	m := &meter{client: dial(tb, server.Addr), cpu: server.CPU, dumps: map[*kind]string{}}
	for _, k := range values {
		for _, words := range k.build {
			m.mustAll((&testCase{call: words, keys: []key{{name: k.name}}}).words())
		}
		m.dumps[k] = string(m.must("DUMP", k.name).Str)
	}
	return m
}

// prepare creates the keys for some calls. Each write gets keys of its own.
func (m *meter) prepare(c *command, words call, k *kind, n int) (calls []call) {
	var maker keyMaker
	var keys []key
	var restores []call
	for range n {
		if keys == nil || !c.readOnly() {
			keys = maker.keysFor(uniform(words, k))
			for _, each := range keys {
				restores = append(restores, call{"RESTORE", each.name, "0", m.dumps[k], "REPLACE"})
			}
		}
		calls = append(calls, (&testCase{call: words, keys: keys}).words())
	}
	m.mustAll(restores...)
	return calls
}

// suits reports whether a call succeeds on a value, without waiting.
func (m *meter) suits(c *command, words call, k *kind) bool {
	reply := m.pipeline(m.prepare(c, words, k, 1)...)[0]
	return reply.Kind != resp.KindError && (!c.blocking() || !reply.IsNull())
}

func (m *meter) measure(c *command, words call, k *kind) time.Duration {
	n := costCalls
	if single := m.round(c, words, k, 1); single >= slowCall {
		n = 1
	}
	best := time.Duration(math.MaxInt64)
	for range costRounds {
		best = min(best, m.round(c, words, k, n))
	}
	return best
}

// round returns the CPU time for each call in a pipeline of n.
func (m *meter) round(c *command, words call, k *kind, n int) time.Duration {
	calls := m.prepare(c, words, k, n)
	before := m.cpu()
	m.pipeline(calls...)
	return (m.cpu() - before) / time.Duration(n)
}

// plainCall returns the first call of a command that has keys and needs no variable, or nil.
func plainCall(c *command) call {
	isVariable := func(word string) bool { return strings.HasPrefix(word, "@") && !isKey(word) && !isTimeout(word) }
	for _, words := range callsOf(c) {
		if len(words.keys()) > 0 && !slices.ContainsFunc(words, isVariable) {
			return words
		}
	}
	return nil
}

// Costs measures each command with keys that both servers have, on a small and on a large value. The highest ratio comes first.
func Costs(tb testing.TB, ours, theirs Metered) (costs []Cost) {
	tb.Helper()
	smallValues, largeValues := valuesOfSize("small", small), valuesOfSize("large", huge)
	largeValues[0] = &kind{name: "large-string", build: []call{{"SET", sourceMark, strings.Repeat("x", 10*huge)}}}
	all := slices.Concat(smallValues, largeValues)
	we, they := newMeter(tb, ours, all), newMeter(tb, theirs, all)
	for _, c := range readTable(we.client) {
		words := plainCall(c)
		if exempt(c) || words == nil {
			continue
		}
		for _, values := range [][]*kind{smallValues, largeValues} {
			i := slices.IndexFunc(values, func(k *kind) bool { return they.suits(c, words, k) })
			if i < 0 || !we.suits(c, words, values[i]) {
				continue
			}
			cost := Cost{Call: strings.ReplaceAll(strings.Join(words, " "), "@", ""), Value: values[i].name}
			cost.Ours = we.measure(c, words, values[i])
			cost.Theirs = they.measure(c, words, values[i])
			costs = append(costs, cost)
		}
	}
	slices.SortFunc(costs, func(a, b Cost) int { return cmp.Compare(b.Ratio(), a.Ratio()) })
	return costs
}

package everycommand

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
)

// Group is a group whose leader stays, and whose values a test can move.
type Group interface {
	// Addrs returns the addresses of the members, the leader's first.
	Addrs() []string
	// AwaitEven waits until all members have applied all writes.
	AwaitEven()
	// Spill moves the values of all members into value files.
	Spill()
	// Uncache empties the caches of all members, and returns for each key the number of members that must read it from a value file.
	Uncache(db int, keys []string) []int
}

// Rig has the servers of a test, which must run in a bubble.
type Rig struct {
	t         testing.TB
	group     Group
	reference *side
	subject   *side
	target    *client // of MIGRATE
	commands  []*command
	dumps     map[*kind]string
	variables map[string]string

	// The totals of the cases so far, of those with a cold value, and of those that wait.
	Cases, ColdCases, Waits int
}

// side has the connections to a group.
type side struct {
	members          []*client
	clients, waiters map[place]*client
}

func connect(tb testing.TB, addrs []string) *side {
	tb.Helper()
	s := &side{}
	for _, addr := range addrs {
		s.members = append(s.members, dial(tb, addr))
	}
	last := len(addrs) - 1
	s.clients = map[place]*client{atLeader: s.members[0], atFollower: s.members[last]}
	s.waiters = map[place]*client{atLeader: dial(tb, addrs[0]), atFollower: dial(tb, addrs[last])}
	return s
}

// watchChanges turns on the notifications and the replication stream, which open values that a command itself may not need.
// The stream outlasts its replica.
func (s *side) watchChanges(leader string) {
	c := s.clients[atLeader]
	c.must("CONFIG", "SET", "notify-keyspace-events", "KEA", "replica-modules", "ReJSON bf search")
	replica := dial(c.t, leader)
	defer replica.conn.Close()
	require.Contains(c.t, string(replica.must("PSYNC", "?", "-1").Str), "FULLRESYNC")
	require.Contains(c.t, string(c.must("INFO", "replication").Str), "repl_backlog_active:1")
}

// NewRig turns values-on-disk on in a group. reference and target are the addresses of two further servers. MIGRATE sends
// its keys to the target, which therefore needs a TCP address.
func NewRig(tb testing.TB, g Group, reference, target string) *Rig {
	tb.Helper()
	r := &Rig{t: tb, group: g, reference: connect(tb, []string{reference}), subject: connect(tb, g.Addrs()), target: dial(tb, target)}
	r.subject.clients[atLeader].must("CONFIG", "SET", "values-on-disk", "yes")
	r.reference.watchChanges(reference)
	r.subject.watchChanges(g.Addrs()[0])
	r.prepareValues(target)
	r.commands = slices.DeleteFunc(readTable(r.subject.clients[atLeader]), exempt)
	return r
}

// Commands returns the names of the commands that may open a key.
func (r *Rig) Commands() (names []string) {
	for _, c := range r.commands {
		names = append(names, c.name)
	}
	return names
}

// Run tests a command. It runs one in every so many cases; 1 means all.
func (r *Rig) Run(name string, every int) {
	p := r.probe(r.commands[slices.Index(r.Commands(), name)])
	if err := p.check(); err != nil {
		r.t.Error(err)
		return
	}
	cases := p.cases()
	if p.command.blocking() && !slices.ContainsFunc(cases, func(c *testCase) bool { return c.arrival != nil }) {
		r.t.Errorf("no call of %s waits: give its timeout a mark in words.go, or its type a feed in waits.go", name)
	}
	for _, s := range scenesOf(sample(cases, every, int(crc32.ChecksumIEEE([]byte(name))>>1))) {
		r.compare(s)
	}
}

// sample returns one in every so many cases, and at least one. The offset varies the kind, the way and the place among the commands.
func sample(cases []*testCase, every, offset int) (chosen []*testCase) {
	for i := offset % max(min(every, len(cases)), 1); i < len(cases); i += every {
		chosen = append(chosen, cases[i])
	}
	return chosen
}

// state says where the values of a scene are.
type state string

const (
	usual state = "without values on disk"
	hot   state = "hot"
	cold  state = "cold"
)

// outcome is what a group has made of a scene.
type outcome struct {
	replies [][]resp.Value // by case
	data    [][]resp.Value // by member
}

// compare plays a scene in all states, and reports the first difference of each.
func (r *Rig) compare(s *scene) {
	begun := time.Now()
	want := r.play(r.reference, s, usual)
	for _, in := range []state{hot, cold} {
		got := r.play(r.subject, s, in)
		c := comparison{command: s.command, elapsed: time.Since(begun)}
		for i := range s.cases {
			if !c.allEqual(want.replies[i], got.replies[i]) {
				r.t.Errorf("%v, %s:\nwant %s\ngot  %s", s.cases[i], in, show(want.replies[i]...), show(got.replies[i]...))
				break
			}
		}
		c.command = &command{} // data knows no chance
		for member, data := range got.data {
			if i := firstDifference(c, want.data[0], data); i >= 0 {
				r.t.Errorf("after %v and %d further cases, %s, member %d has other data: %.40q\nwant %s\ngot  %s",
					s.cases[0], len(s.cases)-1, in, member, inspections(s)[i], show(want.data[0][i]), show(data[i]))
				break
			}
		}
	}
}

func firstDifference(c comparison, want, got []resp.Value) int {
	for i := range want {
		if !c.equal(want[i], got[i]) {
			return i
		}
	}
	return -1
}

// play builds a scene, and runs its cases.
func (r *Rig) play(at *side, s *scene, in state) (o outcome) {
	r.build(at, s)
	if in == hot && r.misplaced(s.shared, hot) != nil { // the log has become due for a snapshot, which has spilled these values
		r.build(at, s)
	}
	if in == cold {
		r.group.Spill()
	}
	for _, c := range s.cases {
		o.replies = append(o.replies, r.playCase(at, s, c, in))
	}
	if in != usual {
		r.group.AwaitEven()
	}
	for _, member := range at.members {
		o.data = append(o.data, member.pipeline(inspections(s)...))
	}
	return o
}

func (r *Rig) playCase(at *side, s *scene, c *testCase, in state) []resp.Value {
	client := at.clients[c.place]
	words := r.fill(client, c.words())
	keys := slices.Concat(s.shared, c.allKeys())
	r.prove(c, keys, in)
	r.count(c, in)
	if c.arrival != nil {
		return r.wait(at, c, func() { r.prove(c, c.arrival.keys, in) })
	}
	switch calls := c.wrap(words); c.command.name {
	case "migrate":
		r.target.must("FLUSHALL")
		return append(client.pipeline(calls...), r.target.must("DEBUG", "DIGEST"))
	case "watch":
		return client.pipeline(slices.Concat(calls, []call{{"MULTI"}, {"DUMP", c.keys[0].name}, {"EXEC"}})...)
	default:
		if c.way == betweenWrites && in == usual {
			return client.oneByOne(calls...)
		}
		return client.pipeline(calls...)
	}
}

func (r *Rig) count(c *testCase, in state) {
	if in != cold {
		return
	}
	r.Cases++
	if len(c.keys) == 0 || slices.ContainsFunc(c.allKeys(), func(k key) bool { return !k.kind.inMemory }) {
		r.ColdCases++
	}
	if c.arrival != nil {
		r.Waits++
	}
}

// prove requires that each member has the values of some keys where a state wants them.
func (r *Rig) prove(c *testCase, keys []key, in state) {
	if in == usual || r.misplaced(keys, in) == nil {
		return
	}
	r.group.AwaitEven() // a member keeps a value in memory until it has applied the earlier cases
	require.Empty(r.t, r.misplaced(keys, in), "before %v, %s", c, in)
}

// misplaced describes the keys whose values are not where a state wants them. A cold value is only in a file, at each member.
func (r *Rig) misplaced(all []key, in state) (faults []string) {
	for db := range 2 {
		keys := slices.DeleteFunc(slices.Clone(all), func(k key) bool { return k.db != db })
		if len(keys) == 0 {
			continue
		}
		for i, inFiles := range r.group.Uncache(db, namesOf(keys)) {
			want := 0
			if in == cold && !keys[i].kind.inMemory {
				want = len(r.subject.members)
			}
			if inFiles != want {
				faults = append(faults, fmt.Sprintf("%s is cold at %d members instead of %d", keys[i].name, inFiles, want))
			}
		}
	}
	return faults
}

// build replaces all data by that of a scene.
func (r *Rig) build(at *side, s *scene) {
	keys := s.keys()
	calls := slices.Concat([]call{{"FLUSHALL"}}, preparations[s.command.name], preparations[s.command.group])
	if anyIndexed(keys) {
		calls = append(calls, indexes...)
	}
	for _, k := range keys {
		if k.kind != missing {
			calls = append(calls, r.restore(k))
		}
	}
	at.clients[atLeader].mustAll(calls...)
	if at == r.subject && r.group != nil {
		r.group.AwaitEven()
	}
}

func (r *Rig) restore(k key) call {
	expiry := "0"
	if k.kind.expires {
		expiry = "5000000000000"
	}
	return call{"DISKV.DB", strconv.Itoa(k.db), "RESTORE", k.name, expiry, r.dumps[k.kind], "ABSTTL"}
}

// inspections returns the reads that show the data after a scene. A digest is equal only where neither time nor chance is stored.
func inspections(s *scene) (calls []call) {
	keys := s.keys()
	if anyIndexed(keys) {
		calls = lines("FT.SEARCH hashes quick LIMIT 0 0", "FT.SEARCH documents quick LIMIT 0 0", "FT.SEARCH new quick LIMIT 0 0")
	}
	storesTime := s.command.group == "stream" && !s.command.readOnly()
	if !storesTime && s.command.name != "spop" {
		return append(calls, call{"DEBUG", "DIGEST"})
	}
	for _, k := range keys {
		inspect := call{"SCARD", k.name}
		if storesTime {
			inspect = call{"XINFO", "STREAM", k.name, "FULL", "COUNT", "0"}
		}
		calls = append(calls, slices.Concat(call{"DISKV.DB", strconv.Itoa(k.db)}, inspect))
	}
	return calls
}

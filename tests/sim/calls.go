package sim

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/internal/state/groupopt"
	"diskv/internal/state/origin"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/shard"
	"diskv/shard/master"
	"diskv/shard/migrate"
)

// call is a command from a member or the operator to another group. It tries one member
// after the other until one knows the answer, like diskvd's outbound connections.
type call struct {
	w     *world
	from  *group // nil for the operator
	dice  dice
	args  [][]byte
	queue []*node
	hops  int
	done  func(resp.Value, error)
}

// The limits of a call.
const (
	maxHops     = 3
	callTimeout = 500 * time.Millisecond // for one attempt
)

var errNoAnswer = errors.New("no answer")

// ask starts a call.
func (w *world) ask(c call) {
	c.w = w
	c.dice.Shuffle(len(c.queue), func(i, j int) { c.queue[i], c.queue[j] = c.queue[j], c.queue[i] })
	c.next(resp.Value{}, errNoAnswer)
}

// next asks the next member. Without one, it ends the call with the last answer.
func (c *call) next(v resp.Value, err error) {
	if len(c.queue) == 0 {
		c.done(v, err)
		return
	}
	to := c.queue[0]
	c.queue = c.queue[1:]
	w := c.w
	ended := false
	end := func(rest time.Duration, v resp.Value, err error) { // a reply that has begun has no time limit
		if !ended {
			ended = true
			w.after(rest, func() { c.take(v, err) })
		}
	}
	w.after(callTimeout, func() { end(0, resp.Value{}, errNoAnswer) })
	copies := 1
	if !w.calm && c.dice.chance(to.w.plan.double) {
		copies = 2
		w.mark("cluster: call doubled")
	}
	for range copies {
		if c.lost(to) {
			continue
		}
		w.after(to.w.net.delay(), func() {
			taken := to.serve(c.args, func(reply []byte) {
				if c.lost(to) {
					return
				}
				w.after(to.w.net.delay(), func() {
					w.trace.note(w.now, noteReply, uint64(to.w.id)<<8|uint64(to.id), hash(reply))
					v, err := parseReply(reply)
					end(to.w.transmit(len(reply)), v, err)
				})
			})
			if !taken {
				w.after(to.w.net.clientDelay(), func() { end(0, resp.Value{}, errNoAnswer) })
			}
		})
	}
}

// lost reports whether the network loses a message between the two groups.
func (c *call) lost(to *node) bool {
	w := c.w
	if w.calm {
		return false
	}
	if to.w.apart || c.from != nil && c.from.apart || c.dice.chance(to.w.plan.loss) {
		w.mark("cluster: call lost")
		return true
	}
	return false
}

// take handles an answer, and follows a redirection to another member.
func (c *call) take(v resp.Value, err error) {
	if err == nil && v.Kind != resp.KindError {
		c.done(v, nil)
		return
	}
	if words := strings.Fields(string(v.Str)); err == nil && len(words) == 3 && words[0] == "MOVED" && c.hops < maxHops {
		c.hops++
		if to := c.w.nodeAt(words[2]); to != nil {
			c.queue = append([]*node{to}, c.queue...)
		}
	}
	c.next(v, err)
}

func parseReply(b []byte) (resp.Value, error) {
	return resp.NewReplyReader(bytes.NewReader(b), resp.ReplyOptions{}).ReadReply()
}

// address returns one of the two addresses of a member. With two of them, a group can join
// again under new addresses.
func (n *node) address(second bool) string {
	port := 1
	if second {
		port = 2
	}
	return fmt.Sprintf("g%d-%d:%d", n.w.id, n.id, port)
}

// nodeAt returns the member at an address, or nil. The address of a free place leads to another
// member, because the simulated shardmasters do not follow changes of members.
func (w *world) nodeAt(address string) *node {
	for _, g := range w.groups {
		for _, n := range g.hosts {
			if address == n.address(false) || address == n.address(true) {
				return cmp.Or(g.holder(n.id), g.nodes[0])
			}
		}
	}
	return nil
}

// maxProposed bounds the number of remembered proposals.
const maxProposed = 30

// rememberBatch keeps the commands of migration that a leader has proposed in an entry, chosen or not.
func (w *group) rememberBatch(e paxos.Entry) {
	if w.stray == 0 || w.service != paxos.ServiceSharded || e.Kind != paxos.KindBatch {
		return
	}
	for _, command := range must(replica.ReadBatch(e.Value)).Commands {
		_, _, headed := origin.Cut(command)
		if !headed && !groupopt.IsEdit(command) && w.check.migrates(command) {
			w.remember(command)
		}
	}
}

// remember keeps a command of migration for late repetitions.
func (w *group) remember(command []byte) {
	if !slices.ContainsFunc(w.proposed, func(known []byte) bool { return bytes.Equal(known, command) }) {
		w.proposed = append(w.proposed[max(0, len(w.proposed)-maxProposed+1):], bytes.Clone(command))
	}
}

// proposeStray sometimes repeats an old proposal of the group's leaders, or proposes a config too early.
// The state machine must reject both.
func (n *node) proposeStray() {
	w, m := n.w, n.machine()
	_, _, leading := n.rep.Leader()
	if !leading || w.service != paxos.ServiceSharded || n.rep.Paused() || !m.store.Sharded() || !n.suffers(w.stray) {
		return
	}
	switch {
	case m.config != nil && n.dice.chance(0.3):
		if next := m.config.Num + 1 + uint64(n.dice.IntN(2)); next < uint64(len(w.moves.configs)) {
			w.mark("cluster: stray proposal")
			n.rep.Propose(nil, kv.MigrationFormat.AppendTakeConfig(nil, w.moves.configs[next], nil))
		}
	case len(w.proposed) > 0:
		w.mark("cluster: stray proposal")
		n.rep.Propose(nil, w.proposed[n.dice.IntN(len(w.proposed))])
	}
}

// carry sends a request of the mover or of the census.
func (n *node) carry(req migrate.Request) {
	if n.w.service == paxos.ServiceShardmaster {
		n.w.mark("cluster: census asks a group")
	} else {
		n.w.mark("cluster: mover asks another group")
	}
	var to []*node
	if req.Servers == nil {
		to = append(to, n.w.masters.nodes...)
	}
	for _, s := range req.Servers {
		node := n.w.nodeAt(s)
		if node == nil {
			n.w.fail("member %d asks %q, where nobody is", n.id, s)
		}
		to = append(to, node)
	}
	n.w.trace.note(n.w.now, noteAsk, uint64(n.w.id)<<8|uint64(n.id), hash(resp.AppendCommand(nil, req.Args...)))
	if n.w.verbose() {
		n.w.printf("member %d asks %q of %q", n.id, req.Args, req.Servers)
	}
	process := n.process
	n.w.ask(call{from: n.w, dice: n.dice, args: req.Args, queue: to, done: func(v resp.Value, err error) {
		if n.process == process {
			n.put(func(*replica.Replica) { n.loop.Answered(req.ID, v, err) })
		}
	}})
}

// serve handles a command from another group, and reports false if the process is down. It
// calls reply at most once.
func (n *node) serve(args [][]byte, reply func([]byte)) bool {
	if n.rep == nil {
		return false
	}
	fail := func(text string) { reply(resp.AppendError(nil, text)) }
	n.put(func(r *replica.Replica) {
		m := machineOf(r.Machine())
		switch name := string(args[0]); {
		case m.masters != nil:
			n.configure(m.masters, args, reply)
		case name == "DISKV.CLUSTER":
			reply(setup(m, args))
		case !m.store.Sharded():
			fail("ERR this group has no shardmasters")
		case name == "DISKV.PULL":
			n.pull(m, args, reply, fail)
		case name == migrate.Programs.Command:
			n.tellChanges(migrate.Programs, args, reply)
		case name == migrate.Setup.Command:
			n.tellChanges(migrate.Setup, args, reply)
		case name == "DISKV.THAW":
			reply(n.thaw(m, args))
		case name == "DISKV.SETTLED":
			reply(n.standing(m))
		default:
			fail("ERR unknown command " + name)
		}
	})
	return true
}

// pull handles DISKV.PULL config group cursor limit offset. The store may continue while
// frozen shards are read.
func (n *node) pull(m *machine, args [][]byte, reply func([]byte), fail func(string)) {
	config, _ := resp.ParseInt(args[1])
	to, _ := resp.ParseInt(args[2])
	limit, _ := resp.ParseInt(args[4])
	level := release.Level(must(strconv.Atoi(string(args[7]))))
	batch := must(kv.MigrationFormat.CursorBatch(args[3]))
	frozen, ok := m.store.Shards().Outgoing(uint64(config), shard.GroupID(to), batch)
	waits := m.store.Shards().MayFreeze(uint64(config), shard.GroupID(to), batch)
	withheld := false
	if heir := string(args[len(args)-1]) == "SEALED"; ok && heir {
		withheld = n.loop.Mover().Withholds(frozen, uint64(config), shard.GroupID(to), n.led)
	}
	st := n.rep.Status()
	switch {
	case withheld && !n.led && n.leaderIn(&st) != nil && st.Leader != n.id:
		fail("MOVED 0 " + n.leaderIn(&st).address(false))
	case withheld:
		n.w.mark("cluster: batch withheld from an heir")
		fail(migrate.CodeNotYet + " the batch is not sealed yet")
	case !ok && waits && n.led:
		n.w.mark("cluster: batch wanted")
		n.loop.Mover().Wanted(level, uint64(config), shard.GroupID(to), batch, int(limit))
		if len(args) > 9 {
			free := kv.ShardSize{Whole: int64(must(strconv.Atoi(string(args[8])))), Resident: int64(must(strconv.Atoi(string(args[9]))))}
			free.OfDisk = len(args) > 10 && string(args[10]) == "DISK"
			n.loop.Mover().Offered(uint64(config), shard.GroupID(to), free)
		}
		fail(migrate.CodeNotYet + " the batch is not frozen yet")
	case !ok && waits && n.leaderIn(&st) != nil && st.Leader != n.id:
		fail("MOVED 0 " + n.leaderIn(&st).address(false))
	case !ok && waits:
		fail(migrate.CodeNotYet + " the batch is not frozen here")
	case ok:
		if !n.led {
			n.w.mark("cluster: pulled from a follower")
		}
		logTime, _ := n.rep.LeaderTime()
		slow := n.w.moves.stream(streamID{uint64(config), n.w.id, shard.GroupID(to)}).slowUntil - n.w.now
		n.later(max(slow, n.dice.between(0, 2*time.Millisecond)), func() {
			chunk, err := frozen.Chunk(args[3], int(limit))
			otherIncarnation := err != nil && batch == 0 && n.w.moves.lossy
			var part []byte
			if offset, _ := resp.ParseInt(args[5]); err == nil {
				part, err = migrate.AppendPart(nil, chunk, offset, n.w.piece, logTime)
			}
			overtaken := err != nil && n.w.moves.hasThawed // the question may be older than the thaw
			if otherIncarnation || overtaken || errors.Is(err, kv.ErrUnreadableShards) {
				fail(migrate.ChunkRefusal(n.w.id, err))
				return
			}
			reply(must(part, err))
		})
	case m.config != nil && m.config.Num >= uint64(config):
		n.w.mark("cluster: pulled too late")
		fail(migrate.Gone(n.w.id))
	default:
		n.w.mark("cluster: pulled too early")
		fail(migrate.CodeNotYet + " the config has not been applied here")
	}
}

// tellChanges handles the command of a topic: READ group lineage incarnation version.
func (n *node) tellChanges(topic *migrate.Topic, args [][]byte, reply func([]byte)) {
	field := func(i int) uint64 {
		v, _ := resp.ParseInt(args[i])
		return uint64(v)
	}
	n.loop.BetweenCommands(func(r *replica.Replica) {
		store := n.machine().store
		if refusal := topic.Refuse(store, shard.GroupID(field(2)), field(3)); refusal != "" {
			reply(resp.AppendError(nil, refusal))
			return
		}
		n.w.mark("cluster: changes of programs or settings read")
		reply(topic.AppendChanges(nil, store, uint64(r.Identity().Cluster), field(4), field(5)))
	})
}

// standing returns the reply to DISKV.SETTLED.
func (n *node) standing(m *machine) []byte {
	r := migrate.NewReport(m.migration, uint64(n.rep.Identity().Cluster))
	r.Group, r.Leads = n.w.id, n.led
	if st := n.rep.Status(); n.leaderIn(&st) != nil {
		r.Leader = n.leaderIn(&st).address(false)
	}
	return r.Append(nil, 0)
}

// configure executes a command on a shardmaster.
func (n *node) configure(m *master.Machine, args [][]byte, reply func([]byte)) {
	p, refusal := master.Prepare(args)
	if refusal != nil {
		n.w.fail("member %d: %q: %s", n.id, args, refusal)
	}
	if p.Fixed {
		if known, ok := m.Known(nil, p.Encoded); ok {
			if !n.led {
				n.w.mark("cluster: config from a follower")
			}
			reply(known)
			return
		}
	}
	if p.Write {
		n.rep.Propose(reply, p.Encoded)
	} else {
		n.rep.Read(reply, p.Encoded)
	}
}

// answerCall sends the result of a command to another group.
func (n *node) answerCall(r replica.Reply, reply func([]byte)) {
	switch st := n.rep.Status(); {
	case r.Outcome == replica.Done:
		reply(bytes.Clone(r.Data))
	case r.Outcome == replica.NotLeader && n.leaderIn(&st) != nil && st.Leader != n.id:
		reply(resp.AppendError(nil, "MOVED 0 "+n.leaderIn(&st).address(false)))
	case r.Outcome == replica.NotLeader:
		reply(resp.AppendError(nil, "CLUSTERDOWN no leader"))
	case r.Outcome == replica.Overloaded:
		n.w.mark("overloaded")
		reply(resp.AppendError(nil, "TRYAGAIN too much is waiting"))
	default:
		reply(resp.AppendError(nil, "UNKNOWNRESULT"))
	}
}

// groupFacts is the shardmasters' information about a group.
type groupFacts struct {
	id       shard.GroupID
	standing string
	settled  uint64
	drained  bool
}

// groupsOf reads the table of groups from a shardmaster's state.
func groupsOf(m *master.Machine) []groupFacts {
	p, _ := master.Prepare(words(master.Name, "groups"))
	b, _ := m.Query(nil, 0, p.Encoded)
	v := must(parseReply(b))
	var out []groupFacts
	for _, g := range v.Elems {
		out = append(out, groupFacts{
			id: shard.GroupID(g.Elems[0].Int), standing: string(g.Elems[1].Str),
			settled: uint64(g.Elems[3].Int), drained: g.Elems[4].Int == 1,
		})
	}
	return out
}

func words(s ...string) [][]byte {
	var out [][]byte
	for _, w := range s {
		out = append(out, []byte(w))
	}
	return out
}

func describeConfig(c *shard.Config) string {
	s := ""
	for _, g := range c.Groups {
		s += fmt.Sprintf(" group %d: %d shards;", g.ID, c.Held(g.ID))
	}
	return s
}

// number formats a number as an argument of a command.
func number[T ~uint64 | ~uint16](n T) string { return strconv.FormatUint(uint64(n), 10) }

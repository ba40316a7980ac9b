package admin

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/node"
)

// membersCommands implement DISKV.MEMBERS. Any member takes it, and passes it to the leader.
var membersCommands = container(&kv.Spec{Name: "diskv.members", Arity: -2, Flags: kv.Admin | kv.NoScript | kv.Stale | kv.NoMulti, Group: "diskv", Since: "0.2.0",
	Complexity: "O(N) where N is the number of members", Summary: "Lists or changes the members of the group."}, nil,
	Subcommand{Name: "add", Arity: 3, Since: "0.2.0",
		Syntax: "address", Summary: "Reserves a place for a new member.", Run: (*Service).changeMembers, Usage: []string{
			"ADD <address>", "    Reserve a place for a new member, and return its id. It counts when it has caught up."}},
	Subcommand{Name: "describe", Arity: 2, Since: "0.2.0", Summary: "Describes the group for a new member.", Run: (*Service).describeGroup, Usage: []string{
		"DESCRIBE", "    Return the facts of the group that diskvd --join checks first."}},
	Subcommand{Name: "drain", Arity: 4, Since: "0.2.0",
		Syntax: "#id (YES|NO)", Summary: "Keeps leadership and clients away from a member, or ends that.", Run: (*Service).changeMembers, Usage: []string{
			"DRAIN <id> (YES|NO)", "    Keep leadership and clients away from a member, or end that."}},
	Subcommand{Name: "join", Arity: -3, Since: "0.2.0",
		Syntax: "address [REPLACE:#id|RESERVED]", Summary: "Gives a place to a starting member.", Run: (*Service).join, Usage: []string{
			"JOIN <address> [REPLACE <id>|RESERVED]", "    Return the place of diskvd --join. Without RESERVED, reserve it if necessary."}},
	Subcommand{Name: "leader", Arity: 4, Since: "0.2.0",
		Syntax: "(TO:#id|FROM:#id)", Summary: "Moves the leadership.", Run: (*Service).changeMembers, Usage: []string{
			"LEADER (TO|FROM) <id>", "    Move the leadership to a member or away from it, and return the leader."}},
	Subcommand{Name: "list", Arity: 2, Since: "0.2.0", Summary: "Describes the members.", Run: (*Service).listMembers, Usage: []string{
		"LIST", "    Describe the members."}},
	Subcommand{Name: "move", Arity: 4, Since: "0.2.0",
		Syntax: "#id address", Summary: "Changes the address of a member that keeps its disk.", Run: (*Service).changeMembers, Usage: []string{
			"MOVE <id> <address>", "    Change the address of a member that keeps its disk."}},
	Subcommand{Name: "priority", Arity: 4, Since: "0.2.0",
		Syntax: "#id #priority", Summary: "Sets the priority of a member as the leader.", Run: (*Service).changeMembers, Usage: []string{
			"PRIORITY <id> <0-255>", "    Set the priority of a member. The member with the highest one leads."}},
	Subcommand{Name: "remove", Arity: -3, Since: "0.2.0",
		Syntax: "#id [address]", Summary: "Removes a member.", Run: (*Service).changeMembers, Usage: []string{
			"REMOVE <id> [<address> [FORCE]]", "    Remove a member, unless another address has its id by now. Its process ends.",
			"    With FORCE, one of two voters gives up the other one, whose machine must stay off."}},
	Subcommand{Name: "replace", Arity: 4, Since: "0.2.0",
		Syntax: "#id address", Summary: "Gives the place of a member to a new machine.", Run: (*Service).changeMembers, Usage: []string{
			"REPLACE <id> <address>", "    Give the place of a member to a machine with an empty directory."}},
)

// order is a valid subcommand of DISKV.MEMBERS. A repetition has no further effect.
type order struct {
	verb string // the subcommand in lower case
	replica.MemberChange
	away     bool // LEADER FROM
	reserved bool // JOIN RESERVED
	force    bool // REMOVE FORCE
}

// changeKinds has the change of each subcommand that makes one.
var changeKinds = map[string]replica.ChangeKind{
	"add": replica.AddMember, "join": replica.AddMember, "remove": replica.RemoveMember, "replace": replica.ReplaceMember,
	"move": replica.MoveMember, "priority": replica.SetPriority, "drain": replica.SetDrained,
}

// parseOrder reads a subcommand and its arguments.
func parseOrder(words [][]byte) (o order, err error) {
	o.verb = strings.ToLower(string(words[0][:min(len(words[0]), maxText)]))
	o.Kind = changeKinds[o.verb]
	is := func(i int, word string) bool { return strings.EqualFold(string(words[i]), word) }
	var id, address []byte
	switch n := len(words); {
	case n == 1 && o.verb == "list":
		return o, nil
	case n == 2 && o.Kind == replica.AddMember:
		id, address = []byte("0"), words[1]
	case n == 2 && o.verb == "remove":
		id = words[1]
	case n == 3 && (o.verb == "replace" || o.verb == "move" || o.verb == "remove" && len(words[2]) > 0):
		id, address = words[1], words[2]
	case n == 4 && o.verb == "remove" && len(words[2]) > 0 && is(3, "force"):
		id, address, o.force = words[1], words[2], true
	case n == 3 && o.verb == "drain" && (is(2, "yes") || is(2, "no")):
		id, o.Drained = words[1], is(2, "yes")
	case n == 3 && o.verb == "leader" && (is(1, "to") || is(1, "from")):
		id, o.away = words[2], is(1, "from")
	case n == 3 && o.verb == "priority":
		priority, ok := resp.ParseInt(words[2])
		if !ok || priority < 0 || priority > 255 {
			return o, errors.New("a priority is a number from 0 to 255")
		}
		id, o.Priority = words[1], uint8(priority)
	case n == 3 && o.verb == "join" && is(2, "reserved"):
		id, address, o.reserved = []byte("0"), words[1], true
	case n == 4 && o.verb == "join" && is(2, "replace"):
		id, address, o.Kind = words[3], words[1], replica.ReplaceMember
	default:
		return o, errors.New("syntax error")
	}
	number, ok := resp.ParseInt(id)
	if !ok || number < 0 || number >= paxos.MaxReplicas {
		return o, fmt.Errorf("the id of a member is a number from 0 to %d: see diskvctl member list", paxos.MaxReplicas-1)
	}
	o.ID, o.Address = paxos.ReplicaID(number), string(address)
	if o.Kind == replica.AddMember || o.Kind == replica.ReplaceMember || o.Kind == replica.MoveMember {
		err = checkAddress(o.Address)
	}
	return o, err
}

// orderPatience is the time after which an unfinished change answers TRYAGAIN with its state.
const orderPatience = time.Second

// changeMembers implements the subcommands that change the members or the leader.
func (s *Service) changeMembers(c Conn, args [][]byte) {
	o, err := parseOrder(args[1:])
	if err != nil {
		c.Fail("ERR " + err.Error())
		return
	}
	if reply, done := s.askSurvivor(&o); done {
		replyValue(c, reply)
		return
	}
	if o.force && !s.Router.View().Known {
		c.Fail("TRYAGAIN the group elects a leader")
		return
	}
	if refusal := c.Confirm(); refusal != "" {
		c.Fail(refusal)
		return
	}
	if err := s.prepareAlone(c, &o); err != nil {
		replyValue(c, refusalOf(err))
		return
	}
	words := args[1:]
	if o.Kind == replica.RemoveMember && o.Address == "" {
		address, refusal := s.addressAtLeader(c, o.ID) // a new member may take the id between two steps
		switch {
		case refusal != "":
			c.Fail(refusal)
			return
		case address == "":
			replyInt(c, int64(o.ID))
			return
		}
		words = slices.Concat(words, arguments(address))
	}
	replyValue(c, s.insist(c, orderPatience, words, nil))
}

// ServesSurvivor reports whether a command is one of those with which diskvctl gives up one of two members.
func ServesSurvivor(args [][]byte) bool {
	if len(args) < 2 || !strings.EqualFold(string(args[0]), "diskv.members") {
		return false
	}
	o, err := parseOrder(args[1:])
	return err == nil && (o.verb == "list" || o.force)
}

// askSurvivor answers the orders that a group of two needs while it has no leader: it gives the other
// member its place again, or gives it up. No leader can confirm the login, so it holds by the users
// that this member has applied.
func (s *Service) askSurvivor(o *order) (reply resp.Value, done bool) {
	if !o.force && o.verb != "join" || s.Router.View().Known {
		return reply, false
	}
	var err error
	stopped := s.Node.Do(func(r *replica.Replica) {
		partner, ofTwo := r.Partner()
		switch {
		case o.force:
			err = r.GiveUp(o.MemberChange)
			done = !errors.Is(err, replica.ErrNotLeader)
		case ofTwo && !r.HasLostDisk() && r.Members().Places[partner].Address == o.Address:
			reply, err = s.admit(r, o)
			done = true
		}
	})
	err = cmp.Or(stopped, err)
	if err != nil {
		reply = refusalOf(err)
	}
	return reply, done
}

// insist repeats an order at the leader while the answer is TRYAGAIN, until the time is up or
// givenUp, which may be nil, returns true. It returns the last answer.
func (s *Service) insist(c Conn, limit time.Duration, words [][]byte, givenUp func() bool) resp.Value {
	reply := errorValue("TRYAGAIN the client has left")
	c.Await(limit, func() bool {
		reply = s.askLeader(words)
		return verdict.CodeOf(reply.Err()) != verdict.TryAgain || givenUp != nil && givenUp()
	})
	return reply
}

// leaderPatience limits the wait for one answer of the leader.
const leaderPatience = time.Second

// askLeader passes an order to the leader once.
func (s *Service) askLeader(words [][]byte) resp.Value {
	v := s.Router.View()
	switch {
	case v.Leading:
		return s.LeadMembers(words)
	case !v.Known:
		return errorValue("TRYAGAIN " + v.Why)
	}
	reply := s.Router.QueryLeader(leaderPatience, slices.Concat(arguments("DISKV.MEMBER", "MEMBERS"), words))
	if code := verdict.CodeOf(reply.Err()); reply.Kind == 0 || code == verdict.Loading || code == verdict.ClusterDown {
		return errorValue(fmt.Sprintf("TRYAGAIN the leader, member %d at %s, does not answer", v.Leader, v.LeaderAddr))
	}
	return reply
}

// LeadMembers takes the next step of a subcommand of DISKV.MEMBERS, if this member leads. The
// answer is TRYAGAIN while the subcommand is unfinished.
func (s *Service) LeadMembers(words [][]byte) (reply resp.Value) {
	o, err := parseOrder(words)
	if err != nil {
		return errorValue("ERR " + err.Error())
	}
	var unknown error
	if o.Kind == replica.MoveMember {
		o.Answers, unknown = s.arrivals.await(o.ID, o.Address, func() (bool, error) { return s.runsAt(o.ID, o.Address) })
	}
	stopped := s.Node.Do(func(r *replica.Replica) { reply, err = s.lead(r, &o) })
	if stopped != nil {
		return refusalOf(stopped)
	}
	if err != nil {
		return refusalOf(unlessUnknown(err, unknown, &o))
	}
	return reply
}

// refusalOf returns the reply for the error of a step.
func refusalOf(err error) resp.Value {
	switch {
	case errors.Is(err, node.ErrStopped):
		return errorValue("TRYAGAIN the leader stops")
	case errors.Is(err, replica.ErrNotLeader):
		return errorValue("TRYAGAIN the group elects a leader")
	case errors.Is(err, replica.ErrPending):
		return errorValue("TRYAGAIN " + strings.TrimPrefix(err.Error(), replica.ErrPending.Error()+": "))
	}
	return errorValue("ERR " + err.Error())
}

// lead is [Service.LeadMembers] on the event loop.
func (s *Service) lead(r *replica.Replica, o *order) (resp.Value, error) {
	self := paxos.ReplicaID(s.opts.Index)
	switch _, _, leading := r.Leader(); {
	case !leading:
		return resp.Value{}, replica.ErrNotLeader
	case o.verb == "list":
		return s.memberList(r), nil
	case o.verb == "join":
		if err := s.discovery.check(o, s.Node.Uptime()); err != nil {
			return resp.Value{}, err
		}
		return s.admit(r, o)
	case o.verb == "leader" && !o.away:
		return intValue(self), r.MoveLeader(o.ID)
	case o.verb == "leader" && o.ID == self:
		return resp.Value{}, s.handOver(r)
	case o.verb == "leader":
		return intValue(self), nil
	}
	if err := s.checkNewcomer(r.Members(), o); err != nil {
		return resp.Value{}, err
	}
	if err := s.checkVanished(r); err != nil && o.Kind != replica.AddMember && o.Kind != replica.SetPriority {
		return resp.Value{}, err
	}
	if err := s.discovery.check(o, s.Node.Uptime()); err != nil {
		return resp.Value{}, err
	}
	id, err := r.ChangeMembers(o.MemberChange)
	return intValue(id), err
}

// handOver is [replica.Replica.HandOver], unless this member would take the leadership back.
func (s *Service) handOver(r *replica.Replica) error {
	m, self := r.Members(), paxos.ReplicaID(s.opts.Index)
	others := m.Voters.Without(self)
	if others != 0 && others.Where(func(id paxos.ReplicaID) bool { return m.Rank(id) >= m.Rank(self) }) == 0 {
		return fmt.Errorf("member %d would take the leadership back, because the others have a lower priority or are drained: see diskvctl member drain", self)
	}
	return r.HandOver()
}

// checkVanished holds a change back while the leader still counts on a member whose connections have
// ended. For up to an election timeout it would take that member for part of the majority.
func (s *Service) checkVanished(r *replica.Replica) error {
	members := r.Status().Members
	for _, p := range s.Node.Peers() {
		if !p.Connected && !p.Receiving && int(p.Peer) < len(members) && members[p.Peer].Current {
			return fmt.Errorf("%w: member %d has just become unreachable", replica.ErrPending, p.Peer)
		}
	}
	return nil
}

func replyValue(c Conn, v resp.Value) {
	if v.Err() != nil {
		c.Fail(string(v.Str))
		return
	}
	c.Reply(resp.AppendValue(nil, v))
}

func errorValue(text string) resp.Value { return resp.Value{Kind: resp.KindError, Str: []byte(text)} }

func textValue(text string) resp.Value { return resp.Value{Kind: resp.KindBulk, Str: []byte(text)} }

func intValue[T ~int | ~int64 | ~uint8 | ~uint64](n T) resp.Value {
	return resp.Value{Kind: resp.KindInt, Int: int64(n)}
}

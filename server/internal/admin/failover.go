package admin

import (
	"cmp"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/kv"
	"diskv/paxos"
	"diskv/server/internal/cluster"
	"diskv/server/route"
)

// failoverCommands implement FAILOVER.
var failoverCommands = []Command{
	{Spec: &kv.Spec{Name: "failover", Arity: -1, Flags: kv.Admin | kv.NoScript | kv.Stale, Group: "server", Since: "6.2.0", Complexity: "O(1)",
		Syntax: "[TO:(host #port [FORCE])] [ABORT] [TIMEOUT:#milliseconds]", Summary: "Moves the leadership to another member."}, Run: (*Service).failover},
}

// failoverOptions are the options of FAILOVER. FORCE has no effect, because a member that lacks
// writes cannot lead.
type failoverOptions struct {
	timeout   time.Duration
	to, force bool
	host      string
	port      int64
}

func parseFailover(args [][]byte) (o failoverOptions, refusal string) {
	const errInteger = "ERR value is not an integer or out of range"
	for ok := false; len(args) > 0; {
		switch word := string(args[0]); {
		case strings.EqualFold(word, "timeout") && len(args) > 1 && o.timeout == 0:
			millis, valid := resp.ParseInt(args[1])
			if !valid {
				return o, errInteger
			}
			if millis <= 0 {
				return o, "ERR FAILOVER timeout must be greater than 0"
			}
			o.timeout, args = time.Duration(min(millis, time.Hour.Milliseconds()))*time.Millisecond, args[2:]
		case strings.EqualFold(word, "to") && len(args) > 2 && !o.to:
			o.port, ok = resp.ParseInt(args[2])
			if !ok {
				return o, errInteger
			}
			o.to, o.host, args = true, string(args[1]), args[3:]
		case strings.EqualFold(word, "force") && !o.force:
			o.force, args = true, args[1:]
		default:
			return o, errSyntax
		}
	}
	return o, ""
}

// failover implements FAILOVER [TO host port [FORCE]] [ABORT] [TIMEOUT milliseconds]. It answers when
// the other member leads. Redis answers before that, and never reports a failure.
func (s *Service) failover(c Conn, args [][]byte) {
	if len(args) == 2 && strings.EqualFold(string(args[1]), "abort") {
		s.abortFailover(c)
		return
	}
	o, refusal := parseFailover(args[1:])
	v := s.Router.View()
	followers := v.Members.Voters.Without(v.Leader)
	target := followers.Where(func(id paxos.ReplicaID) bool {
		host, port := cluster.HostPort(v.Addr(id))
		return strings.EqualFold(host, o.host) && int64(port) == o.port
	})
	switch {
	case refusal != "":
	case !v.Leading && !s.Cluster.For(c.FromProxy()).Standalone():
		refusal = "ERR FAILOVER is not valid when server is a replica."
	case followers == 0:
		refusal = "ERR FAILOVER requires connected replicas."
	case o.force && (o.timeout == 0 || !o.to):
		refusal = "ERR FAILOVER with force option requires both a timeout and target HOST and IP."
	case o.to && target == 0:
		refusal = "ERR FAILOVER target HOST and PORT is not a replica."
	default:
		refusal = s.MoveLeader(c, v, target, o.timeout)
	}
	if refusal != "" {
		c.Fail(refusal)
		return
	}
	replyOK(c)
}

func (s *Service) abortFailover(c Conn) {
	aborted := s.failing.Load()
	if aborted == nil {
		c.Fail("ERR No failover in progress.")
		return
	}
	aborted.Store(true)
	replyOK(c)
}

// MoveLeader moves the leadership from the leader of a view to the one member in target, or with an
// empty target to the best one. A timeout of zero is that of a request.
func (s *Service) MoveLeader(c Conn, v *route.View, target paxos.Members, timeout time.Duration) (refusal string) {
	if !v.Known {
		return "CLUSTERDOWN " + v.Why
	}
	if refusal := c.Confirm(); refusal != "" {
		return refusal
	}
	aborted := new(atomic.Bool)
	if !s.failing.CompareAndSwap(nil, aborted) {
		return "ERR FAILOVER already in progress."
	}
	defer s.failing.Store(nil)
	words := arguments("LEADER", "FROM", fmt.Sprint(v.Leader))
	for id := range target.All() {
		words = arguments("LEADER", "TO", fmt.Sprint(id))
	}
	reply := s.insist(c, cmp.Or(timeout, s.opts.Replica.RequestTimeout), words, aborted.Load)
	if state, waits := strings.CutPrefix(string(reply.Str), verdict.TryAgain+" "); waits {
		return "ERR FAILOVER has timed out or was aborted, and the leader may still change: " + state
	}
	return string(reply.Str)
}

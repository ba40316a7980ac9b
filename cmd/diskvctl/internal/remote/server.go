// Package remote reads all data of a running Redis, Valkey or diskv, alone or as a cluster. It
// needs only SCAN, DUMP and LRANGE, and changes nothing.
package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/shard"
)

// Server is a server or a cluster. It repeats a read after a lost connection or an election,
// until its timeout. One goroutine at a time may use it.
type Server struct {
	Address
	timeout time.Duration
	ctx     context.Context

	nodes []*node
	owner []*node // of each shard; nil without a cluster of several nodes
	slots []*node // the same, also for a Redis Cluster of one node
	blind bool    // see Blind
	// clocked means that the server lacks PEXPIRETIME, so dates follow from our clock.
	clocked bool
	counts  map[int]count // at the last call of Databases
	window  int           // keys in the next pipeline of DUMP
}

// node is a primary or a group. Any of its hosts serves its keys, or redirects.
type node struct {
	hosts []string // the first one is in use
	conn  *conn
	// run names the process, for which the cursors of SCAN hold. Those of diskv hold everywhere.
	run       string
	clustered bool // by its INFO
}

// Open connects to a server. The context and the timeout hold for all later calls.
func Open(ctx context.Context, a Address, timeout time.Duration) (*Server, error) {
	s := &Server{Address: a, timeout: timeout, ctx: ctx, window: minWindow}
	first := &node{hosts: slices.Clone(a.Hosts)}
	s.nodes = []*node{first}
	var err error
	for range a.Hosts { // a wrong address fails at once
		err = s.connect(first)
		if err == nil {
			break
		}
		first.rotate()
	}
	if err != nil {
		return nil, s.failure(first, err)
	}
	err = s.retry(first, 0, s.discover)
	if s.owner != nil {
		first.disconnect()
	}
	if err == nil {
		err = s.checkSlots()
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// Close closes all connections.
func (s *Server) Close() {
	for _, n := range s.nodes {
		n.disconnect()
	}
}

func (n *node) disconnect() {
	if n.conn != nil {
		n.conn.close()
		n.conn = nil
	}
}

func (n *node) rotate() { n.hosts = append(n.hosts[1:], n.hosts[0]) }

func (s *Server) connect(n *node) (err error) {
	if n.conn != nil {
		return nil
	}
	n.conn, err = dial(s.ctx, n.hosts[0], &s.Address, s.timeout)
	if err != nil {
		return err
	}
	info, err := n.conn.ask("INFO", "server")
	if errors.As(err, new(linkError)) {
		n.disconnect()
		return err
	}
	fields := resp.InfoFields(info.Str)
	n.run, n.conn.diskv = fields["run_id"], fields["diskv_version"] != ""
	if n.conn.diskv {
		n.run = ""
		// So that a cluster that forwards shows all its groups. The next command notices a broken connection.
		_, _ = n.conn.ask("CLIENT", "SETINFO", "LIB-NAME", "diskvctl")
	}
	if n.conn.diskv && s.owner != nil { // SCAN must cover one group, also in a cluster that forwards
		if _, err := n.conn.ask("DISKV.ROUTES", "IDENTITY"); errors.As(err, new(linkError)) {
			n.disconnect()
			return err
		}
	}
	mode := cmp.Or(fields["redis_mode"], fields["server_mode"])
	n.clustered = mode == "cluster"
	if mode == "sentinel" {
		n.disconnect()
		return errors.New("this is a Sentinel: give the address of the primary or of a replica")
	}
	return nil
}

func (s *Server) failure(n *node, err error) error {
	return fmt.Errorf("%s: %w", n.hosts[0], cmp.Or(context.Cause(s.ctx), err))
}

// callerError is an error of a visitor, which retry passes on unchanged.
type callerError struct{ error }

// retry calls f with a connection to a database of a node, until no other attempt can help.
func (s *Server) retry(n *node, db int, f func(*conn) error) error {
	var deadline time.Time
	for pause := 5 * time.Millisecond; ; pause = min(2*pause, 500*time.Millisecond) {
		err := s.connect(n)
		if err == nil {
			err = n.conn.use(db)
		}
		if err == nil {
			err = f(n.conn)
		}
		if err == nil {
			return nil
		}
		n.disconnect() // replies may be outstanding
		if caller, ok := errors.AsType[callerError](err); ok {
			return caller.error
		}
		if deadline.IsZero() {
			deadline = time.Now().Add(s.timeout)
		}
		failure := s.failure(n, err)
		if again := s.redirect(n, err); !again || s.ctx.Err() != nil || time.Now().After(deadline) {
			return failure
		}
		time.Sleep(pause)
	}
}

// redirect selects the host for the next attempt. It returns false if the error is final.
func (s *Server) redirect(n *node, err error) bool {
	switch verdict.CodeOf(err) {
	case verdict.Moved:
		to := err.Error()[strings.LastIndexByte(err.Error(), ' ')+1:]
		if colon := strings.LastIndexByte(to, ':'); colon >= 0 && net.ParseIP(to[:colon]) != nil {
			to = net.JoinHostPort(to[:colon], to[colon+1:]) // Redis omits the brackets of IPv6
		}
		if s.owner == nil || slices.Contains(n.hosts, to) {
			n.hosts = append([]string{to}, slices.DeleteFunc(n.hosts, func(h string) bool { return h == to })...)
		}
		return true
	case verdict.TryAgain, verdict.ClusterDown, verdict.Loading, verdict.UnknownResult, "BUSY", "MASTERDOWN":
	default:
		if !errors.As(err, new(linkError)) {
			return false
		}
	}
	n.rotate()
	return true
}

// askSlots returns the nodes of a cluster and the owner of each shard, or nil for another server.
func askSlots(c *conn) (nodes, owner []*node, err error) {
	v, err := c.ask("CLUSTER", "SLOTS")
	if isRefusal(err) {
		return nil, nil, nil
	} else if err != nil {
		return nil, nil, err
	}
	asked, _, _ := net.SplitHostPort(c.socket.RemoteAddr().String())
	owner = make([]*node, shard.Count)
	for _, r := range v.Elems {
		var hosts []string
		for _, member := range r.Elems[min(2, len(r.Elems)):] {
			if len(member.Elems) >= 2 {
				hosts = append(hosts, joinHost(cmp.Or(string(member.Elems[0].Str), asked), member.Elems[1].Int))
			}
		}
		if len(hosts) == 0 || r.Elems[0].Int < 0 || r.Elems[1].Int >= shard.Count {
			return nil, nil, errors.New("malformed reply to CLUSTER SLOTS")
		}
		i := slices.IndexFunc(nodes, func(n *node) bool { return slices.Contains(n.hosts, hosts[0]) })
		if i < 0 {
			i, nodes = len(nodes), append(nodes, &node{hosts: hosts})
		}
		for id := r.Elems[0].Int; id <= r.Elems[1].Int; id++ {
			owner[id] = nodes[i]
		}
	}
	if id := slices.Index(owner, nil); id >= 0 {
		return nil, nil, resp.ErrorReply(fmt.Sprintf("CLUSTERDOWN no node serves hash slot %d", id))
	}
	return nodes, owner, nil
}

// joinHost returns an address. diskv shows a unix socket with port 0.
func joinHost(host string, port int64) string {
	if strings.HasPrefix(host, "unix:") {
		return host
	}
	return net.JoinHostPort(host, strconv.FormatInt(port, 10))
}

// discover learns the nodes and the abilities of the server. A cluster of one node keeps the
// given address, which may be a tunnel.
func (s *Server) discover(c *conn) error {
	_, err := c.ask("PEXPIRETIME") // only the kind of the refusal matters
	if errors.As(err, new(linkError)) {
		return err
	}
	s.clocked = err == nil || !strings.Contains(err.Error(), "wrong number")
	nodes, owner, err := askSlots(c)
	if err == nil && nodes == nil && s.nodes[0].clustered {
		return errors.New("this node of a cluster refuses CLUSTER SLOTS, so the other nodes are unknown: give the user +cluster|slots")
	}
	if len(nodes) > 1 {
		s.nodes, s.owner = nodes, owner
	}
	if len(nodes) > 1 || !c.diskv {
		s.slots = owner
	}
	return err
}

// Ask sends a command without keys to the server, or to the first node of a cluster. It may repeat it.
func (s *Server) Ask(words ...string) (reply resp.Value, err error) {
	failure := s.retry(s.nodes[0], 0, func(c *conn) error {
		reply, err = c.ask(words...)
		if isRefusal(err) {
			return nil
		}
		return err
	})
	return reply, cmp.Or(failure, err)
}

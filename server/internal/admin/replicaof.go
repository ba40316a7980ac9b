package admin

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/state/upstream"
	"diskv/internal/sys/sockets"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/node"
)

// replicaOfCommands implement REPLICAOF under both of its names.
var replicaOfCommands = []Command{
	{Spec: &kv.Spec{Name: "replicaof", Arity: 3, Flags: kv.Admin | kv.NoScript | kv.Stale, Group: "server", Since: "5.0.0", Complexity: "O(1)",
		Syntax: "((host #port)|(NO ONE))", Summary: "Makes the group follow another server, or ends that."}, Run: replicaOf(kv.ForReplicaOf)},
	{Spec: &kv.Spec{Name: "slaveof", Arity: 3, Flags: kv.Admin | kv.NoScript | kv.Stale, Group: "server", Since: "1.0.0", Complexity: "O(1)",
		Syntax: "((host #port)|(NO ONE))", Summary: "Is the old name of REPLICAOF."}, Run: replicaOf(kv.ForSlaveOf)},
}

// replicaOf implements REPLICAOF host port and REPLICAOF NO ONE.
func replicaOf(purpose kv.Purpose) Handler {
	return func(s *Service, c Conn, args [][]byte) {
		address, refusal := parseSource(string(args[1]), string(args[2]))
		switch reason := s.cannotFollow(); {
		case refusal != "":
			c.Fail(refusal)
		case reason != "" && address == "":
			replyOK(c) // such a group follows no one
		case reason != "":
			c.Fail("ERR " + reason)
		case address != "" && s.isMember(address):
			c.Fail("ERR " + address + " is a member of this group, which cannot follow itself: name the server that has the data")
		default:
			s.follow(c, purpose, address)
		}
	}
}

func (s *Service) follow(c Conn, purpose kv.Purpose, address string) {
	reply := c.AskLeader(purpose, arguments("DISKV.FOLLOW", address))
	if reply.Err() != nil {
		c.Fail(string(reply.Str))
		return
	}
	s.Node.Logger().Info("the group has executed REPLICAOF", "source", cmp.Or(address, "no one"), "client", c.RemoteAddr().String())
	s.catchUp(patiently) // the next INFO must show it
	c.Reply(resp.AppendValue(nil, reply))
}

// parseSource returns the address of a source, which is empty for NO ONE.
func parseSource(host, port string) (address, refusal string) {
	if strings.EqualFold(host, "no") && strings.EqualFold(port, "one") {
		return "", ""
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil || number == 0 {
		return "", "ERR Invalid master port"
	}
	host = strings.TrimSuffix(strings.TrimPrefix(host, "["), "]")
	if _, err := netip.ParseAddr(host); err != nil && !hostName.MatchString(host) {
		return "", "ERR Invalid master host: give a name or an IP address, without a scheme, a login or a port"
	}
	return net.JoinHostPort(host, strconv.FormatUint(number, 10)), ""
}

var hostName = regexp.MustCompile(`^[\w.-]{1,253}$`)

// cannotFollow returns the reason why the group can have no source, or an empty string.
func (s *Service) cannotFollow() string {
	if !s.Router.View().Plain() {
		return "REPLICAOF not allowed in cluster mode. Only a plain group can follow a server: use diskvctl import"
	}
	return ""
}

// isMember reports whether an address is known to belong to this group. The link finds the other
// cases by the id of the cluster.
func (s *Service) isMember(address string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	host, port, _ := net.SplitHostPort(address)
	hosts := []string{host}
	ips, _ := sockets.LookupIPAddr(ctx, host)
	for _, ip := range ips {
		hosts = append(hosts, ip.String())
	}
	v := s.Router.View()
	own := append(v.Addrs(v.Members.All()), s.Router.Addr())
	return slices.ContainsFunc(hosts, func(h string) bool { return slices.Contains(own, net.JoinHostPort(h, port)) })
}

// source returns the state of REPLICAOF that this member has applied.
func (s *Service) source() (st upstream.State) {
	if !s.opts.Shardmaster() {
		s.catchUp(briefly)
		_ = s.Node.Do(func(r *replica.Replica) { st = *node.StoreOf(r).Source() })
	}
	return st
}

// sourceSettings are the login at the source. The group keeps them, so every leader has them.
func sourceSettings() []setting {
	return []setting{
		{name: "masterauth", secret: true, get: fixed(""), set: loginText, logged: changeLogin("PASSWORD")},
		{name: "masteruser", secret: true, get: func(s *Service) string { return s.source().Login.User },
			set: loginText, logged: changeLogin("USER")},
		{name: "tls-replication", get: func(s *Service) string { return yesNo(s.source().Login.TLS) },
			set: parsed(noOrYes, func(*Service, int64) {}), logged: changeLogin("TLS")},
	}
}

func loginText(_ *Service, value []byte) (apply func(), wrong string) {
	if len(value) > upstream.MaxText {
		return nil, fmt.Sprintf("argument is longer than %d bytes", upstream.MaxText)
	}
	return func() {}, ""
}

func changeLogin(part string) func(value string) [][]byte {
	return func(value string) [][]byte { return arguments("DISKV.SOURCELOGIN", part, value) }
}

// getSource returns the setting replicaof.
func getSource(s *Service) string {
	host, port, _ := net.SplitHostPort(s.source().Address)
	return strings.TrimSpace(host + " " + port)
}

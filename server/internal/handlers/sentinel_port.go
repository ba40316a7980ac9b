package handlers

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/paxos"
	"diskv/server/internal/cluster"
	"diskv/server/internal/command"
)

// sentinelPort serves --sentinel-listen, for clients that insist on a real Sentinel. It shares
// the users and the limits of the main port, but has its own commands and channels.
type sentinelPort struct {
	member *Member
	warned sync.Once

	mu    sync.Mutex
	known map[string]string // the last address of each other member's port, by its main address
}

// SentinelTable returns the commands of --sentinel-listen.
func (m *Member) SentinelTable() *Table {
	p := &sentinelPort{member: m, known: make(map[string]string)}
	return newTable(kv.NewTable(), p.handlers())
}

// handlers returns the commands of Redis Sentinel. They keep the entries of the main port, so
// that permissions and statistics are the same.
func (p *sentinelPort) handlers() []handler {
	publish, _ := kv.Lookup([]byte("publish"))
	all := slices.Concat(sentinelHandlers, clientHandlers, adminHandlersNamed("command", "info", "role", "shutdown"),
		[]handler{{publish, refusing("ERR Only HELLO messages are accepted by Sentinel instances.")}})
	for _, h := range slices.Concat(connectionHandlers, subscribeHandlers) {
		if slices.Contains(strings.Fields("auth hello ping quit subscribe unsubscribe psubscribe punsubscribe"), h.spec.Name) {
			all = append(all, h)
		}
	}
	for _, h := range aclHandlers[:1+len(aclHandlers[0].spec.Subcommands)] {
		all = append(all, handler{h.spec, withAllCommands(h.run)})
	}
	elsewhere := refusing("ERR this is the Sentinel port: send the command to the address of --listen")
	own := map[string]func(*Client, [][]byte){
		"hello": sentinelHello, "role": sentinelRole, "info": sentinelInfo, "sentinel|sentinels": asSentinel(p.others),
		"sentinel|replicas": asSentinel(p.replicas), "sentinel|slaves": asSentinel(p.replicas),
		"client|pause": elsewhere, "client|unpause": elsewhere, "client|unblock": elsewhere, "shutdown": elsewhere,
	}
	for i, h := range all {
		if run := own[p.member.Commands.Handler(h.spec)]; run != nil {
			all[i].run = run
		}
	}
	return all
}

// withAllCommands gives a handler the commands of the main port, for its steps in the state.
func withAllCommands(run func(*Client, [][]byte)) func(*Client, [][]byte) {
	return func(c *Client, args [][]byte) {
		own := c.session.Table
		c.session.Table = c.member.Commands.Table
		run(c, args)
		c.session.Table = own
	}
}

// sentinelHello implements HELLO. The reply of a Sentinel has no role.
func sentinelHello(c *Client, args [][]byte) {
	refusal := applyHello(c.session, args)
	if refusal != "" {
		c.fail(refusal)
		return
	}
	out := resp.AppendStrings(resp.AppendMap(nil, 6), "server", "redis", "version", c.member.Router.View().RedisVersion.String(), "proto")
	out = resp.AppendInt(out, int64(c.session.State.Protocol()))
	out = resp.AppendInt(resp.AppendStrings(out, "id"), int64(c.session.ID))
	c.reply(resp.AppendArray(resp.AppendStrings(out, "mode", "sentinel", "modules"), 0))
}

func sentinelRole(c *Client, _ [][]byte) {
	c.replies.Raw(resp.AppendStrings(resp.AppendArray(nil, 2), "sentinel"))
	c.replies.Raw(resp.AppendStrings(resp.AppendArray(nil, 1), c.member.Cluster.SentinelName()))
}

// portFields matches the fields of INFO that differ between the two ports.
var portFields = regexp.MustCompile(`(?m)^(redis_mode|server_mode|listen|tcp_port):[^\r]*`)

// sentinelInfo implements INFO, with the sections of Redis Sentinel.
func sentinelInfo(c *Client, args [][]byte) {
	sections := slices.DeleteFunc([]string{"server", "clients", "stats", "cpu", "sentinel"}, func(name string) bool {
		return len(args) > 1 && !slices.ContainsFunc(args[1:], func(arg []byte) bool {
			return slices.Contains([]string{name, "all", "default", "everything"}, strings.ToLower(string(arg)))
		})
	})
	var text string
	var err error
	if !c.session.State.Visitor {
		text, err = c.member.Admin.Info(append(sections, "sentinel")...) // without a name it would return the usual ones
	} else if slices.Contains(sections, "server") {
		text = "# Server\r\nredis_version:" + c.member.Router.View().RedisVersion.String() + "\r\nredis_mode:sentinel\r\n"
	}
	if err != nil {
		c.fail("ERR " + err.Error())
		return
	}
	_, port := cluster.HostPort(c.member.Options.SentinelListen)
	values := map[string]any{"redis_mode": "sentinel", "server_mode": "sentinel", "listen": c.member.Options.SentinelListen, "tcp_port": port}
	text = portFields.ReplaceAllStringFunc(text, func(line string) string {
		name, _, _ := strings.Cut(line, ":")
		return fmt.Sprint(name, ":", values[name])
	})
	if slices.Contains(sections, "sentinel") {
		text = strings.TrimPrefix(text+"\r\n"+c.member.Cluster.Sentinel(true).Info(), "\r\n")
	}
	c.reply(resp.AppendVerbatim(nil, "txt", text))
}

// replicas implements SENTINEL REPLICAS, and tells the operator once why the list is empty.
func (p *sentinelPort) replicas(s *cluster.Sentinel) []byte {
	if s.HidesReplicas() {
		p.warned.Do(func() {
			p.member.Node.Logger().Warn("the Sentinel port names no replicas, because every member calls itself master: " +
				"for reads from replicas send CONFIG SET standalone-replies no")
		})
	}
	return s.Replicas()
}

// others implements SENTINEL SENTINELS. It names the Sentinel ports of the other members, because
// clients add them to their list. A member that has never named one is missing.
func (p *sentinelPort) others(s *cluster.Sentinel) []byte {
	for id, reply := range p.member.Router.AskGroup(command.Args("DISKV.MEMBER", "SENTINEL")) {
		if reply.Kind == resp.KindBulk {
			p.mu.Lock()
			p.known[s.Address(paxos.ReplicaID(id))] = string(reply.Str)
			p.mu.Unlock()
		}
	}
	return s.Sentinels(func(id paxos.ReplicaID) string {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.known[s.Address(id)]
	})
}

// memberSentinel implements DISKV.MEMBER SENTINEL. A port on all interfaces, or on that of
// --listen, has the host under which others reach this member.
func memberSentinel(c *Client, _ [][]byte) {
	o := c.member.Options
	addr := o.SentinelListen
	host, port := cluster.HostPort(addr)
	listens, _ := cluster.HostPort(o.Listen)
	public, publicPort := cluster.HostPort(c.member.Router.PeerAddr(c.member.self()))
	if port != 0 && publicPort != 0 && (host == "" || host == listens || net.ParseIP(host).IsUnspecified()) {
		addr = net.JoinHostPort(public, fmt.Sprint(port))
	}
	c.text(addr)
}

package redis

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"

	"diskv/internal/resp"
	"diskv/kv"
	"diskv/paxos"
	"diskv/server/internal/cluster"
	"diskv/server/internal/pubsub"
)

// sentinelPort serves --sentinel-listen, for clients that insist on a real Sentinel. It shares
// the users and the limits of the main port, but has its own commands and channels.
type sentinelPort struct {
	server *Server
	table  *commandTable
	broker *pubsub.Broker
	known  sync.Map // the last address of each other member's port, by its main address
	warned sync.Once
}

// OpenSentinel returns the function that takes over the connections of --sentinel-listen.
func (srv *Server) OpenSentinel() (accept func(net.Conn)) {
	p := &sentinelPort{server: srv, broker: pubsub.NewBroker(srv.opts.MaxMemoryBytes)}
	p.table = newCommandTable(kv.NewTable(), p.handlers())
	view := srv.router.View()
	srv.sweeping.Go(func() { srv.member.AnnounceViews(p.broker, view, srv.closed) })
	srv.sweeping.Go(func() { srv.member.AnnounceFailures(p.broker, srv.closed) })
	return func(conn net.Conn) { srv.accept(conn, p) }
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
	own := map[string]func(*client, [][]byte){
		"hello": sentinelHello, "role": sentinelRole, "info": sentinelInfo, "sentinel|sentinels": asSentinel(p.others),
		"sentinel|replicas": asSentinel(p.replicas), "sentinel|slaves": asSentinel(p.replicas),
		"client|pause": elsewhere, "client|unpause": elsewhere, "client|unblock": elsewhere,
	}
	for i, h := range all {
		if run := own[p.server.commands.nameOf(h.spec)]; run != nil {
			all[i].run = run
		}
	}
	return all
}

// nameOf returns the full name of a command with a handler, or an empty string.
func (t *commandTable) nameOf(spec *kv.Spec) string {
	if h := t.handlers[spec]; h != nil {
		return h.name
	}
	return ""
}

// withAllCommands gives a handler the commands of the main port, for its steps in the state.
func withAllCommands(run func(*client, [][]byte)) func(*client, [][]byte) {
	return func(c *client, args [][]byte) {
		own := c.table
		c.table = c.server.commands
		run(c, args)
		c.table = own
	}
}

// sentinelHello implements HELLO. The reply of a Sentinel has no role.
func sentinelHello(c *client, args [][]byte) {
	start := len(c.out)
	hello(c, args)
	if isError(c.out[start:]) {
		return
	}
	c.out = c.out[:start]
	out := resp.AppendStrings(resp.AppendMap(nil, 6), "server", "redis", "version", c.server.router.View().RedisVersion.String(), "proto")
	out = resp.AppendInt(out, int64(2+boolInt(c.state.resp3)))
	out = resp.AppendInt(resp.AppendStrings(out, "id"), int64(c.id))
	c.reply(resp.AppendArray(resp.AppendStrings(out, "mode", "sentinel", "modules"), 0))
}

func sentinelRole(c *client, _ [][]byte) {
	c.out = resp.AppendStrings(resp.AppendArray(c.out, 2), "sentinel")
	c.out = resp.AppendStrings(resp.AppendArray(c.out, 1), c.server.member.SentinelName())
}

// portFields matches the fields of INFO that differ between the two ports.
var portFields = regexp.MustCompile(`(?m)^(redis_mode|server_mode|listen|tcp_port):[^\r]*`)

// sentinelInfo implements INFO, with the sections of Redis Sentinel.
func sentinelInfo(c *client, args [][]byte) {
	srv := c.server
	sections := slices.DeleteFunc([]string{"server", "clients", "stats", "cpu", "sentinel"}, func(name string) bool {
		return len(args) > 1 && !slices.ContainsFunc(args[1:], func(arg []byte) bool {
			return slices.Contains([]string{name, "all", "default", "everything"}, strings.ToLower(string(arg)))
		})
	})
	var text string
	var err error
	if !c.state.visitor {
		text, err = srv.admin.Info(append(sections, "sentinel")...) // without a name it would return the usual ones
	} else if slices.Contains(sections, "server") {
		text = "# Server\r\nredis_version:" + c.server.router.View().RedisVersion.String() + "\r\nredis_mode:sentinel\r\n"
	}
	if err != nil {
		c.fail("ERR " + err.Error())
		return
	}
	_, port := cluster.HostPort(srv.opts.SentinelListen)
	values := map[string]any{"redis_mode": "sentinel", "server_mode": "sentinel", "listen": srv.opts.SentinelListen, "tcp_port": port}
	text = portFields.ReplaceAllStringFunc(text, func(line string) string {
		name, _, _ := strings.Cut(line, ":")
		return fmt.Sprint(name, ":", values[name])
	})
	if slices.Contains(sections, "sentinel") {
		text = strings.TrimPrefix(text+"\r\n"+srv.member.Sentinel(true).Info(), "\r\n")
	}
	c.reply(resp.AppendVerbatim(nil, "txt", text))
}

// replicas implements SENTINEL REPLICAS, and tells the operator once why the list is empty.
func (p *sentinelPort) replicas(s *cluster.Sentinel) []byte {
	if s.HidesReplicas() {
		p.warned.Do(func() {
			p.server.node.Logger().Warn("the Sentinel port names no replicas, because every member calls itself master: " +
				"for reads from replicas send CONFIG SET standalone-replies no")
		})
	}
	return s.Replicas()
}

// others implements SENTINEL SENTINELS. It names the Sentinel ports of the other members, because
// clients add them to their list. A member that has never named one is missing.
func (p *sentinelPort) others(s *cluster.Sentinel) []byte {
	for id, reply := range p.server.router.AskGroup(arguments("DISKV.MEMBER", "SENTINEL")) {
		if reply.Kind == resp.KindBulk {
			p.known.Store(s.Address(paxos.ReplicaID(id)), string(reply.Str))
		}
	}
	return s.Sentinels(func(id paxos.ReplicaID) string {
		addr, _ := p.known.Load(s.Address(id))
		text, _ := addr.(string)
		return text
	})
}

// memberSentinel implements DISKV.MEMBER SENTINEL. A port on all interfaces, or on that of
// --listen, has the host under which others reach this member.
func memberSentinel(c *client, _ [][]byte) {
	o := c.server.opts
	addr := o.SentinelListen
	host, port := cluster.HostPort(addr)
	listens, _ := cluster.HostPort(o.Listen)
	public, publicPort := cluster.HostPort(c.server.router.PeerAddr(c.server.self()))
	if port != 0 && publicPort != 0 && (host == "" || host == listens || net.ParseIP(host).IsUnspecified()) {
		addr = net.JoinHostPort(public, fmt.Sprint(port))
	}
	c.out = resp.AppendBulkString(c.out, addr)
}

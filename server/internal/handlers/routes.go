package handlers

import (
	"hash/crc32"
	"strconv"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/server/internal/command"
)

// routeHandlers implement DISKV.ROUTES.
var routeHandlers = container(command.Routes, routes,
	subcommand{name: "identity", arity: 2, flags: kv.NoAuth, since: "0.2.0", summary: "Names the group of the member, before a login.", run: identity, usage: []string{
		"(no subcommand)", "    Return the members of each range of shards, the leader first.",
		"IDENTITY", "    Return the cluster id and the place of this member."}},
)

// routes implements DISKV.ROUTES. It includes failed members, because the Go client knows a
// group by its members, and the tools report on each of them.
func routes(c *Client, _ [][]byte) {
	c.reply(c.member.Cluster.Routes().AppendSlots(nil))
}

// identity implements DISKV.ROUTES IDENTITY. It needs no login, so that a client can
// recognise another store before it sends a password. It reveals no address, except that of a Redis which takes the logins during a move.
// Only a client that knows the groups asks this, so it also selects the keys of one group for the connection.
func identity(c *Client, _ [][]byte) {
	if c.session.GroupScope && !c.session.State.Proxy { // only the probe of a proxy repeats the question
		c.session.ShowAsProxy()
	}
	c.session.GroupScope = true
	c.reply(c.member.appendIdentity(nil))
}

func (m *Member) appendIdentity(dst []byte) []byte {
	id := m.Node.Dir().Identity()
	disk := "ok"
	if _, low := m.Node.LowDisk(); low {
		disk = "low"
	}
	ready, works := m.readiness()
	readyField := "no"
	if ready {
		readyField = "yes"
	}
	fields := []string{
		"cluster_id", id.Cluster.String(),
		"shardmasters_id", m.Router.Masters().String(),
		"service", m.Router.View().Service.String(),
		"group", strconv.FormatUint(m.Options.Group, 10),
		"member", strconv.Itoa(m.Options.Index),
		"members", strconv.Itoa(m.Router.View().Members.Voters.Size()),
		"feature_level", m.Router.View().Level.String(),
		"supported_level", release.Current.String(),
		"ready", readyField,
		"roster", m.roster(),
		"disk", disk,
	}
	if works && !ready {
		fields = append(fields, "works", "yes")
	}
	if left, _ := m.Pipelines.PauseLeft(m.Node.Uptime()); left > 0 {
		fields = append(fields, "paused", "yes")
	}
	if unheard := m.unheard(); unheard != "" {
		fields = append(fields, "unheard", unheard)
	}
	fields = m.Router.View().Move.AppendFields(fields)
	return resp.AppendStrings(resp.AppendMap(dst, len(fields)/2), fields...)
}

// readiness tells a proxy whether to use this member. Unlike /readyz it asks nobody, so it never waits.
// A member that is not ready may still work, as a drained one does. A proxy that leaves it then awaits the replies to its messages.
func (m *Member) readiness() (ready, works bool) {
	v, self := m.Router.View(), m.Node.Dir().Identity().Index
	works = v.Known && v.Why == ""
	ready = works && !v.Copying && v.Members.Voters.Has(self) && !v.Members.Places[self].Drained
	return ready, works
}

// unheard lists the members that this one leads, but does not hear. They may still hear it, and so call themselves ready.
func (m *Member) unheard() string {
	if !m.Router.View().Leading {
		return ""
	}
	var indexes []string
	for id := range m.Subscribers.Directory.Unheard().All() {
		indexes = append(indexes, strconv.Itoa(int(id)))
	}
	return strings.Join(indexes, " ")
}

// roster returns a short checksum of the members' addresses. When it changes, a proxy asks DISKV.ROUTES for them.
func (m *Member) roster() string {
	v := m.Router.View()
	sum := crc32.ChecksumIEEE([]byte(strings.Join(v.Addrs(v.Members.Voters), ",")))
	return strconv.FormatUint(uint64(sum>>16), 16)
}

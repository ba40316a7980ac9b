package handlers

import (
	"time"

	"diskv/internal/redis/tracking"
	"diskv/internal/state/sizing"
	"diskv/internal/sys/host"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/config"
	"diskv/server/internal/admin"
	"diskv/server/internal/auth"
	"diskv/server/internal/barrier"
	"diskv/server/internal/cluster"
	"diskv/server/internal/conn"
	"diskv/server/internal/cursors"
	"diskv/server/internal/oncall"
	"diskv/server/internal/pubsub"
	"diskv/server/internal/replicas"
	"diskv/server/internal/tracer"
	"diskv/server/monitor"
	"diskv/server/node"
	"diskv/server/route"
)

// Pipelines is what the pipelines of a member share. Package pipeline describes the methods.
type Pipelines interface {
	Pause(length time.Duration, all, wide bool)
	Unpause() (wide bool)
	PauseLeft(now time.Duration) (left time.Duration, all bool)
	Blocked() int64
	CountReplicas(*replica.Replica)
	ForgetScripts(age time.Duration)
	DoubtScripts()
}

// Member names the parts of a member that handlers use. It knows all clients, and so is the [admin.Host].
type Member struct {
	Options   *config.Options
	Commands  *Table // of the main port
	Node      *node.Node
	Router    *route.Router
	Cluster   *cluster.Member
	Pool      *conn.Pool
	Pipelines Pipelines
	Cursors   *cursors.Table
	Admin     *admin.Service
	Monitor   *monitor.Monitor
	Replicas  *replicas.Hub
	OnCall    *oncall.Watcher

	Users   *auth.Users
	Denials *auth.Log

	Broker      *pubsub.Broker
	Recovery    *pubsub.Recovery
	Subscribers *pubsub.Counts
	Monitors    *tracer.Monitors
	Tracking    *tracking.Table // only the event loop uses it

	clients           registry
	order             messageOrder
	subscriptionOrder subscriptionOrder
	keeping           keeping
}

// addressed returns the connection with an id, or nil. No client can address the link of a
// member, which carries the commands of all its clients.
func (m *Member) addressed(id int64) *Client {
	c := m.clients.find(uint64(id))
	if c == nil || c.session.Sentinel || c.session.FromMember() {
		return nil
	}
	return c
}

// self returns the id of this member.
func (m *Member) self() paxos.ReplicaID { return paxos.ReplicaID(m.Options.Index) }

// CatchUp implements [admin.Host].
func (m *Member) CatchUp(limit time.Duration) (done bool) {
	return barrier.Await(m.Node, limit, m.Pool.Closed())
}

// Pause implements [admin.Host].
func (m *Member) Pause() (left time.Duration, all bool) {
	return m.Pipelines.PauseLeft(m.Node.Uptime())
}

// FittingClients implements [admin.Host].
func (m *Member) FittingClients(want int64) int64 {
	if m.Node.Dir().HasValueFiles() {
		return sizing.ClientsBeside(host.OpenFiles(), int64(m.Node.Options().MaxClients), want)
	}
	return sizing.Clients(host.OpenFiles(), want)
}

// AllChannels implements [admin.Host].
func (m *Member) AllChannels() bool { return m.Users.Roster().AllChannels }

// PasswordFileIgnored implements [admin.Host].
func (m *Member) PasswordFileIgnored() bool { return m.Users.PasswordFileIgnored() }

// Stopping implements [admin.Host].
func (m *Member) Stopping() bool { return m.Pool.Stopping() }

// EnforceLimits counts the replicas at once. That round of the loop also applies the other limits.
func (m *Member) EnforceLimits() { _ = m.Node.Do(m.Pipelines.CountReplicas) }

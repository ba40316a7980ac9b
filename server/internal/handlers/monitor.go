package handlers

import (
	"diskv/internal/redis/push"
	"diskv/internal/redis/resp"
	"diskv/kv"
)

var monitorSpec = &kv.Spec{Name: "monitor", Arity: 1, Flags: kv.Admin | kv.NoScript | kv.Loading | kv.Stale | kv.NoMulti, Group: "server", Since: "1.0.0",
	Complexity: "O(1)", Summary: "Streams the commands of the group's clients."}

var monitorHandlers = []handler{{monitorSpec, startMonitor}}

// startMonitor implements MONITOR. Each member shows the commands of its own clients, so the
// client gets a monitor at every other member too.
func startMonitor(c *Client, args [][]byte) {
	setMonitor(c, true)
	if c.session.StopMonitors == nil && c.session.MayAskGroup() {
		c.session.StopMonitors = c.member.Router.WatchGroup(delegated(c, args), c.member.speaksForGroup, func(line resp.Value) {
			if line.Kind == resp.KindSimple {
				c.conn.Push(&push.Message{Body: resp.AppendValue(nil, line), Monitor: true})
			}
		})
	}
	c.ok()
}

// setMonitor starts or ends MONITOR for the client.
func setMonitor(c *Client, on bool) {
	if c.session.State.Monitor == on {
		return
	}
	c.session.State.Monitor = on
	c.session.Show()
	if c.session.StopMonitors != nil {
		c.session.StopMonitors()
		c.session.StopMonitors = nil
	}
	c.member.Monitors.Set(monitoring{c}, on)
}

// monitoring implements [tracer.Monitor].
type monitoring struct{ c *Client }

func (m monitoring) Push(line *push.Message) bool { return m.c.conn.Push(line) }
func (m monitoring) Relays() bool                 { return m.c.session.Shown().Member }

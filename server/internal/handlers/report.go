package handlers

import (
	"hash/maphash"
	"slices"

	"diskv/server/internal/command"
	"diskv/server/internal/session"
	"diskv/server/internal/stats"
	"diskv/server/monitor"
)

var reportHandlers = []handler{{command.Report, report}}

// report implements DISKV.REPORT topic. The report contains the slow log and the clients.
func report(c *Client, args [][]byte) {
	if !c.session.IsMember() || !c.session.Unrestricted() {
		c.fail(session.ErrNoMember)
		return
	}
	c.session.ShowAsMember()
	text, err := c.member.Monitor.Report(string(args[1]))
	if err != nil {
		c.fail("ERR " + err.Error())
		return
	}
	c.replies.Bulk(text)
}

// Connections implements [monitor.Clients].
func (m *Member) Connections(yield func(monitor.Origin, monitor.Usage) bool) {
	for _, c := range m.clients.all() {
		origin, isClient := c.origin()
		if !isClient {
			continue
		}
		_, unsent := c.conn.Buffers()
		if !yield(monitor.Origin(origin), monitor.Usage{
			Connections: 1, Blocked: boolInt(c.session.Shown().Blocked), Subscribed: boolInt(c.session.Subscribed()), UnsentBytes: unsent,
		}) {
			return
		}
	}
}

// Clients sums up the connections for INFO.
func (m *Member) Clients() stats.Clients {
	type databaseKey struct {
		db  uint8
		key string
	}
	var watched []uint64 // hashes, because a set of the keys would take as much memory again as the watches
	seed := maphash.MakeSeed()
	awaited := make(map[databaseKey]bool) // true: a deletion ends the wait
	n := stats.Clients{Blocked: m.Pipelines.Blocked()}
	for _, c := range m.clients.all() {
		if c.session.FromMember() {
			n.Links++
			continue
		}
		watches := c.session.Shown().Watches()
		for i := range watches {
			watched = append(watched, maphash.Bytes(seed, watches[i].Key)+uint64(watches[i].DB()))
		}
		if wait, db, timed := c.pipeline.Awaited(); wait != nil {
			n.Timed += boolInt(timed)
			for _, key := range wait.Keys() {
				at := databaseKey{db, string(key)}
				awaited[at] = awaited[at] || wait.NeedsKeys()
			}
		}
		input, output := c.conn.Buffers()
		n.LargestInput = max(n.LargestInput, input)
		n.LargestOutput = max(n.LargestOutput, output)
		n.Subscribed += boolInt(c.session.Subscribed())
		n.Watching += boolInt(len(watches) > 0)
	}
	slices.Sort(watched)
	n.WatchedKeys, n.AwaitedKeys = len(slices.Compact(watched)), len(awaited)
	for _, needed := range awaited {
		n.NeededKeys += boolInt(needed)
	}
	return n
}

// ClientMemory implements [admin.Host].
func (m *Member) ClientMemory() (bytes int64) {
	for _, c := range m.clients.unsorted() {
		input, output := c.conn.Buffers()
		bytes += input + output
	}
	return bytes
}

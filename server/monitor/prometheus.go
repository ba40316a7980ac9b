package monitor

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"diskv/internal/release"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/node"
)

// Describe implements prometheus.Collector. It announces nothing, because the metrics
// depend on the member's role.
func (*Monitor) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (m *Monitor) Collect(ch chan<- prometheus.Metric) {
	e := exporter{ch: ch}
	e.counts(m.metrics)
	e.certificate(m.expiry())
	if m.metrics.OnCall != nil {
		e.lengths(m.metrics.OnCall.Lengths())
	}
	if s, err := m.node.Status(); err == nil {
		info, _ := m.info() // a member that stops has no findings
		e.findings(m.ownFindings(&s, info))
		e.status(&s)
		e.values(&s, m.metrics)
		e.feed(m.metrics.Replicas())
		e.wayBack(m.metrics.Feed != nil && m.metrics.Feed.WayBackClosed() != "")
	}
}

func (e exporter) wayBack(closed bool) {
	e.gauge("way_back_closed", "1 if the old primary of a move no longer follows the group.", flag(closed))
}

const readsHelp = "Linearizable reads. Those with the path local asked no other member. The others asked because local-reads is off, " +
	"the member had no lease, a write of their keys was pending, a pending write or the read had unnamed keys, " +
	"they took long or depended on the exact time, or to keep the order of a pipeline."

// status exports the numbers of a status. A new metric needs one line here or in counts.
// Its HELP text is its only documentation.
func (e exporter) status(s *node.Status) {
	e.gauge("ready", "1 if the member leads or follows a leader.", flag(s.Ready))
	e.gauge("leading", "1 if the member is the leader.", flag(s.HasLeader && s.Leader == s.Identity.Index))
	e.gauge("slot_commit", "Highest slot known to be chosen.", float64(s.Commit))
	e.gauge("slot_applied", "Highest slot applied.", float64(s.Applied))
	e.gauge("slot_last", "Highest slot accepted.", float64(s.Last))
	e.gauge("ballot_round", "Round of the promised ballot.", float64(s.Ballot.Round))
	e.gauge("epoch", "Recovery epoch.", float64(s.Identity.Incarnation.Epoch))
	e.gauge("keys", "Keys held.", float64(s.Keys))
	e.counter("evicted_keys_total", "Keys evicted by maxmemory-policy.", uint64(s.Evicted))
	e.gauge("sessions", "Client sessions in the state.", float64(s.Sessions))
	e.gauge("data_bytes", "Approximate size of keys, values and sessions.", float64(s.Data))
	e.gauge("config", "Number of the newest config, in a sharded cluster.", float64(s.Config))
	e.gauge("config_settled", "Newest config whose shards have all arrived.", float64(s.Settled))
	e.gauge("shards_served", "Shards that the group serves.", float64(s.Served))
	e.gauge("shards_awaited", "Shards that have yet to arrive from other groups.", float64(s.Awaited))
	e.gauge("shards_leaving", "Shards that the group serves until another group fetches them.", float64(s.Leaving))
	e.gauge("handovers_outgoing", "The same as diskv_migrations_outgoing, under its name before release 0.1.", float64(s.Outgoing))
	e.gauge("migrations_outgoing", "Outgoing migrations that the target group has not confirmed.", float64(s.Outgoing))
	e.gauge("state_differs", "1 if the members' states differ, or this member's is being replaced.", flag(s.StateDiffers))
	e.files(&s.Files)
	e.deletions(s.Deletions)
	e.gauge("boot", "Process starts on this disk.", float64(s.Identity.Boot))
	e.gauge("members", "Members of the group whose votes count.", float64(s.Membership.Voters.Size()))
	e.gauge("members_joining", "New members that do not count yet.", float64(s.Membership.Joining.Size()))
	e.counter("member_changes_total", "Changes of the members since the group formed.", s.Membership.Number)
	e.gauge("joining", "1 while this member is new, and does not count yet.", flag(s.Role == "joining"))
	e.gauge("drained", "1 while this member is drained.", flag(s.Membership.Places[s.Identity.Index].Drained))
	e.gauge("priority", "Priority of this member for the leadership.", float64(s.Membership.Places[s.Identity.Index].Priority))
	e.gauge("snapshot_bytes", "Size of the newest snapshot, with its value files.", float64(s.Snapshot.Size))
	e.gauge("snapshot_slot", "Slot of the newest snapshot.", float64(s.Snapshot.Slot))
	e.gauge("commands_queued", "Commands that wait for a slot.", float64(s.Queued))
	e.gauge("slots_undecided", "Slots proposed by this member and not applied.", float64(s.Undecided))
	e.gauge("log_bytes", "Size of the log's files.", float64(s.LogSize))
	e.gauge("memory_used_bytes", "Memory charged to keys, values and sessions.", float64(s.Memory))
	e.gauge("memory_limit_bytes", "Memory limit above which growing writes are refused.", float64(s.MemoryLimit))
	e.gauge("search_indexes_paused", "Search indexes whose scans wait for free memory.", float64(s.PausedIndexes))
	e.gauge("disk_free_bytes", "Free space of the data directory's disk.", float64(s.FreeDisk))
	e.gauge("disk_low", "1 if writes are refused for lack of disk space.", flag(s.LowDisk))
	if a := s.Archive; a != nil {
		e.gauge("archive_lag_seconds", "Age of the oldest applied slot that the archive lacks.", a.Lag.Seconds())
		e.gauge("archive_slot", "Last slot in the archive.", float64(a.Slot))
		e.gauge("archive_backlog_bytes", "Entries that wait in memory for the archive.", float64(a.BacklogBytes))
		e.counter("archive_gaps_total", "Gaps that this member has left in the archive.", a.Gaps)
		e.counter("archive_failures_total", "Failed attempts to read or write the archive.", a.Failures)
	}
	e.source(s)
	e.counter("elections_total", "Elections started by this member.", s.Elections)
	e.counter("leader_changes_total", "Leader changes seen by this member.", s.LeaderChanges)
	e.gauge("read_lease", "1 if the member has a lease for local reads. It keeps one only while clients read.", flag(s.Lease.Until != 0))
	for path, n := range s.Reads {
		e.with("path", replica.ReadPath(path).String()).counter("reads_total", readsHelp, n)
	}
	if o := outlookOf(s, ""); o.CanLose != nil {
		e.gauge("can_lose_members", "On the leader: further member failures that the group can survive.", float64(*o.CanLose))
	}
	for id := range s.Membership.All().Without(s.Identity.Index).All() {
		if s.Members == nil {
			break
		}
		i, m := int(id), s.Members[id]
		e := e.with("peer", strconv.Itoa(i))
		if lag, known := s.LagOf(i); known {
			e.gauge("peer_lag_slots", "On the leader: slots that a member has yet to accept.", float64(lag))
		}
		e.gauge("peer_silence_seconds", "On the leader: time since the last message from a member.", m.Silence.Seconds())
		e.gauge("peer_votes", "On the leader: 1 if a member votes and is reachable.", flag(s.Disks[i].Votes && s.Membership.Voters.Has(id)))
	}
	for _, p := range s.Peers {
		e := e.with("peer", strconv.Itoa(int(p.Peer)))
		e.gauge("peer_connected", "1 if there is a connection to a member.", flag(p.Connected))
		e.gauge("peer_queue_bytes", "Bytes that wait to be sent to a member.", float64(p.QueuedBytes))
		e.counter("peer_sent_bytes_total", "Bytes sent to a member.", p.SentBytes)
		e.counter("peer_received_bytes_total", "Bytes received from a member.", p.ReceivedBytes)
	}
}

// feed exports the numbers of the member's replicas.
func (e exporter) feed(replicas int, lag int64) {
	e.gauge("feed_replicas", "Replicas that read a full copy or the replication stream from this member.", float64(replicas))
	e.gauge("feed_lag_bytes", "Bytes of the replication stream that the slowest replica has yet to acknowledge.", float64(lag))
}

// counts exports the numbers that need no answer from the event loop.
func (e exporter) counts(m *Metrics) {
	e.with("version", release.Version).gauge("build_info", "1, with the release as a label.", 1)
	e.gauge("client_connections", "Open connections of clients.", float64(m.Clients.Load()))
	e.gauge("unsent_reply_bytes", "Replies that wait for clients to read them.", float64(m.UnsentBytes.Load()))
	e.counter("commands_over_limit_total", "Commands refused for their time or their working memory.", m.overruns.total.Load())
	e.counter("slow_clients_closed_total", "Connections closed because unread replies took too much memory.", uint64(m.SlowClients.Load()))
	e.histogram("log_sync_seconds", "Latency of one write and fsync of the log.", m.syncTime.read(), fineTimes)
	e.histogram("log_sync_records", "Records made durable by one fsync of the log.", m.syncRecords.read(), numbers)
	e.counter("log_slow_syncs_total", "Writes and fsyncs of the log that took longer than --slow-sync.", m.slowSyncs.Load())
	e.counter("log_written_bytes_total", "Bytes appended to the log.", m.logWritten.Load())
	e.histogram("commit_seconds", "On the leader: time from the proposal of a batch until it is chosen, durable and applied.", m.commitTime.read(), fineTimes)
	e.histogram("batch_commands", "On the leader: commands per chosen batch.", m.batchCommands.read(), numbers)
	e.histogram("batch_bytes", "On the leader: bytes of commands per chosen batch.", m.batchBytes.read(), sizes)
	for id := range paxos.ReplicaID(paxos.MaxReplicas) {
		if _, lostAt := m.Disk(id); !lostAt.IsZero() {
			e.with("member", strconv.Itoa(int(id))).gauge("member_disk_lost_timestamp_seconds",
				"Time at which the group learned that a member had lost its disk, for a day.", float64(lostAt.Unix()))
		}
	}
	for stage, n := range m.SlowLog.byStage() {
		e.with("stage", Stage(stage).String()).counter("slow_commands_total", "Commands in the slow log, by their slowest stage.", n)
	}
	for _, s := range m.commands {
		e, r := e.with("command", s.name), s.read()
		if s.name != s.spec.Name && r.Calls()+r.Rejected == 0 {
			continue // most subcommands are never used
		}
		e.counter("commands_total", "Commands answered, by name.", r.Calls()+r.Rejected)
		e.counter("command_failures_total", "Commands that were executed, or may have been, and answered with an error.", r.Failed)
		e.counter("command_rejections_total", "Commands rejected without execution: invalid, redirected, or without a leader.", r.Rejected)
		if r.Calls() > 0 {
			e.histogram("command_seconds", "Latency of executed commands, from request to reply.", r.Latency, coarseTimes)
		}
	}
}

// exporter sends the metrics of one scrape.
type exporter struct {
	ch     chan<- prometheus.Metric
	labels prometheus.Labels
}

func (e exporter) with(label, value string) exporter {
	return exporter{e.ch, prometheus.Labels{label: value}}
}

func (e exporter) desc(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("diskv_"+name, help, nil, e.labels)
}

func (e exporter) gauge(name, help string, v float64) {
	e.ch <- prometheus.MustNewConstMetric(e.desc(name, help), prometheus.GaugeValue, v)
}

func (e exporter) counter(name, help string, v uint64) {
	e.ch <- prometheus.MustNewConstMetric(e.desc(name, help), prometheus.CounterValue, float64(v))
}

func (e exporter) histogram(name, help string, d Distribution, r bucketRange) {
	e.ch <- histogramMetric(&d, e.desc(name, help), r)
}

func flag(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

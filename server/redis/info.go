package redis

import (
	"cmp"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"diskv/internal/release"
	"diskv/internal/resp"
	"diskv/kv"
	"diskv/paxos"
	"diskv/server/node"
)

// infoHandlers implement INFO.
var infoHandlers = []handler{
	{&kv.Spec{Name: "info", Arity: -1, Flags: kv.InDangerous | kv.Loading | kv.Stale, Group: "server", Since: "1.0.0", Complexity: "O(1)",
		Summary: "Describes the server in numbers."}, info},
}

// infoSections are the sections of INFO, in order.
var infoSections = []struct {
	name  string
	write func(w *strings.Builder, srv *Server, s node.Status)
}{
	{"Server", infoServer},
	{"Clients", infoClients},
	{"Memory", infoMemory},
	{"Persistence", infoPersistence},
	{"Stats", infoStats},
	{"Replication", infoReplication},
	{"CPU", infoCPU},
	{"Modules", func(*strings.Builder, *Server, node.Status) {}},
	{"Commandstats", infoCommandStats},
	{"Errorstats", infoErrorStats},
	{"Latencystats", infoLatencyStats},
	{"Cluster", infoCluster},
	{"Keyspace", infoKeyspace},
	{"Diskv", infoDiskv},
}

// info implements INFO [section ...].
func info(c *client, args [][]byte) {
	st, err := c.server.node.Status()
	if err != nil {
		c.fail("ERR " + err.Error())
		return
	}
	wanted := func(name string) bool {
		name = strings.ToLower(name)
		usual := name != "commandstats" && name != "latencystats"
		if len(args) == 1 {
			return usual
		}
		for _, a := range args[1:] {
			switch s := strings.ToLower(string(a)); {
			case s == name, s == "everything", s == "all" && name != "modules", s == "default" && usual:
				return true
			}
		}
		return false
	}
	var w strings.Builder
	for _, section := range infoSections {
		if !wanted(section.name) {
			continue
		}
		if w.Len() > 0 {
			w.WriteString("\r\n")
		}
		w.WriteString("# " + section.name + "\r\n")
		section.write(&w, c.server, st)
	}
	c.reply(resp.AppendVerbatim(nil, "txt", w.String()))
}

func field(w *strings.Builder, name string, value any) { fmt.Fprintf(w, "%s:%v\r\n", name, value) }

func infoServer(w *strings.Builder, srv *Server, _ node.Status) {
	field(w, "redis_version", redisVersion)
	field(w, "redis_git_sha1", "00000000")
	field(w, "redis_git_dirty", 0)
	field(w, "redis_mode", srv.redisMode())
	field(w, "diskv_version", release.Version)
	field(w, "os", runtime.GOOS+" "+runtime.GOARCH)
	field(w, "arch_bits", strconv.IntSize)
	field(w, "process_supervised", "no")
	field(w, "go_version", runtime.Version())
	field(w, "process_id", os.Getpid())
	field(w, "run_id", srv.ownID())
	field(w, "listen", srv.router.Addr())
	_, port := hostPort(srv.router.Addr())
	field(w, "tcp_port", port)
	field(w, "server_time_usec", time.Now().UnixMicro())
	up := int64(srv.node.Uptime().Seconds())
	field(w, "uptime_in_seconds", up)
	field(w, "uptime_in_days", up/(24*60*60))
	executable, _ := os.Executable()
	field(w, "executable", executable)
	field(w, "config_file", "")
}

func infoClients(w *strings.Builder, srv *Server, _ node.Status) {
	field(w, "connected_clients", srv.metrics.Clients.Load())
	peers := 0
	if !srv.standalone() {
		peers = connectedPeers(srv)
	}
	field(w, "cluster_connections", peers)
	field(w, "maxclients", srv.settings.MaxClients.Load())
	field(w, "maxclients_lacking_files", int64(srv.opts.MaxClients)-fittingClients(int64(srv.opts.MaxClients)))
	field(w, "blocked_clients", srv.blocked.Load())
	field(w, "tracking_clients", srv.tracked.Clients.Load())
}

func infoMemory(w *strings.Builder, _ *Server, s node.Status) {
	m := readMemory()
	size := func(name string, n uint64) {
		field(w, name, n)
		field(w, name+"_human", human(n))
	}
	size("used_memory", uint64(s.Memory))
	size("used_memory_rss", m.resident)
	size("used_memory_peak", m.peak)
	field(w, "used_memory_dataset", s.Data)
	var system unix.Sysinfo_t
	if unix.Sysinfo(&system) == nil {
		size("total_system_memory", uint64(system.Totalram)*uint64(system.Unit)) //nolint:unconvert // not of this size everywhere
	}
	size("used_memory_scripts", uint64(s.Programs.Memory))
	field(w, "number_of_cached_scripts", s.Programs.Scripts)
	field(w, "number_of_functions", s.Programs.Functions)
	field(w, "number_of_libraries", s.Programs.Libraries)
	size("maxmemory", uint64(s.MemoryLimit))
	field(w, "maxmemory_policy", cmp.Or(s.Policy, "noeviction"))
	field(w, "mem_allocator", "go")
	field(w, "allocator_allocated", m.heap)
	field(w, "active_defrag_running", 0)
	field(w, "lazyfree_pending_objects", 0)
	field(w, "lazyfreed_objects", 0)
	field(w, "mem_not_counted_for_evict", 0)
}

func infoPersistence(w *strings.Builder, srv *Server, s node.Status) {
	field(w, "loading", 0)
	field(w, "async_loading", 0)
	field(w, "rdb_changes_since_last_save", s.Unsaved)
	field(w, "rdb_bgsave_in_progress", boolInt(s.Saving))
	field(w, "rdb_last_save_time", srv.node.LastSaved(s).Unix())
	field(w, "rdb_last_bgsave_status", okOr(!s.SavingFailed))
	field(w, "aof_enabled", 1)
	field(w, "aof_rewrite_in_progress", boolInt(s.Saving))
	field(w, "aof_rewrite_scheduled", 0)
	field(w, "aof_last_bgrewrite_status", okOr(!s.SavingFailed))
	field(w, "aof_last_write_status", "ok") // the process ends after a failed write
	field(w, "wal_bytes", s.LogSize)
	field(w, "wal_bytes_since_snapshot", s.LogBytes)
	field(w, "snapshot_slot", s.Snapshot.Slot)
	field(w, "snapshot_bytes", s.Snapshot.Size)
	field(w, "disk_low", boolInt(s.LowDisk))
	field(w, "disk_free_bytes", s.FreeDisk)
	field(w, "disk_min_free_bytes", srv.opts.MinFreeBytes)
	field(w, "disk_in_memory", boolInt(inMemory(srv.opts.Dir)))
	syncs := srv.metrics.Syncs()
	field(w, "wal_syncs", syncs.Count)
	field(w, "wal_sync_usec", syncs.Time.Microseconds())
	field(w, "wal_recent_syncs", syncs.Recent)
	field(w, "wal_recent_sync_p50_usec", syncs.P50.Microseconds())
	field(w, "wal_recent_sync_p99_usec", syncs.P99.Microseconds())
	infoArchive(w, s)
}

// inMemory reports whether the file system of a directory has no disk.
func inMemory(dir string) bool {
	var fs unix.Statfs_t
	return unix.Statfs(dir, &fs) == nil && (fs.Type == unix.TMPFS_MAGIC || uint32(fs.Type) == unix.RAMFS_MAGIC)
}

func infoReplication(w *strings.Builder, srv *Server, s node.Status) {
	leading := s.HasLeader && int(s.Leader) == srv.opts.Index
	defer func() {
		field(w, "master_failover_state", "no-failover")
		field(w, "master_replid", srv.ownID())
		field(w, "master_replid2", strings.Repeat("0", len(srv.ownID())))
		field(w, "master_repl_offset", s.Commit)
		field(w, "second_repl_offset", -1)
		field(w, "repl_backlog_active", 0)
	}()
	if srv.standalone() {
		infoLoneMaster(w)
		return
	}
	if leading {
		field(w, "role", "master")
		srv.infoFollowers(w, s)
		return
	}
	field(w, "role", "slave")
	host, port := "", ""
	if s.HasLeader {
		host = srv.router.PeerAddr(s.Leader)
		if i := strings.LastIndexByte(host, ':'); i >= 0 && !strings.HasPrefix(host, "unix:") {
			host, port = host[:i], host[i+1:]
		}
	}
	field(w, "master_host", host)
	field(w, "master_port", port)
	status := "down"
	if s.HasLeader {
		status = "up"
	}
	field(w, "master_link_status", status)
	field(w, "master_sync_in_progress", boolInt(s.Role == "recovering"))
	field(w, "slave_repl_offset", s.Applied)
	field(w, "slave_read_only", 1)
}

func infoCluster(w *strings.Builder, srv *Server, _ node.Status) {
	field(w, "cluster_enabled", boolInt(srv.clustered()))
}

func infoKeyspace(w *strings.Builder, _ *Server, s node.Status) {
	for _, db := range s.Databases {
		fmt.Fprintf(w, "db%d:keys=%d,expires=%d,avg_ttl=0\r\n", db.Number, db.Keys, db.Expires)
	}
}

func infoDiskv(w *strings.Builder, srv *Server, s node.Status) {
	id := s.Identity
	field(w, "cluster_id", id.Cluster)
	field(w, "service", id.Service)
	field(w, "group", id.Group)
	field(w, "member", id.Index)
	field(w, "members", id.Size)
	field(w, "phase", id.Phase)
	field(w, "epoch", id.Incarnation.Epoch)
	field(w, "boot", id.Boot)
	if len(srv.opts.Shardmasters) > 0 {
		field(w, "shardmasters", strings.Join(srv.opts.Shardmasters, ","))
	}
	field(w, "ready", boolInt(s.Ready))
	if !s.Ready {
		field(w, "not_ready_because", s.Why)
	}
	field(w, "consensus_role", s.Role)
	infoUpgrade(w, &s.Levels)
	field(w, "state_differs", boolInt(s.StateDiffers))
	if s.HasLeader {
		field(w, "leader", s.Leader)
		field(w, "leader_address", srv.router.PeerAddr(s.Leader))
	}
	field(w, "ballot", s.Ballot)
	field(w, "read_mode", "quorum") // the release before 0.1 also had "lease"
	field(w, "slot_commit", s.Commit)
	field(w, "slot_applied", s.Applied)
	field(w, "slot_last", s.Last)
	field(w, "slot_log_start", s.LogStart)
	field(w, "log_time_unix_ms", s.LogTime/int64(time.Millisecond))
	field(w, "wall_time_unix_ms", s.WallTime/int64(time.Millisecond))
	field(w, "commands_queued", s.Queued)
	field(w, "slots_undecided", s.Undecided)
	switch id.Service {
	case paxos.ServiceShardmaster:
		field(w, "config", s.Config)
		field(w, "configs_kept", s.ConfigsKept)
		field(w, "groups", s.Groups)
	case paxos.ServiceSharded:
		field(w, "sessions", s.Sessions)
		field(w, "config", s.Config)
		field(w, "groups", s.Groups)
		field(w, "config_settled", s.Settled)
		field(w, "shards_served", s.Served)
		field(w, "shards_awaited", s.Awaited)
		field(w, "migrations_incoming", s.Incoming)
		field(w, "migrations_outgoing", s.Outgoing)
		field(w, "handovers_incoming", s.Incoming) // the names of the release before 0.1
		field(w, "handovers_outgoing", s.Outgoing)
	case paxos.ServicePlain:
		field(w, "sessions", s.Sessions)
	}
	for i, m := range s.Members {
		fmt.Fprintf(w, "member%d:address=%s,accepted=%d,lag=%d,silent_ms=%d\r\n",
			i, srv.opts.Peers[i], m.Match, s.Lag(m), m.Silence.Milliseconds())
	}
	for _, p := range s.Peers {
		fmt.Fprintf(w, "peer%d:address=%s,connected=%d,receiving=%d,queued_bytes=%d\r\n",
			p.Peer, p.Address, boolInt(p.Connected), boolInt(p.Receiving), p.QueuedBytes)
		if p.Problem != "" {
			field(w, fmt.Sprintf("peer%d_problem", p.Peer), p.Problem)
		}
	}
}

package admin

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"maps"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"diskv/internal/release"
	"diskv/internal/sys/host"
	"diskv/internal/sys/vfs"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/internal/cluster"
	"diskv/server/monitor"
	"diskv/server/node"
)

// infoCommands implement INFO.
var infoCommands = []Command{
	{Spec: &kv.Spec{Name: "info", Arity: -1, Flags: kv.InDangerous | kv.Loading | kv.Stale, Group: "server", Since: "1.0.0", Complexity: "O(1)",
		Syntax: "[section...]", Tips: "request_policy:all_shards response_policy:special nondeterministic_output",
		Summary: "Describes the server in numbers."}, Run: (*Service).info},
}

// report writes INFO for one client.
type report struct {
	*Service
	appearance *cluster.Member
}

// infoSections are the sections of INFO, in order.
var infoSections = []struct {
	name  string
	write func(s report, w *strings.Builder, st node.Status)
}{
	{"Server", report.infoServer},
	{"TLS", report.infoTLS},
	{"Clients", report.infoClients},
	{"Memory", report.infoMemory},
	{"Persistence", report.infoPersistence},
	{"Stats", report.infoStats},
	{"Replication", report.infoReplication},
	{"CPU", report.infoCPU},
	{"Modules", report.infoModules},
	{"Search", report.infoSearch},
	{"Commandstats", report.infoCommandStats},
	{"Errorstats", report.infoErrorStats},
	{"Latencystats", report.infoLatencyStats},
	{"Cluster", report.infoCluster},
	{"Scripting Engines", report.infoEngines},
	{"Keyspace", report.infoKeyspace},
	{"Diskv", report.infoDiskv},
	{"Speed", report.infoSpeed},
}

// info implements INFO [section ...].
func (s *Service) info(c Conn, args [][]byte) {
	var sections []string
	for _, arg := range args[1:] {
		sections = append(sections, string(arg))
	}
	text, err := s.infoFor(c, sections)
	if err != nil {
		c.Fail("ERR " + err.Error())
		return
	}
	replyText(c, text)
}

// Info returns the text of INFO with these arguments, without the fields that need a further permission.
func (s *Service) Info(sections ...string) (string, error) { return s.infoFor(nil, sections) }

// usualInfoBytes is enough for the text of INFO without arguments.
const usualInfoBytes = 10 << 10

// infoFor returns the text of INFO for a client, which may be nil.
func (s *Service) infoFor(c Conn, sections []string) (string, error) {
	st, err := s.Node.Status()
	if err != nil {
		return "", err
	}
	r := report{s, s.Cluster.For(c != nil && c.FromProxy())}
	var w strings.Builder
	if len(sections) == 0 {
		w.Grow(usualInfoBytes)
	}
	for _, section := range infoSections {
		if !selects(sections, strings.ToLower(strings.ReplaceAll(section.name, " ", ""))) {
			continue
		}
		if w.Len() > 0 {
			w.WriteString("\r\n")
		}
		w.WriteString("# " + section.name + "\r\n")
		section.write(r, &w, st)
		switch {
		case section.name == "Diskv":
			infoDeletions(&w, &st, c)
		case section.name == "Replication" && c != nil:
			c.TellRole(r.isReplica(&st))
		}
	}
	return w.String(), nil
}

// infoDeletions writes the recent mass deletions, and those of their culprits that a client may see. c may be nil.
func infoDeletions(w *strings.Builder, st *node.Status, c Conn) {
	fields := maps.Collect(monitor.DeletionFields(st))
	if len(fields) > 0 && c != nil {
		maps.Copy(fields, monitor.CulpritsOf(st).Only(c.May("client", "list"), c.May("slowlog", "get")))
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		field(w, name, fields[name])
	}
}

// selects reports whether the arguments of INFO ask for a section.
func selects(args []string, name string) bool {
	if name == "speed" { // it takes CPU time, so only its name selects it
		return slices.ContainsFunc(args, func(arg string) bool { return strings.EqualFold(arg, name) })
	}
	usual := !slices.Contains([]string{"tls", "search", "commandstats", "latencystats", "scriptingengines"}, name)
	for _, arg := range args {
		switch word := strings.ToLower(arg); {
		case word == name, word == "everything", word == "all" && name != "modules" && name != "search", word == "default" && usual:
			return true
		}
	}
	return len(args) == 0 && usual
}

// field writes a line of INFO. It is not inlined, because it has hundreds of callers.
//
//go:noinline
func field(w *strings.Builder, name string, value any) {
	var digits [20]byte
	w.WriteString(name)
	w.WriteByte(':')
	switch v := value.(type) { // fmt takes several times as long for these
	case string:
		w.WriteString(v)
	case int:
		w.Write(strconv.AppendInt(digits[:0], int64(v), 10))
	case int64:
		w.Write(strconv.AppendInt(digits[:0], v, 10))
	case uint64:
		w.Write(strconv.AppendUint(digits[:0], v, 10))
	default:
		fmt.Fprint(w, value)
	}
	w.WriteString("\r\n")
}

func (s report) infoServer(w *strings.Builder, _ node.Status) {
	field(w, "redis_version", s.Router.View().RedisVersion)
	field(w, "server_name", "diskv")
	field(w, "redis_git_sha1", "00000000")
	field(w, "redis_git_dirty", 0)
	field(w, "redis_build_id", release.Version)
	field(w, "redis_mode", s.appearance.Mode())
	field(w, "server_mode", s.appearance.Mode())
	field(w, "diskv_version", release.Version)
	field(w, "os", runtime.GOOS+" "+runtime.GOARCH)
	field(w, "arch_bits", strconv.IntSize)
	field(w, "monotonic_clock", "Go runtime")
	field(w, "multiplexing_api", multiplexer())
	field(w, "gcc_version", "0.0.0") // as in a Redis that another compiler has built
	field(w, "process_supervised", "no")
	field(w, "go_version", runtime.Version())
	field(w, "process_id", os.Getpid())
	field(w, "run_id", s.Cluster.ID())
	field(w, "listen", s.Router.Addr())
	_, port := cluster.HostPort(s.Router.Addr())
	field(w, "tcp_port", port)
	field(w, "server_time_usec", time.Now().UnixMicro())
	up := int64(s.Node.Uptime().Seconds())
	field(w, "uptime_in_seconds", up)
	field(w, "uptime_in_days", up/(24*60*60))
	field(w, "hz", 1) // the timer of clients and statistics; the event loop wakes when it has work
	field(w, "configured_hz", s.Text("hz"))
	field(w, "clients_hz", 1)
	field(w, "lru_clock", time.Now().Unix()%(1<<24))
	field(w, "executable", executable())
	field(w, "availability_zone", s.Zone())
	field(w, "config_file", s.opts.ConfigFile)
	field(w, "io_threads_active", 1) // sockets have goroutines of their own
	s.infoListeners(w)
}

// executable returns the path of the program, or "".
var executable = sync.OnceValue(func() string {
	path, _ := os.Executable()
	return path
})

// multiplexer returns the system call with which Go waits for sockets.
func multiplexer() string {
	if runtime.GOOS == "linux" {
		return "epoll"
	}
	return "kqueue"
}

// infoListeners names the sockets for clients, the main one first.
func (s *Service) infoListeners(w *strings.Builder) {
	addresses, kind := []string{s.Router.Addr()}, "tcp"
	for _, socket := range s.opts.Sockets {
		if socket.Address != s.opts.Listen {
			addresses = append(addresses, socket.Address)
		}
	}
	if s.opts.Credentials().Certificates != nil {
		kind = "tls"
	}
	for i, address := range addresses {
		if path, local := strings.CutPrefix(address, "unix:"); local {
			fmt.Fprintf(w, "listener%d:name=unix,bind=%s\r\n", i, path)
		} else {
			host, port := cluster.HostPort(address)
			fmt.Fprintf(w, "listener%d:name=%s,bind=%s,port=%d\r\n", i, kind, host, port)
		}
	}
}

// infoTLS describes the certificates in use. A member shows the same one as a server and as a client.
func (s *Service) infoTLS(w *strings.Builder, _ node.Status) {
	own, authority := s.opts.Credentials().Certificates.InUse()
	for i, cert := range []*x509.Certificate{own, own, authority} {
		name, serial, left := []string{"server", "client", "ca"}[i], "none", time.Duration(0)
		if cert != nil {
			serial, left = fmt.Sprintf("%X", cert.SerialNumber.Bytes()), time.Until(cert.NotAfter)
		}
		field(w, "tls_"+name+"_cert_serial", serial)
		field(w, "tls_"+name+"_cert_expires_in_seconds", int64(max(left, 0)/time.Second))
	}
}

// infoEngines describes Lua. Only the compiled programs last beyond a call.
func (s *Service) infoEngines(w *strings.Builder, st node.Status) {
	field(w, "engines_count", 1)
	field(w, "engines_total_used_memory", st.Programs.Memory)
	field(w, "engines_total_memory_overhead", 0)
	fmt.Fprintf(w, "engine_0:name=LUA,module=built-in,used_memory=%d,memory_overhead=0\r\n", st.Programs.Memory)
}

// lacking writes the counters of mechanisms that diskv does not have. They are truly 0, and dashboards
// read them without a default.
func lacking(w *strings.Builder, names string) {
	for name := range strings.FieldsSeq(names) {
		field(w, name, 0)
	}
}

func (s report) infoClients(w *strings.Builder, _ node.Status) {
	clients := s.Host.Clients()
	field(w, "connected_clients", max(s.Metrics.Clients.Load()-int64(clients.Links), 0))
	peers := 0
	if !s.appearance.Standalone() {
		peers = s.connectedPeers()
	}
	field(w, "cluster_connections", peers)
	field(w, "maxclients", s.Settings.MaxClients.Load())
	field(w, "maxclients_lacking_files", int64(s.opts.MaxClients)-s.Host.FittingClients(int64(s.opts.MaxClients)))
	most := min(s.Settings.MaxClients.Load(), s.Node.Reserve().Pool().MaxClients())
	field(w, "maxclients_by_memory", most)
	if s.Metrics.Clients.Load() >= most {
		field(w, "maxclients_reached", 1)
	}
	field(w, "client_recent_max_input_buffer", clients.LargestInput)
	field(w, "client_recent_max_output_buffer", clients.LargestOutput)
	field(w, "blocked_clients", clients.Blocked)
	field(w, "tracking_clients", s.Tracked.Clients.Load())
	field(w, "pubsub_clients", clients.Subscribed)
	field(w, "watching_clients", clients.Watching)
	field(w, "clients_in_timeout_table", clients.Timed)
	field(w, "total_watched_keys", clients.WatchedKeys)
	field(w, "total_blocking_keys", clients.AwaitedKeys)
	field(w, "total_blocking_keys_on_nokey", clients.NeededKeys)
	reason, actions := "client_pause", "write"
	left, all := s.Host.Pause()
	switch {
	case left == 0:
		reason, actions = "none", "none"
	case all:
		actions = "all"
	}
	field(w, "paused_reason", reason)
	field(w, "paused_actions", actions)
	field(w, "paused_timeout_milliseconds", left.Milliseconds())
}

func (s *Service) infoMemory(w *strings.Builder, st node.Status) {
	m := readMemory()
	size := func(name string, n uint64) {
		field(w, name, n)
		field(w, name+"_human", human(n))
	}
	size("used_memory", uint64(st.Memory))
	size("used_memory_rss", m.resident)
	size("used_memory_peak", m.peak)
	field(w, "used_memory_peak_perc", percent(uint64(st.Memory), m.peak))
	field(w, "used_memory_overhead", max(st.Memory-st.Data, 0))
	field(w, "used_memory_startup", 0) // used_memory counts only the state
	field(w, "used_memory_dataset", st.Data)
	field(w, "used_memory_dataset_perc", percent(uint64(min(st.Data, st.Memory)), uint64(st.Memory)))
	size("total_system_memory", host.Memory())
	size("used_memory_scripts", uint64(st.Programs.Memory))
	scripts := st.Programs.Memory - st.Programs.LibraryMemory
	size("used_memory_lua", uint64(scripts))
	size("used_memory_vm_total", uint64(st.Programs.Memory))
	field(w, "used_memory_vm_eval", scripts)
	field(w, "used_memory_scripts_eval", scripts)
	field(w, "used_memory_vm_functions", st.Programs.LibraryMemory)
	field(w, "used_memory_functions", st.Programs.LibraryMemory)
	field(w, "number_of_cached_scripts", st.Programs.Scripts)
	field(w, "number_of_functions", st.Programs.Functions)
	field(w, "number_of_libraries", st.Programs.Libraries)
	size("maxmemory", uint64(st.MemoryLimit))
	field(w, "maxmemory_policy", cmp.Or(st.Policy, "noeviction"))
	field(w, "search_indexes_paused", st.PausedIndexes)
	field(w, "mem_held_replies", st.HeldReplies)
	field(w, "held_replies_stuck", boolInt(st.HeldRepliesStuck))
	field(w, "mem_allocator", "go")
	field(w, "allocator_allocated", m.heap)
	field(w, "allocator_active", m.runtime)
	field(w, "allocator_resident", m.resident)
	excess(w, "allocator_frag", m.runtime, m.heap)
	excess(w, "allocator_rss", m.resident, m.runtime)
	excess(w, "rss_overhead", m.resident, m.resident) // the process has no other allocator
	excess(w, "mem_fragmentation", m.resident, m.heap)
	field(w, "mem_clients_normal", s.Host.ClientMemory())
	backlog := s.feedStatus().held()
	field(w, "mem_replication_backlog", backlog)
	field(w, "mem_total_replication_buffers", backlog)
	field(w, "mem_cluster_links", queuedForPeers(&st))
	field(w, "mem_aof_buffer", st.Unsynced.Bytes)
	lacking(w, "mem_clients_slaves mem_replicas_repl_buffer") // replicas read the backlog, and one connection brings a source
	field(w, "active_defrag_running", boolInt(s.Node.Reserve().DefragTime(time.Now()).Running))
	lacking(w, "allocator_muzzy lazyfree_pending_objects lazyfreed_objects mem_overhead_db_hashtable_rehashing")
	field(w, "mem_not_counted_for_evict", 0)
}

// queuedForPeers returns the bytes that wait for the connections to other members.
func queuedForPeers(st *node.Status) (bytes int64) {
	for _, p := range st.Peers {
		bytes += int64(p.QueuedBytes)
	}
	return bytes
}

func percent(part, whole uint64) string {
	return fmt.Sprintf("%.2f%%", 100*float64(part)/float64(max(whole, 1)))
}

// excess writes the ratio and the difference of two sizes.
func excess(w *strings.Builder, name string, held, needed uint64) {
	field(w, name+"_ratio", fmt.Sprintf("%.2f", float64(held)/float64(max(needed, 1))))
	field(w, name+"_bytes", int64(held-needed))
}

// infoPersistence describes a snapshot both as an RDB file and as a rewrite of the log.
func (s *Service) infoPersistence(w *strings.Builder, st node.Status) {
	last, current := int64(-1), int64(-1) // s
	if st.Saves.Count > 0 {
		last = int64(st.Saves.Took / time.Second)
	}
	if st.Saving {
		current = int64((s.Node.Uptime() - st.Saves.Begun) / time.Second)
	}
	saves := okOr(!st.SavingFailed && s.staleSince.Load() == 0)
	field(w, "loading", boolInt(st.Source.Copies.Awaited))
	field(w, "async_loading", 0)
	field(w, "rdb_changes_since_last_save", st.Unsaved)
	field(w, "rdb_bgsave_in_progress", boolInt(st.Saving))
	field(w, "rdb_last_save_time", s.lastSaved(st))
	field(w, "rdb_last_bgsave_status", saves)
	field(w, "rdb_last_bgsave_time_sec", last)
	field(w, "rdb_current_bgsave_time_sec", current)
	field(w, "rdb_saves", st.Saves.Count)
	field(w, "rdb_last_load_keys_loaded", st.LoadedKeys)
	field(w, "rdb_last_load_keys_expired", 0) // only the log removes keys
	lacking(w, "current_cow_peak current_cow_size current_cow_size_age rdb_last_cow_size aof_last_cow_size")
	lacking(w, "module_fork_in_progress module_fork_last_cow_size slot_migration_fork_in_progress")
	field(w, "current_fork_perc", "0.00")
	field(w, "aof_enabled", 1)
	field(w, "aof_rewrite_in_progress", boolInt(st.Saving))
	field(w, "aof_rewrite_scheduled", 0)
	field(w, "aof_last_rewrite_time_sec", last)
	field(w, "aof_current_rewrite_time_sec", current)
	field(w, "aof_rewrites", st.Saves.Count)
	field(w, "aof_rewrites_consecutive_failures", st.Saves.Failures)
	field(w, "aof_pending_rewrite", 0) // a snapshot waits for no other
	field(w, "aof_buffer_length", st.Unsynced.Bytes)
	field(w, "aof_pending_bio_fsync", st.Unsynced.Batches)
	field(w, "aof_delayed_fsync", 0) // no reply leaves before its sync
	field(w, "aof_current_size", st.Snapshot.Size+st.LogSize)
	field(w, "aof_base_size", st.Snapshot.Size)
	field(w, "aof_last_bgrewrite_status", saves)
	field(w, "aof_last_write_status", "ok") // the process ends after a failed write
	field(w, "snapshot_status", okOr(!st.SavingFailed))
	field(w, "wal_bytes", st.LogSize)
	field(w, "wal_bytes_since_snapshot", st.LogBytes)
	field(w, "snapshot_slot", st.Snapshot.Slot)
	field(w, "snapshot_bytes", st.Snapshot.Size)
	field(w, "disk_low", boolInt(st.LowDisk))
	field(w, "disk_free_bytes", st.FreeDisk)
	field(w, "disk_min_free_bytes", st.MinFreeDisk)
	if free, limited := host.FreeInodes(s.opts.Dir); limited {
		field(w, "disk_lacks_inodes", boolInt(free < vfs.FewInodes))
	}
	field(w, "disk_in_memory", boolInt(host.InMemory(s.opts.Dir)))
	syncs := s.Metrics.Syncs()
	field(w, "wal_syncs", syncs.Count)
	field(w, "wal_sync_usec", syncs.Time.Microseconds())
	field(w, "wal_recent_syncs", syncs.Recent)
	field(w, "wal_recent_sync_p50_usec", syncs.P50.Microseconds())
	field(w, "wal_recent_sync_p99_usec", syncs.P99.Microseconds())
	infoFiles(w, &st.Files)
	infoArchive(w, st)
}

func (s report) infoCluster(w *strings.Builder, _ node.Status) {
	field(w, "cluster_enabled", boolInt(s.appearance.Clustered()))
}

// logTimeNow returns the present in ns of log time, which itself stands still in an idle group.
func logTimeNow(st *node.Status) int64 { return st.LogTime + time.Now().UnixNano() - st.WallTime }

func (s *Service) infoKeyspace(w *strings.Builder, st node.Status) {
	var ttls [kv.MaxDatabases]int64
	if st.Expires > 0 {
		now := logTimeNow(&st)
		// INFO must not wait for a long command. That pauses only between changes of a tree, and the
		// numbers of keys include its changes too.
		_ = s.Node.Do(func(r *replica.Replica) {
			for _, db := range st.Databases {
				ttls[db.Number] = node.StoreOf(r).AverageTTL(db.Number, now)
			}
		})
	}
	for _, db := range st.Databases {
		fmt.Fprintf(w, "db%d:keys=%d,expires=%d,avg_ttl=%d,keys_with_volatile_items=%d\r\n", db.Number, db.Keys, db.Expires, ttls[db.Number], db.Dated)
	}
}

func (s *Service) infoDiskv(w *strings.Builder, st node.Status) {
	id := st.Identity
	field(w, "cluster_id", id.Cluster)
	field(w, "service", st.Service)
	field(w, "group", id.Group)
	field(w, "member", id.Index)
	field(w, "members", st.Membership.Voters.Size())
	field(w, "phase", id.Phase)
	field(w, "epoch", id.Incarnation.Epoch)
	field(w, "boot", id.Boot)
	if masters := s.Router.Shardmasters(); len(masters) > 0 {
		field(w, "shardmasters", strings.Join(masters, ","))
	}
	field(w, "ready", boolInt(st.Ready))
	if !st.Ready {
		field(w, "not_ready_because", st.Why)
	}
	field(w, "consensus_role", st.Role)
	infoObstacles(w, &st)
	infoUpgrade(w, &st.Levels, st.Membership.All())
	s.infoOptions(w, st)
	field(w, "state_differs", boolInt(st.StateDiffers))
	slowSyncs, overLimit := s.Metrics.Troubles()
	field(w, "wal_syncs_slow", boolInt(slowSyncs))
	field(w, "recent_command_over_limit", boolInt(overLimit))
	field(w, "memory_full", boolInt(s.Node.FullMemory()))
	s.infoValues(w, &st)
	field(w, "config_file_pending", boolInt(s.Pending()))
	field(w, "long_command", boolInt(s.Node.BusyWithin(time.Second)))
	if st.HasLeader {
		field(w, "leader", st.Leader)
		field(w, "leader_address", s.Router.PeerAddr(st.Leader))
	}
	field(w, "ballot", st.Ballot)
	readMode := "quorum"
	if st.Lease.Until != 0 {
		readMode = "lease"
	}
	field(w, "read_mode", readMode)
	field(w, "slot_commit", st.Commit)
	field(w, "slot_applied", st.Applied)
	field(w, "slot_last", st.Last)
	field(w, "slot_log_start", st.LogStart)
	field(w, "log_time_unix_ms", st.LogTime/int64(time.Millisecond))
	field(w, "wall_time_unix_ms", st.WallTime/int64(time.Millisecond))
	field(w, "commands_queued", st.Queued)
	field(w, "slots_undecided", st.Undecided)
	switch st.Service {
	case paxos.ServiceShardmaster:
		field(w, "config", st.Config)
		field(w, "configs_kept", st.ConfigsKept)
		field(w, "groups", st.Groups)
	case paxos.ServiceSharded:
		field(w, "sessions", st.Sessions)
		field(w, "config", st.Config)
		field(w, "groups", st.Groups)
		field(w, "config_settled", st.Settled)
		field(w, "shards_served", st.Served)
		field(w, "shards_awaited", st.Awaited)
		field(w, "shards_detached", boolInt(st.Moves.Detached))
		field(w, "migrations_incoming", st.Incoming)
		field(w, "migrations_outgoing", st.Outgoing)
		s.infoObstacles(w, &st)
	case paxos.ServicePlain:
		field(w, "sessions", st.Sessions)
	}
	field(w, "dropped_libraries", s.Node.Dir().SavedLibraries())
	s.infoCertificate(w)
	if s.Host.PasswordFileIgnored() {
		field(w, "password_file_ignored", 1)
	}
	s.infoMembers(w, &st)
}

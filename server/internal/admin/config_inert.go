package admin

import (
	"math"
	"slices"
	"strings"

	"diskv/internal/state/settingdef"
	"diskv/kv"
)

// inertSettings tune mechanisms of Redis and Valkey which diskv lacks. They are checked and
// remembered, so that programs and config files keep working, but they have no effect.
func inertSettings() []setting {
	return []setting{
		// Snapshots and the append-only file. The log and its snapshots replace both.
		alwaysSafe("appendfsync", "always", kv.ChoiceSyntax("everysec", "always", "no")),
		alwaysSafe("appendonly", "yes", noOrYes),
		alwaysSafe("sanitize-dump-payload", "yes", kv.ChoiceSyntax("no", "yes", "clients")),
		inert("aof-disable-auto-gc", "no", noOrYes).hide(),
		inertSize("aof-load-corrupt-tail-max-size", "0"),
		inert("aof-load-truncated", "yes", noOrYes),
		inert("aof-rewrite-incremental-fsync", "yes", noOrYes),
		inert("aof-timestamp-enabled", "no", noOrYes),
		inert("aof-use-rdb-preamble", "yes", noOrYes),
		inertText("appenddirname", "appendonlydir").atStart(),
		inertText("appendfilename", "appendonly.aof").atStart(),
		inertSize("auto-aof-rewrite-min-size", "67108864"),
		inert("auto-aof-rewrite-percentage", "100", anyCount),
		inert("backup-sealed-ttl", "0", anyCount).in(settingdef.Seconds),
		inertText("backupdirname", "backupdir").atStart(),
		inertText("dbfilename", "dump.rdb"),
		inert("forkless-infrastructure-enabled", "no", noOrYes).atStart(),
		inert("forkless-policy", "require-fork", kv.ChoiceSyntax("require-fork", "prefer-forkless")),
		inert("key-load-delay", "0", anyInt).in(settingdef.Microseconds).hide(),
		inertSize("loading-process-events-interval-bytes", "2097152").hide(),
		inert("no-appendfsync-on-rewrite", "no", noOrYes),
		inert("rdb-del-sync-files", "no", noOrYes),
		inert("rdb-key-save-delay", "0", anyInt).in(settingdef.Microseconds).hide(),
		inert("rdb-save-incremental-fsync", "yes", noOrYes),
		inert("rdb-version-check", "strict", kv.ChoiceSyntax("strict", "relaxed")),
		inert("rdbchecksum", "yes", noOrYes).atStart(),
		inert("rdbcompression", "yes", kv.ChoiceSyntax("no", "yes", "lzf", "lz4", "zstd")),
		inertSpelled("save", "", spellSavePoints).words(),
		inertSpelled("shutdown-on-sigint", "default", spellShutdown).words(),
		inertSpelled("shutdown-on-sigterm", "default", spellShutdown).words(),
		inert("shutdown-timeout", "10", anySeconds).in(settingdef.Seconds),
		inert("stop-writes-on-bgsave-error", "no", noOrYes),

		// Replication. Members agree through the log.
		inert("dual-channel-replication-enabled", "no", noOrYes),
		inert("propagation-error-behavior", "ignore", kv.ChoiceSyntax("ignore", "panic", "panic-on-replicas")),
		inertSpelled("repl-compression", "no", spellCompression),
		inert("repl-compression-max-latency", "100", anyCount).in(settingdef.Milliseconds),
		inert("repl-disable-tcp-nodelay", "no", noOrYes),
		inert("repl-diskless-load", "disabled", kv.ChoiceSyntax("disabled", "on-empty-db", "swapdb", "flush-before-load", "flushdb")),
		inert("repl-diskless-sync", "yes", noOrYes),
		inert("repl-diskless-sync-delay", "5", anySeconds).in(settingdef.Seconds),
		inert("repl-diskless-sync-max-replicas", "0", anyCount),
		inert("repl-mptcp", "no", noOrYes).atStart(),
		inert("repl-ping-replica-period", "10", anyCount).in(settingdef.Seconds).or("repl-ping-slave-period"),
		inert("repl-rdb-channel", "yes", noOrYes).hide(),
		inert("repl-throttling-enabled", "no", noOrYes),
		inert("repl-timeout", "60", anySeconds).in(settingdef.Seconds),
		inertText("replica-announce-ip", "").or("slave-announce-ip"),
		inert("replica-announce-port", "0", anyPort).or("slave-announce-port"),
		inert("replica-announced", "yes", noOrYes),
		inertSize("replica-full-sync-buffer-limit", "0"),
		inert("replica-ignore-disk-write-errors", "no", noOrYes),
		inert("replica-ignore-maxmemory", "yes", noOrYes).or("slave-ignore-maxmemory"),
		inert("replica-lazy-flush", "yes", noOrYes).or("slave-lazy-flush"),
		inert("replica-priority", "100", anyCount).or("slave-priority"),
		inert("replica-read-only", "yes", noOrYes).or("slave-read-only"),
		inert("replica-serve-stale-data", "yes", noOrYes).or("slave-serve-stale-data"),

		// Redis Cluster. The shardmasters replace its bus.
		inert("cluster-allow-pubsubshard-when-down", "yes", noOrYes),
		inert("cluster-allow-reads-when-down", "no", noOrYes),
		inert("cluster-allow-replica-migration", "yes", noOrYes),
		inert("cluster-announce-bus-port", "0", anyPort),
		inertText("cluster-announce-client-ipv4", ""),
		inertText("cluster-announce-client-ipv6", ""),
		inert("cluster-announce-client-port", "0", anyPort),
		inert("cluster-announce-client-tls-port", "0", anyPort),
		inertText("cluster-announce-hostname", ""),
		inertText("cluster-announce-human-nodename", ""),
		inertText("cluster-announce-ip", ""),
		inert("cluster-announce-port", "0", anyPort),
		inert("cluster-announce-tls-port", "0", anyPort),
		inert("cluster-blacklist-ttl", "60", anyCount).in(settingdef.Seconds),
		inert("cluster-bus-port-protected-mode", "yes", noOrYes),
		inert("cluster-compatibility-sample-ratio", "0", kv.IntegerSyntax(0, 100)),
		inertText("cluster-config-file", "nodes.conf").atStart(),
		inert("cluster-config-save-behavior", "sync", kv.ChoiceSyntax("sync", "best-effort")),
		inertSize("cluster-link-sendbuf-limit", "0"),
		inert("cluster-manual-failover-timeout", "5000", anyCount).in(settingdef.Milliseconds),
		inert("cluster-message-gossip-perc", "10", kv.IntegerSyntax(0, 100)).hide(),
		inert("cluster-migration-barrier", "1", anyCount),
		inert("cluster-node-timeout", "15000", anyCount).in(settingdef.Milliseconds),
		inert("cluster-ping-interval", "0", anyCount).in(settingdef.Milliseconds).hide(),
		inert("cluster-port", "0", anyPort).atStart(),
		inert("cluster-preferred-endpoint-type", "ip", kv.ChoiceSyntax("ip", "hostname", "unknown-endpoint")),
		inert("cluster-replica-no-failover", "no", kv.ChoiceSyntax("no", "yes", "if-empty")).or("cluster-slave-no-failover"),
		inert("cluster-replica-priority", "0", anyCount),
		inert("cluster-replica-validity-factor", "10", anyCount).or("cluster-slave-validity-factor"),
		inert("cluster-require-full-coverage", "no", noOrYes),
		inertSize("cluster-slot-migration-handoff-max-lag-bytes", "1048576"),
		inert("cluster-slot-migration-log-max-len", "1000", anyCount),
		inert("cluster-slot-migration-max-archived-tasks", "32", anyCount).hide(),
		inert("cluster-slot-migration-sync-buffer-drain-timeout", "60000", anyCount).in(settingdef.Milliseconds).hide(),
		inert("cluster-slot-migration-write-pause-timeout", "10000", anyCount).in(settingdef.Milliseconds),
		inertSpelled("cluster-slot-stats-enabled", "no", someOf("no", "yes", "cpu", "net", "mem")).words(),
		inertSpelled("slot-migration-max-failover-repl-bytes", "0", spellSignedSize).in(settingdef.Bytes),

		// The allocator, and the layout of values.
		inert("active-defrag-cycle-max", "25", kv.IntegerSyntax(0, 100)),
		inert("active-defrag-cycle-min", "1", kv.IntegerSyntax(0, 100)),
		inert("active-defrag-cycle-us", "500", anyCount).in(settingdef.Microseconds),
		inertSize("active-defrag-ignore-bytes", "104857600"),
		inert("active-defrag-max-scan-fields", "1000", anyCount),
		inert("active-defrag-threshold-lower", "10", anyCount),
		inert("active-defrag-threshold-upper", "100", anyCount),
		inert("active-expire-effort", "1", kv.IntegerSyntax(1, 10)),
		inert("activedefrag", "no", noOrYes),
		inert("activerehashing", "yes", noOrYes),
		inert("array-slice-size", "4096", anyCount),
		inert("array-sparse-kmax", "10", anyCount),
		inert("array-sparse-kmin", "5", anyCount),
		inert("bitmap-default-roaring", "no", noOrYes),
		inert("disable-thp", "yes", noOrYes).atStart(),
		inert("hash-max-template-entries", "0", anyCount),
		inert("hash-min-template-entries", "0", anyCount),
		inert("hash-rdb-load-max-template-entries", "0", anyCount),
		inert("hash-rdb-load-min-template-entries", "0", anyCount),
		inert("hash-rdb-load-template-disassembly-threshold", "0", anyCount),
		inertText("hash-seed", "").atStart(),
		inert("jemalloc-bg-thread", "yes", noOrYes),
		inert("key-memory-histograms", "no", noOrYes),
		inert("lazyexpire-nested-arbitrary-keys", "yes", noOrYes).hide(),
		inert("lazyfree-lazy-eviction", "no", noOrYes),
		inert("lazyfree-lazy-expire", "no", noOrYes),
		inert("lazyfree-lazy-server-del", "no", noOrYes),
		inert("lazyfree-lazy-user-del", "no", noOrYes),
		inert("lazyfree-lazy-user-flush", "no", noOrYes),
		inert("list-compress-depth", "0", anyCount),
		inert("list-max-ziplist-entries", "512", anyCount).hide(),
		inertSize("list-max-ziplist-value", "64").hide(),
		inert("maxmemory-eviction-tenacity", "10", kv.IntegerSyntax(0, 100)),
		inert("maxmemory-samples", "5", anyCount),
		inert("vset-force-single-threaded-execution", "no", noOrYes),

		// Threads and sockets.
		inertText("aof-rewrite-cpulist", "").or("aof_rewrite_cpulist").atStart(),
		inertText("bgsave-cpulist", "").or("bgsave_cpulist").atStart(),
		inertText("bio-cpulist", "").or("bio_cpulist").atStart(),
		inert("dynamic-hz", "yes", noOrYes),
		inert("events-per-io-thread", "2", anyCount).hide(),
		inert("hz", "10", anyCount),
		inert("io-threads", "1", kv.IntegerSyntax(1, 256)),
		inert("io-threads-always-active", "no", noOrYes).hide(),
		inertText("io-threads-client-types", "all").words().atStart(),
		inert("io-threads-do-reads", "no", noOrYes),
		inert("lookahead", "16", anyCount),
		inert("max-new-connections-per-cycle", "10", anyCount),
		inert("max-new-tls-connections-per-cycle", "1", anyCount),
		inert("maxclients-reserved", "0", anyCount),
		inert("min-io-threads-avoid-copy-reply", "7", anyCount).hide(),
		inert("min-string-size-avoid-copy-reply", "16384", anyCount).in(settingdef.Bytes).hide(),
		inert("min-string-size-avoid-copy-reply-threaded", "65536", anyCount).in(settingdef.Bytes).hide(),
		inert("mptcp", "no", noOrYes).atStart(),
		inert("prefetch-batch-max-size", "16", kv.IntegerSyntax(0, 128)),
		inert("priority-preemptive-poll-interval-us", "2000", anyCount).in(settingdef.Microseconds),
		inertText("priority-subnets", "").words(),
		inertText("rdma-bind", "").words(),
		inert("rdma-completion-vector", "-1", anyInt).atStart(),
		inert("rdma-rx-size", "1048576", anyCount).in(settingdef.Bytes).atStart(),
		inertText("server-cpulist", "").or("server_cpulist").atStart(),
		inert("tcp-backlog", "511", anyCount).atStart(),

		// TLS. With a certificate, all connections between members are encrypted.
		inert("tls-auto-reload-interval", "0", anySeconds).in(settingdef.Seconds),
		inert("tls-cluster", "no", noOrYes),
		inertText("tls-dh-params-file", ""),
		inert("tls-prefer-server-ciphers", "no", noOrYes),
		inert("tls-session-cache-size", "20480", anyCount),
		inert("tls-session-cache-timeout", "300", anySeconds).in(settingdef.Seconds),
		inert("tls-session-caching", "yes", noOrYes),

		// The process and its log. diskvd stays in the foreground, and notifies systemd by itself.
		inert("always-show-logo", "no", noOrYes).atStart(),
		inert("config-rewrite-source-aware", "no", noOrYes).hide().atStart(),
		inert("crash-log-enabled", "yes", noOrYes),
		inert("crash-memcheck-enabled", "yes", noOrYes),
		alwaysSafe("daemonize", "no", noOrYes).atStart(),
		inertText("debug-context", "").hide(),
		inert("enable-debug-assert", "no", noOrYes).hide().atStart(),
		inert("hide-user-data-from-log", "yes", noOrYes),
		inertText("ignore-warnings", ""),
		inert("log-timestamp-format", "iso8601", kv.ChoiceSyntax("legacy", "iso8601", "milliseconds")),
		inert("off-cpu-tracking", "no", noOrYes),
		inert("oom-score-adj", "no", kv.ChoiceSyntax("no", "yes", "relative", "absolute")),
		inertSpelled("oom-score-adj-values", "0 200 800", spellScores).words(),
		inertText("proc-title-template", "{title} {listen-addr} {server-mode}"),
		inertText("req-res-logfile", "").hide().atStart(),
		inert("set-proc-title", "yes", noOrYes).atStart(),
		inert("supervised", "no", kv.ChoiceSyntax("upstart", "systemd", "auto", "no")).atStart(),
		inert("syslog-enabled", "no", noOrYes).atStart(),
		inertText("syslog-facility", "local0").atStart(),
		inertText("syslog-ident", "diskv").atStart(),
		inert("use-exit-on-panic", "no", noOrYes).hide(),
		inert("watchdog-period", "0", anyCount).in(settingdef.Milliseconds).hide(),

		// Commands and scripts. command-time-limit bounds a script.
		inert("busy-reply-threshold", "5000", anyCount).in(settingdef.Milliseconds).or("lua-time-limit"),
		inert("client-default-resp", "2", kv.IntegerSyntax(2, 2)).hide().atStart(),
		inert("enable-module-command", "no", kv.ChoiceSyntax("no", "yes", "local")).atStart(),
		inert("enable-protected-configs", "no", kv.ChoiceSyntax("no", "yes", "local")).atStart(),
		inert("extended-redis-compatibility", "no", noOrYes),
		inert("hotkeys-sampling-percentage", "1", kv.IntegerSyntax(1, 100)),
		inert("hotkeys-top-k", "0", anyCount),
		inert("hotkeys-window-seconds", "1", anySeconds).in(settingdef.Seconds),
		inert("latency-tracking", "yes", noOrYes),
		inertText("latency-tracking-info-percentiles", "50 99 99.9").words(),
		inertText("locale-collate", ""),
		inert("lua-enable-insecure-api", "no", noOrYes).or("lua-enable-deprecated-api").hide(),
		inert("lua-replicate-commands", "yes", noOrYes).hide(),
		inertSpelled("maxmemory-scripts", "0", spellSizeOrShare).in(settingdef.Bytes),
		{name: "read", get: getRead},
		inert("slowlog-entry-max-argc", "32", anyCount),
		inertSize("slowlog-entry-max-string-len", "128"),
		inert("stream-stats", "no", noOrYes),
	}
}

// getRead shows local-reads in the words of the former flag --read.
func getRead(s *Service) string {
	for _, g := range kv.GroupSettings {
		if g.Name == "local-reads" && s.applied(g) != 0 {
			return "lease"
		}
	}
	return "quorum"
}

// inert returns a setting that only remembers its value.
//
//go:noinline
func inert(name, initial string, syntax kv.Syntax) setting {
	return inertSpelled(name, initial, spellingOf(syntax))
}

//go:noinline
func inertSize(name, initial string) setting {
	return inert(name, initial, anySize).in(settingdef.Bytes)
}

//go:noinline
func inertText(name, initial string) setting { return inertSpelled(name, initial, anyText) }

//go:noinline
func inertSpelled(name, initial string, spell spelling) setting {
	p := remembered(name, initial, spell)
	p.inert = true
	return p
}

// alwaysSafe returns a setting that accepts every valid value, and keeps the one that describes
// diskv. With most of them Redis trades safety for speed.
//
//go:noinline
func alwaysSafe(name, safest string, syntax kv.Syntax) setting {
	return setting{name: name, inert: true, get: fixed(safest), set: parsed(syntax, func(*Service, int64) {})}
}

// someOf accepts one or more of the words.
func someOf(known ...string) spelling {
	return func(value string) (string, string) {
		given := strings.Fields(strings.ToLower(value))
		if len(given) == 0 || slices.ContainsFunc(given, func(word string) bool { return !slices.Contains(known, word) }) {
			return "", "argument(s) must be one of the following: " + strings.Join(known, ", ")
		}
		return strings.Join(slices.DeleteFunc(slices.Clone(known), func(word string) bool { return !slices.Contains(given, word) }), " "), ""
	}
}

var spellShutdown = someOf("default", "save", "nosave", "now", "force", "safe", "failover")

// allParse reports whether each word has the syntax.
func allParse(words []string, syntax kv.Syntax) bool {
	return !slices.ContainsFunc(words, func(word string) bool {
		_, wrong := syntax.Parse([]byte(word))
		return wrong != ""
	})
}

func spellSavePoints(value string) (shown, wrong string) {
	words := strings.Fields(value)
	if len(words)%2 != 0 || !allParse(words, anyCount) {
		return "", "Invalid save parameters"
	}
	return strings.Join(words, " "), ""
}

func spellScores(value string) (shown, wrong string) {
	words := strings.Fields(value)
	if len(words) != 3 || !allParse(words, kv.IntegerSyntax(-2000, 2000)) {
		return "", "Invalid oom-score-adj-values, elements must be between -2000 and 2000."
	}
	return strings.Join(words, " "), ""
}

// spellSignedSize accepts a size, or -1.
func spellSignedSize(value string) (shown, wrong string) {
	if strings.HasPrefix(value, "-") {
		return spellingOf(kv.IntegerSyntax(-1, math.MaxInt64))(value)
	}
	return spellingOf(anySize)(value)
}

// spellSizeOrShare accepts a size, or a percentage.
func spellSizeOrShare(value string) (shown, wrong string) {
	if percent, relative := strings.CutSuffix(value, "%"); relative {
		shown, wrong = spellingOf(kv.IntegerSyntax(0, 100))(percent)
		return shown + "%", wrong
	}
	return spellingOf(anySize)(value)
}

// spellCompression accepts the codecs of Valkey, and the levels of Redis.
func spellCompression(value string) (shown, wrong string) {
	if level, wrong := spellingOf(kv.IntegerSyntax(0, 22))(value); wrong == "" {
		return level, ""
	}
	return spellingOf(kv.ChoiceSyntax("no", "yes", "lz4", "zstd"))(value)
}

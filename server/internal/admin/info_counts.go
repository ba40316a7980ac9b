package admin

import (
	"fmt"
	"math"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"diskv/internal/redis/acl"
	"diskv/replica"
	"diskv/server/internal/pubsub"
	"diskv/server/node"
)

// This file has the sections of INFO about counters, which CONFIG RESETSTAT resets, and
// about resource usage.

func okOr(ok bool) string {
	if ok {
		return "ok"
	}
	return "err"
}

// connectedPeers counts the connections to and from the other members.
func (s *Service) connectedPeers() int {
	count := 0
	for _, p := range s.Node.Peers() {
		count += boolInt(p.Connected) + boolInt(p.Receiving)
	}
	return count
}

func (s *Service) infoStats(w *strings.Builder, st node.Status) {
	t := s.Traffic
	var forwarded, restores uint64
	for r := range s.Metrics.Used {
		forwarded += r.Forwarded
		if r.Name == "restore" {
			restores = r.Calls() + r.Inner
		}
	}
	field(w, "total_connections_received", t.Connections.Load())
	field(w, "total_commands_processed", s.Metrics.Processed())
	field(w, "total_commands_forwarded", forwarded)
	rates := t.Meter.Rates()
	field(w, "instantaneous_ops_per_sec", int64(math.Round(rates.Commands)))
	field(w, "instantaneous_input_kbps", fmt.Sprintf("%.2f", rates.BytesIn/1024))
	field(w, "instantaneous_output_kbps", fmt.Sprintf("%.2f", rates.BytesOut/1024))
	field(w, "instantaneous_input_repl_kbps", fmt.Sprintf("%.2f", rates.FromSource/1024))
	field(w, "instantaneous_output_repl_kbps", fmt.Sprintf("%.2f", rates.ToReplicas/1024))
	field(w, "tracking_total_keys", s.Tracked.Keys.Load())
	field(w, "tracking_total_items", s.Tracked.Items.Load())
	field(w, "tracking_total_prefixes", s.Tracked.Prefixes.Load())
	field(w, "total_net_input_bytes", t.BytesIn.Load())
	field(w, "total_net_output_bytes", t.BytesOut.Load())
	s.infoSyncs(w)
	field(w, "total_net_cluster_slot_import_bytes", s.Router.Migrated.In.Load())
	field(w, "total_net_cluster_slot_export_bytes", s.Router.Migrated.Out.Load())
	field(w, "rejected_connections", t.Rejected.Load())
	field(w, "client_query_buffer_limit_disconnections", t.OversizedInputs.Load())
	field(w, "client_output_buffer_limit_disconnections", s.Metrics.SlowClients.Load())
	field(w, "migrate_cached_sockets", 0) // each MIGRATE has its own connection
	field(w, "expired_keys", st.Expired)
	field(w, "expired_fields", st.ExpiredFields)
	field(w, "expired_subkeys", st.ExpiredFields) // its name in Redis
	s.infoStale(w, &st)
	field(w, "evicted_keys", st.Evicted)
	field(w, "evicted_scripts", st.Programs.Evicted)
	field(w, "total_eviction_exceeded_time", st.Excess.Total.Milliseconds())
	field(w, "current_eviction_exceeded_time", st.Excess.Current.Milliseconds())
	field(w, "evicted_clients", t.Evicted.Load())
	field(w, "keyspace_hits", st.Hits)
	field(w, "keyspace_misses", st.Misses)
	field(w, "pubsub_channels", s.Broker.Count(pubsub.Channels))
	field(w, "pubsub_patterns", s.Broker.Count(pubsub.Patterns))
	field(w, "pubsubshard_channels", s.Broker.Count(pubsub.ShardChannels))
	field(w, "pubsub_kept_bytes", s.Broker.KeptBytes())
	field(w, "pubsub_dropped_messages", s.Broker.Dropped()+s.Router.Unrelayed()+s.Replicas.Messages.Dropped())
	field(w, "acl_access_denied_auth", t.Denied[acl.NoLogin].Load())
	field(w, "acl_access_denied_cmd", t.Denied[acl.NoCommand].Load())
	field(w, "acl_access_denied_key", t.Denied[acl.NoKey].Load())
	field(w, "acl_access_denied_channel", t.Denied[acl.NoChannel].Load())
	field(w, "acl_access_denied_db", t.Denied[acl.NoDatabase].Load())
	field(w, "total_error_replies", t.Errors.Load())
	field(w, "total_reads_processed", t.Reads.Load())
	field(w, "total_writes_processed", t.Writes.Load())
	field(w, "eventloop_cycles", st.Rounds)
	field(w, "eventloop_duration_sum", st.Worked.Microseconds())
	perSecond, each := s.loop.Rates(s.Node.Uptime(), st.Rounds, st.Worked)
	field(w, "instantaneous_eventloop_cycles_per_sec", int64(math.Round(perSecond)))
	field(w, "instantaneous_eventloop_duration_usec", each.Microseconds())
	field(w, "io_threaded_reads_processed", t.Reads.Load())
	field(w, "io_threaded_writes_processed", t.Writes.Load())
	field(w, "io_threaded_accept_processed", t.Connections.Load())
	field(w, "dump_payload_sanitizations", restores) // each RESTORE checks its whole payload
	lacking(w, "total_forks latest_fork_usec slave_expires_tracked_keys acl_access_denied_tls_cert")
	defrag := s.Node.Reserve().DefragTime(time.Now())
	field(w, "total_active_defrag_time", defrag.Total.Milliseconds())
	field(w, "current_active_defrag_time", defrag.Current.Milliseconds())
	lacking(w, "active_defrag_hits active_defrag_misses active_defrag_key_hits active_defrag_key_misses")
	lacking(w, "io_threaded_freed_objects io_threaded_poll_processed io_threaded_total_prefetch_batches io_threaded_total_prefetch_entries")
	lacking(w, "expired_time_cap_reached_count") // a number of keys bounds each removal, and no time
}

// infoStale writes the shares of expiring keys, and of hashes with expiring fields, that wait for a removal.
func (s *Service) infoStale(w *strings.Builder, st *node.Status) {
	var keys, hashes float64
	if st.Keys > 0 {
		_ = s.Node.Do(func(r *replica.Replica) { keys, hashes = node.StoreOf(r).Stale(logTimeNow(st)) })
	}
	field(w, "expired_stale_perc", fmt.Sprintf("%.2f", 100*keys))
	field(w, "expired_keys_with_volatile_items_stale_perc", fmt.Sprintf("%.2f", 100*hashes))
}

func (s *Service) infoCPU(w *strings.Builder, st node.Status) {
	for _, who := range []struct {
		suffix string
		who    int
	}{{"", unix.RUSAGE_SELF}, {"_children", unix.RUSAGE_CHILDREN}} {
		var u unix.Rusage
		if unix.Getrusage(who.who, &u) == nil {
			field(w, "used_cpu_sys"+who.suffix, seconds(u.Stime))
			field(w, "used_cpu_user"+who.suffix, seconds(u.Utime))
		}
	}
	field(w, "used_active_time_main_thread", fmt.Sprintf("%.6f", st.Worked.Seconds()))
}

func seconds(t unix.Timeval) string { return fmt.Sprintf("%.6f", float64(t.Nano())/1e9) }

// infoCommandStats writes the counts and times of each command. The time ends when the
// reply is ready, and includes the sync of the log.
func (s *Service) infoCommandStats(w *strings.Builder, _ node.Status) {
	for r := range s.Metrics.Used {
		us := r.Time().Microseconds()
		each := 0.0
		if r.Calls() > 0 {
			each = float64(r.Time().Nanoseconds()) / 1e3 / float64(r.Calls())
		}
		counts := fmt.Sprintf("calls=%d,usec=%d,usec_per_call=%.2f,rejected_calls=%d,failed_calls=%d",
			r.Calls()+r.Inner, us, each, r.Rejected, r.Failed)
		if r.Forwarded > 0 {
			counts += fmt.Sprintf(",forwarded_calls=%d", r.Forwarded)
		}
		field(w, "cmdstat_"+r.Name, counts)
	}
}

func (s *Service) infoErrorStats(w *strings.Builder, _ node.Status) {
	for code, count := range s.Traffic.Codes {
		field(w, "errorstat_"+code, fmt.Sprintf("count=%d", count))
	}
}

func (s *Service) infoLatencyStats(w *strings.Builder, _ node.Status) {
	for r := range s.Metrics.Used {
		if r.Calls() > 0 {
			field(w, "latency_percentiles_usec_"+r.Name, fmt.Sprintf("p50=%.3f,p99=%.3f,p99.9=%.3f",
				r.Latency.Quantile(0.5), r.Latency.Quantile(0.99), r.Latency.Quantile(0.999)))
		}
	}
}

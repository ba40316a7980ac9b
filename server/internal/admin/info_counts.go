package admin

import (
	"fmt"
	"math"
	"strings"

	"golang.org/x/sys/unix"

	"diskv/internal/acl"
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
	var forwarded uint64
	for r := range s.Metrics.Used {
		forwarded += r.Forwarded
	}
	field(w, "total_connections_received", t.Connections.Load())
	field(w, "total_commands_processed", s.Metrics.Processed())
	field(w, "total_commands_forwarded", forwarded)
	rates := t.Meter.Rates()
	field(w, "instantaneous_ops_per_sec", int64(math.Round(rates.Commands)))
	field(w, "instantaneous_input_kbps", fmt.Sprintf("%.2f", rates.BytesIn/1024))
	field(w, "instantaneous_output_kbps", fmt.Sprintf("%.2f", rates.BytesOut/1024))
	field(w, "tracking_total_keys", s.Tracked.Keys.Load())
	field(w, "tracking_total_items", s.Tracked.Items.Load())
	field(w, "tracking_total_prefixes", s.Tracked.Prefixes.Load())
	field(w, "total_net_input_bytes", t.BytesIn.Load())
	field(w, "total_net_output_bytes", t.BytesOut.Load())
	s.infoSyncs(w)
	field(w, "rejected_connections", t.Rejected.Load())
	field(w, "client_query_buffer_limit_disconnections", t.OversizedInputs.Load())
	field(w, "client_output_buffer_limit_disconnections", s.Metrics.SlowClients.Load())
	field(w, "migrate_cached_sockets", 0) // each MIGRATE has its own connection
	field(w, "expired_keys", st.Expired)
	field(w, "expired_fields", st.ExpiredFields)
	field(w, "expired_subkeys", st.ExpiredFields) // its name in Redis
	field(w, "evicted_keys", st.Evicted)
	field(w, "evicted_clients", t.Evicted.Load())
	field(w, "keyspace_hits", st.Hits)
	field(w, "keyspace_misses", st.Misses)
	field(w, "pubsub_channels", s.Broker.Count(pubsub.Channels))
	field(w, "pubsub_patterns", s.Broker.Count(pubsub.Patterns))
	field(w, "pubsubshard_channels", s.Broker.Count(pubsub.ShardChannels))
	field(w, "pubsub_dropped_messages", s.Broker.Dropped()+s.Router.Unrelayed())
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
	field(w, "total_forks", 0) // a snapshot needs none
	field(w, "latest_fork_usec", 0)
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

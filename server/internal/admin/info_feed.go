package admin

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"diskv/internal/redis/backlog"
	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/node"
)

// feedStatus describes the feed at this member. The zero value means that it is off.
type feedStatus struct {
	end   backlog.Position
	start int64 // of the backlog
}

func (f feedStatus) on() bool { return f != feedStatus{} }

// held returns the bytes of the backlog.
func (f feedStatus) held() int64 { return f.end.Offset - f.start }

func (s *Service) feedStatus() (f feedStatus) {
	if s.opts.Shardmaster() {
		return f
	}
	_ = s.Node.Do(func(r *replica.Replica) {
		if b := node.StoreOf(r).Feed(); b != nil {
			f = feedStatus{b.End(), b.Start()}
		}
	})
	return f
}

// infoFeed ends the section Replication. The replicas of the feed get no slaveN lines, from which
// a Sentinel or a client would learn to use them. Without a feed, the offset is the last chosen slot.
func (s *Service) infoFeed(w *strings.Builder, st node.Status) {
	links, f := s.Replicas.Links(), s.feedStatus()
	field(w, "feed_replicas", len(links))
	for i, l := range links {
		fmt.Fprintf(w, "feed_replica%d:ip=%s,port=%d,state=%s,offset=%d,lag=%d,behind=%d\r\n",
			i, l.IP, l.Port, l.State, l.Offset, int64(l.Silence.Seconds()), max(f.end.Offset-l.Offset, 0))
	}
	if r := s.Replicas.Refusal(); r != nil {
		field(w, "feed_refused_replica", r.Replica)
		field(w, "feed_refusal", r.Reason)
	}
	if cause := s.Replicas.WayBackClosed(); cause != "" {
		field(w, "way_back_closed", cause)
	}
	id, offset, first := s.Cluster.ID(), int64(st.Commit), int64(0)
	if f.on() {
		id, offset, first = f.end.ID.String(), f.end.Offset, f.start+1
	}
	lacking(w, "replicas_waiting_psync") // of a copy over a second connection
	state := "no-failover"
	if s.failing.Load() != nil {
		state = "failover-in-progress"
	}
	field(w, "master_failover_state", state)
	field(w, "master_replid", id)
	field(w, "master_replid2", strings.Repeat("0", len(id)))
	field(w, "master_repl_offset", offset)
	field(w, "second_repl_offset", -1)
	field(w, "repl_backlog_active", boolInt(f.on()))
	if !s.opts.Shardmaster() {
		field(w, "repl_backlog_size", s.applied(backlogSetting))
	}
	field(w, "repl_backlog_first_byte_offset", first)
	field(w, "repl_backlog_histlen", f.held())
}

var backlogSetting = kv.GroupSettings[slices.IndexFunc(kv.GroupSettings, func(g *kv.GroupSetting) bool { return g.Name == "repl-backlog-size" })]

// infoSyncs writes the fields of INFO stats about replicas.
func (s *Service) infoSyncs(w *strings.Builder) {
	field(w, "total_net_repl_input_bytes", s.Metrics.SourceBytes.Load())
	field(w, "total_net_repl_output_bytes", s.Replicas.BytesOut.Load())
	field(w, "sync_full", s.Replicas.FullCopies.Load())
	field(w, "sync_partial_ok", s.Replicas.Continued.Load())
	field(w, "sync_partial_err", s.Replicas.NotContinued.Load())
}

// feedRole returns the reply to ROLE of a leader whose feed goes to servers, with offsets in bytes.
// It is nil without such replicas.
func (s *Service) feedRole() []byte {
	var servers []byte
	n := 0
	for _, l := range s.Replicas.Links() {
		if l.Port != 0 && l.State == "online" {
			servers = resp.AppendStrings(resp.AppendArray(servers, 3), l.IP, strconv.Itoa(l.Port), strconv.FormatInt(l.Offset, 10))
			n++
		}
	}
	if n == 0 {
		return nil
	}
	out := resp.AppendInt(resp.AppendBulkString(resp.AppendArray(nil, 3), "master"), s.feedStatus().end.Offset)
	return append(resp.AppendArray(out, n), servers...)
}

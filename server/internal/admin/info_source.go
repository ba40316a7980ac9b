package admin

import (
	"fmt"
	"strings"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/state/upstream"
	"diskv/server/internal/cluster"
	"diskv/server/node"
)

// While the group follows a source, every member describes itself as a replica of that source.

// infoSource writes the fields of a Redis replica, and those that only diskv has.
func (s *Service) infoSource(w *strings.Builder, st *node.Status) {
	src, phase := &st.Source, st.SourcePhase()
	host, port := cluster.HostPort(src.Address)
	silence := int64(-1)
	if src.HeardAt != 0 {
		silence = max(time.Now().UnixMilli()-src.HeardAt, 0) / 1000
	}
	field(w, "role", "slave")
	field(w, "master_host", host)
	field(w, "master_port", port)
	if phase == upstream.Streaming {
		field(w, "master_link_status", "up")
		field(w, "master_last_io_seconds_ago", silence)
	} else {
		field(w, "master_link_status", "down")
		field(w, "master_last_io_seconds_ago", -1)
		field(w, "master_link_down_since_seconds", silence)
	}
	field(w, "master_sync_in_progress", boolInt(phase == upstream.Copying))
	if c := &src.Copy; phase == upstream.Copying {
		field(w, "master_sync_total_bytes", c.Size)
		field(w, "master_sync_read_bytes", c.Loaded)
		field(w, "master_sync_left_bytes", max(c.Size-c.Loaded, 0))
		field(w, "master_sync_perc", fmt.Sprintf("%.2f", 100*src.Share(st.StagedKeys)))
		field(w, "master_sync_last_io_seconds_ago", silence)
	}
	field(w, "slave_read_repl_offset", src.Offset)
	field(w, "slave_repl_offset", src.Offset)
	lacking(w, secondChannel)
	field(w, "slave_priority", 0)
	field(w, "slave_read_only", 1)
	field(w, "replica_announced", 0)
	field(w, "source_state", phase)
	if src.Problem != "" {
		field(w, "source_problem", src.Problem)
	}
	field(w, "source_replid", src.ID)
	lag, known := st.SourceLag()
	if !known {
		lag = -1
	}
	field(w, "source_lag_bytes", lag)
	field(w, "source_staged_keys", st.StagedKeys)
	field(w, "source_full_copies", src.FullCopies)
	field(w, "source_full_copies_begun", max(src.Copies.Begun, src.FullCopies))
	if src.Copies.Cause != "" {
		field(w, "source_copy_cause", src.Copies.Cause)
	}
	field(w, "source_partial_syncs", src.PartialSyncs)
}

// roleStates are the words of ROLE for the phases.
var roleStates = map[upstream.Phase]string{upstream.Connecting: "connect", upstream.Copying: "sync", upstream.Streaming: "connected", upstream.Stopped: "connect"}

// sourceRole returns the reply to ROLE. As in Redis, the offset is -1 without a link.
func (s *Service) sourceRole(st *node.Status) []byte {
	host, port := cluster.HostPort(st.Source.Address)
	offset := int64(-1)
	if st.SourcePhase() == upstream.Streaming {
		offset = st.Source.Offset
	}
	out := resp.AppendBulkString(resp.AppendArray(nil, 5), "slave")
	out = resp.AppendInt(resp.AppendBulkString(out, host), int64(port))
	return resp.AppendInt(resp.AppendBulkString(out, roleStates[st.SourcePhase()]), offset)
}

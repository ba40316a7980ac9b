package monitor

import (
	"fmt"

	"diskv/internal/health"
	"diskv/internal/state/upstream"
	"diskv/server/node"
)

// reportSource describes the server that the group follows after REPLICAOF.
type reportSource struct {
	Address string `json:"address"`
	State   string `json:"state"`             // connecting, copying, streaming or stopped
	Problem string `json:"problem,omitempty"` // without keys
	Offset  int64  `json:"offset"`
	Lag     *int64 `json:"lag_bytes"` // null: unknown

	// The progress of a full copy. The total is 0 if the source has not told it.
	CopiedBytes int64 `json:"copied_bytes"`
	TotalBytes  int64 `json:"total_bytes"`
	StagedKeys  int   `json:"staged_keys"`
	TotalKeys   int64 `json:"total_keys"`

	Copies    uint64 `json:"copies_begun"`
	CopyCause string `json:"copy_cause,omitempty"` // of the last one, unless it is the first; without keys
}

func sourceOf(s *node.Status) *reportSource {
	st := &s.Source
	if !st.Following() {
		return nil
	}
	r := &reportSource{
		Address: st.Address, State: s.SourcePhase().String(), Problem: health.WithoutKeys(st.Problem), Offset: st.Offset,
		CopiedBytes: st.Copy.Loaded, TotalBytes: st.Copy.Size, StagedKeys: s.StagedKeys, TotalKeys: st.Copies.Keys,
		Copies: max(st.Copies.Begun, st.FullCopies), CopyCause: health.WithoutKeys(st.Copies.Cause),
	}
	if lag, known := s.SourceLag(); known {
		r.Lag = &lag
	}
	return r
}

// trouble describes the problem of a link.
func (r *reportSource) trouble() string {
	if r.State == upstream.Stopped.String() {
		return "the import has stopped: " + r.Problem
	}
	return "the group has no link to its source, " + r.Problem
}

// addCopy describes the full copy of a group that follows a source.
func (c *cluster) addCopy(g *group) {
	s := g.Source
	if s == nil || !g.Serving || s.State != upstream.Copying.String() {
		return
	}
	t := task{Title: "The group copies the data of " + s.Address, Done: s.CopiedBytes, Total: s.TotalBytes, Unit: "bytes"}
	if s.TotalBytes == 0 && s.TotalKeys > 0 {
		t.Done = min(int64(s.StagedKeys), s.TotalKeys)
		t.Total = s.TotalKeys
		t.Unit = "keys"
	}
	if s.CopyCause != "" {
		t.Title += fmt.Sprintf(", attempt %d", s.Copies)
	}
	c.Tasks = append(c.Tasks, t)
}

// compareSource notes the changes of the link, and each full copy.
func (j *journal) compareSource(s *node.Status) {
	was, is := &j.last.Source, &s.Source
	if is.Address != was.Address && is.Following() {
		j.note("source", "The group follows %s.", is.Address)
	} else if is.Address != was.Address {
		j.note("source", "The group no longer follows %s.", was.Address)
	}
	r, unique := sourceOf(s), fmt.Sprint(" ", is.Address, " ", is.Copies.Begun)
	if r == nil {
		return
	}
	if is.Copies.Begun > was.Copies.Begun && r.CopyCause != "" {
		j.note("copy"+unique, "Full copy %d began, because %s.", r.Copies, r.CopyCause).Fault = true
	} else if is.Copies.Begun > was.Copies.Begun {
		j.note("copy"+unique, "A full copy began.")
	}
	if is.FullCopies > was.FullCopies {
		j.note(fmt.Sprint("copied ", is.FullCopies, unique), "The full copy is complete.")
	}
	switch {
	case is.Problem != "" && (was.Problem == "" || is.Phase == upstream.Stopped && was.Phase != is.Phase):
		j.note("link", "%s", sentence(r.trouble())).Fault = true
	case is.Problem == "" && was.Problem != "":
		j.note("link", "The link to the source works again.")
	}
}

// source exports the state of REPLICAOF.
func (e exporter) source(s *node.Status) {
	st := &s.Source
	e.gauge("source_following", "1 after REPLICAOF has named a source.", flag(st.Following()))
	if !st.Following() {
		return
	}
	e.gauge("source_link_up", "1 while the stream of the source arrives.", flag(s.SourcePhase() == upstream.Streaming))
	e.gauge("source_stopped", "1 if the import has stopped, and needs an operator.", flag(st.Phase == upstream.Stopped))
	e.gauge("source_offset_bytes", "Offset in the source's stream that this member has applied.", float64(st.Offset))
	if lag, known := s.SourceLag(); known {
		e.gauge("source_lag_bytes", "Bytes of the source's stream that this member has yet to apply.", float64(lag))
	}
	e.gauge("source_copied_bytes", "Staged bytes of a full copy that is under way.", float64(st.Copy.Loaded))
	e.counter("source_full_copies_total", "Full copies that have replaced the data.", st.FullCopies)
	e.counter("source_full_copies_begun_total", "Full copies that have begun, also the abandoned ones.", max(st.Copies.Begun, st.FullCopies))
	e.counter("source_partial_syncs_total", "Connections that have continued the stream without a copy.", st.PartialSyncs)
}

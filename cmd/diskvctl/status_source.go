package main

import (
	"fmt"
	"net"
	"strconv"
	"strings"

	"diskv/internal/bytesize"
	"diskv/internal/state/switchover"
	"diskv/internal/state/upstream"
)

// sourceStatus describes the server that a group follows.
type sourceStatus struct {
	Address string  `json:"address"`
	State   string  `json:"state"` // connecting, copying, streaming or stopped
	Problem string  `json:"problem,omitempty"`
	Copied  float64 `json:"copied_percent"` // while copying
	Lag     int64   `json:"lag_bytes"`      // -1: unknown
	// Copies counts the full copies that have begun. CopyCause is that of the last one, unless it is the first.
	Copies    uint64 `json:"copies_begun"`
	CopyCause string `json:"copy_cause,omitempty"`
}

// migrationStatus describes a move by diskvctl migrate.
type migrationStatus struct {
	Phase  string `json:"phase"`
	Source string `json:"source"`
}

// replicaStatus describes a server that follows a group.
type replicaStatus struct {
	Address string `json:"address"`
	Member  int    `json:"member"` // from which it reads
	Copying bool   `json:"copying"`
	Lag     int64  `json:"lag_bytes"`
	Refusal string `json:"refusal,omitempty"` // why it gets no copy
}

// examineReplication adds the source, the move and the replicas of a group.
func (g *groupStatus) examineReplication() {
	var newest *member
	for i := range g.probed {
		m := &g.probed[i]
		if m.err == nil && (newest == nil || m.number("slot_applied") > newest.number("slot_applied")) {
			newest = m
		}
		g.Replicas = append(g.Replicas, replicasOf(m)...)
	}
	if newest == nil {
		return
	}
	info := newest.info
	if phase := info["migration_phase"]; phase != "" && phase != switchover.None.String() {
		g.Migration = &migrationStatus{phase, info["migration_source"]}
	}
	if info["source_state"] == "" {
		return
	}
	g.Source = &sourceStatus{
		Address: net.JoinHostPort(info["master_host"], info["master_port"]), State: info["source_state"], Problem: info["source_problem"],
		Copies: max(newest.number("source_full_copies_begun"), newest.number("source_full_copies")), CopyCause: info["source_copy_cause"],
	}
	g.Source.Copied, _ = strconv.ParseFloat(info["master_sync_perc"], 64) // absent unless it copies
	g.Source.Lag, _ = strconv.ParseInt(info["source_lag_bytes"], 10, 64)
}

// replicasOf returns the servers that read from a member. Other readers of the feed name no port.
func replicasOf(m *member) (all []replicaStatus) {
	for i := 0; m.info[fmt.Sprint("feed_replica", i)] != ""; i++ {
		fields := map[string]string{}
		for pair := range strings.SplitSeq(m.info[fmt.Sprint("feed_replica", i)], ",") {
			name, value, _ := strings.Cut(pair, "=")
			fields[name] = value
		}
		if lag, _ := strconv.ParseInt(fields["behind"], 10, 64); fields["port"] != "0" {
			all = append(all, replicaStatus{net.JoinHostPort(fields["ip"], fields["port"]), m.place.ID, fields["state"] != "online", lag, ""})
		}
	}
	if address := m.info["feed_refused_replica"]; address != "" {
		all = append(all, replicaStatus{Address: address, Member: m.place.ID, Refusal: m.info["feed_refusal"]})
	}
	return all
}

// replicationLines returns the lines below the members of a group.
func (g *groupStatus) replicationLines() (lines []string) {
	if m := g.Migration; m != nil {
		lines = append(lines, fmt.Sprintf("move from %s: %s", m.Source, m.Phase))
	}
	if s := g.Source; s != nil {
		lines = append(lines, fmt.Sprintf("follows %s, and refuses writes: %s", s.Address, s.summary()))
		if s.CopyCause != "" {
			lines = append(lines, fmt.Sprintf("full copy %d began because %s", s.Copies, s.CopyCause))
		}
	}
	for _, r := range g.Replicas {
		state := bytesize.Format(r.Lag) + " behind"
		switch {
		case r.Refusal != "":
			state = "refused"
		case r.Copying:
			state = "copying"
		}
		lines = append(lines, fmt.Sprintf("replica %s at member %d: %s", r.Address, r.Member, state))
	}
	return lines
}

func (s *sourceStatus) summary() string {
	switch {
	case s.Problem != "":
		return s.State + "; " + s.Problem
	case s.State == upstream.Copying.String():
		return fmt.Sprintf("copying, %.0f %%", s.Copied)
	case s.State == upstream.Streaming.String() && s.Lag >= 0:
		return "streaming, " + bytesize.Format(s.Lag) + " behind"
	}
	return s.State
}

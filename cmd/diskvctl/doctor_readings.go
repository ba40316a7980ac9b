package main

import (
	"fmt"
	"math"
	"net"
	"time"

	"diskv/cmd/internal/cli"
	"diskv/internal/bytesize"
	"diskv/internal/health"
)

// A reading describes a member for a check of doctor that has no finding. The member with the highest strain is shown.
type reading func(*member) (text string, strain float64)

// worstOf returns the reading of the most strained member.
func worstOf(members []member, read reading) (worst string) {
	var highest float64
	for i := range members {
		text, strain := read(&members[i])
		if i == 0 || strain > highest {
			worst = text + " (" + members[i].address + ")"
			highest = strain
		}
	}
	return worst
}

func share(part, whole uint64) float64 { return float64(part) / float64(max(whole, 1)) }

func readMembers(s *clusterStatus) string {
	all, ready := 0, 0
	for _, g := range s.Groups {
		for _, m := range g.Members {
			if m.counts() {
				all++
			}
			if m.counts() && m.Ready {
				ready++
			}
		}
	}
	return fmt.Sprintf("%d of %d ready", ready, all)
}

func readSyncs(m *member) (string, float64) {
	n, p50, p99 := m.number("wal_recent_syncs"), m.micros("wal_recent_sync_p50_usec"), m.micros("wal_recent_sync_p99_usec")
	if n == 0 {
		return "no fsyncs since the start; diskvctl bench causes some", 0
	}
	return fmt.Sprintf("p50 %s, p99 %s in the last %s", latency(p50.Seconds()), latency(p99.Seconds()), cli.Count(int(n), "fsync")), p99.Seconds()
}

func readSpace(m *member) (string, float64) {
	free, needed := m.number("disk_free_bytes"), health.ReadInfo(m.info).NeededSpace()
	return fmt.Sprintf("%s free, %s needed", bytesize.Format(int64(free)), bytesize.AtLeast(needed)), share(uint64(needed), free)
}

func readMemory(m *member) (string, float64) {
	used, limit := m.number("used_memory"), m.number("maxmemory")
	if limit == 0 {
		return "no limit is known yet", 0
	}
	return fmt.Sprintf("%s of %s used", bytesize.Format(int64(used)), bytesize.Format(int64(limit))), share(used, limit)
}

func readLimits(m *member) (string, float64) {
	clients, limit := m.number("connected_clients"), m.number("maxclients")
	return fmt.Sprintf("%d of %d connections used", clients, limit), share(clients, limit)
}

func readCertificate(m *member) (string, float64) {
	if m.info["certificate_expires"] == "" {
		return "none is reported; --tls-cert-file turns TLS on", math.Inf(-1)
	}
	end := time.Unix(int64(m.number("certificate_expires")), 0)
	return m.info["certificate_flag"] + " expires at " + end.UTC().Format(time.RFC3339), -float64(end.Unix())
}

func readArchive(m *member) (string, float64) {
	if !m.archives() {
		return "off; --archive makes a continuous backup", math.Inf(1)
	}
	return fmt.Sprintf("lags by %v", m.archiveLag().Round(time.Second)), m.archiveLag().Seconds()
}

func readSource(m *member) (string, float64) {
	state := m.info["source_state"]
	if state == "" {
		return "none; REPLICAOF names one", 0
	}
	return net.JoinHostPort(m.info["master_host"], m.info["master_port"]) + ", " + state, 1
}

func readTimeLimit(m *member) (string, float64) {
	limit, took := share(m.number("command_time_limit_ms"), 1000), share(m.number("command_time_limit_real_ms"), 1000)
	decimals := 1
	if took < 1 {
		decimals = 3
	}
	return fmt.Sprintf("command-time-limit of %v s means about %.*f s on the slowest member", limit, decimals, took), took
}

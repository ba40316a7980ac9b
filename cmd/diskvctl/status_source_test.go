package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStatusShowsTheSourceTheMoveAndTheReplicas(t *testing.T) {
	const (
		source  = "master_host:redis master_port:6379 source_lag_bytes:0 "
		move    = "migration_source:redis:6379 migration_phase:"
		replica = " feed_replica0:ip=tool,port=0,state=online feed_replica1:ip=redis,port=6379,state=online,offset=9,lag=0,behind=2048"
	)
	for _, c := range []struct {
		info        string
		healthy     bool
		lines, next string
	}{
		{source + "source_state:streaming", true, "follows redis:6379, and refuses writes: streaming, 0 B behind", "nothing to do"},
		{source + "source_state:connecting source_problem:refused", false, "connecting; refused", "name its new address with REPLICAOF"},
		{source + "source_state:stopped source_problem:full " + move + "following", false, "stopped; full", "repeat diskvctl migrate start"},
		{source + "source_state:copying master_sync_perc:41.50", true, "copying, 42 %", "wait: group 1 is copying"},
		{source + "source_state:streaming source_full_copies_begun:3 source_copy_cause:reset", true, "full copy 3 began because reset", "nothing to do"},
		{source + "source_state:streaming " + move + "following", true, "move from redis:6379: following", "diskvctl migrate switch"},
		{source + "source_state:streaming " + move + "switching", false, ": switching", "repeat it"},
		{move + "returning", false, ": returning", "repeat it"},
		{move + "switched", true, ": switched", "no way back"},
		{"feed_refused_replica:redis:6379 feed_refusal:library", false, "replica redis:6379 at member 0: refused", "no longer follows group 1: library"},
		{move + "switched" + replica, true, ": switched\nreplica redis:6379 at member 0: 2.0 KiB behind", "nothing to do"},
	} {
		s := groupWith(c.info)
		s.assess()
		require.Contains(t, strings.Join(s.Groups[0].replicationLines(), "\n"), c.lines)
		require.Contains(t, s.Next, c.next)
		require.Equal(t, c.healthy, s.Healthy, c.info)
	}
}

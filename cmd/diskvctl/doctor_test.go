package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/health"
	"diskv/internal/redis/resp"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// soundInfo has the fields of a member without a fault.
const soundInfo = "ready:1 consensus_role:leader state_differs:0 diskv_version:1.0 server_time_usec:100000000 boot:1 archive_enabled:0 " +
	"wal_recent_syncs:1000 wal_recent_sync_p50_usec:900 wal_recent_sync_p99_usec:5000 wal_syncs:0 wal_sync_usec:0 " +
	"disk_in_memory:0 disk_free_bytes:9000 disk_min_free_bytes:1000 rdb_last_bgsave_status:ok " +
	"used_memory_dataset:100 used_memory:100 maxmemory:1000 maxmemory_policy:noeviction " +
	"connected_clients:1 maxclients:100 maxclients_by_memory:100 maxclients_lacking_files:0 total_error_replies:0 used_cpu_sys:0 used_cpu_user:0 " +
	"memory_full:0 wal_syncs_slow:0 recent_command_over_limit:0"

// groupWith returns a group with one member for each list of changed fields.
func groupWith(changes ...string) *clusterStatus {
	var members []member
	for i, c := range changes {
		members = append(members, member{
			address: fmt.Sprint("db", i), info: resp.InfoFields([]byte(strings.ReplaceAll(soundInfo+" "+c, " ", "\r\n"))),
			asked: time.Unix(99, 0), answered: time.Unix(101, 0), place: health.Place{ID: i},
		})
	}
	return &clusterStatus{Groups: []groupStatus{statusOf(1, "plain", members)}}
}

func warnings(s *clusterStatus) string {
	var lines []string
	for _, f := range examine(s) {
		if f.warns() {
			lines = append(lines, f.Check+": "+f.Text)
		}
	}
	return strings.Join(lines, "\n")
}

// The fault is at the leader, whose facts count for the group.
func TestDoctorAndStatusFindEachFault(t *testing.T) {
	const leader = "member 0 of group 1 at db0 "
	for _, c := range []struct {
		info    string
		healthy bool
		warning string
	}{
		{"", true, ""},
		{"ready:0", false, "members: " + leader + "runs, but is not ready"},
		{"state_differs:1", false, "members: " + leader + "reports that the states of the members differ"},
		{"wal_recent_sync_p99_usec:200000", true, "disk sync: " + leader + "has a slow disk: fsync p50 900µs, p99 200ms"},
		{"disk_in_memory:1", true, "disk sync: " + leader + "has its data directory in memory, and a reboot erases it"},
		{"disk_free_bytes:1100", true, "free space: " + leader + "has 1.1 KiB of free disk space, and needs 1.2 KiB"},
		{"rdb_last_bgsave_status:err", false, "free space: " + leader + "cannot write a snapshot, so its log grows"},
		{"used_memory:950", true, "memory: the data of group 1 uses 950 B of its memory limit of 1000 B"},
		{"used_memory:950 maxmemory_policy:allkeys-lru", true, ""},
		{"memory_full:1", false, "memory: the data of group 1 has reached its memory limit of 1000 B"},
		{"connected_clients:95", true, "limits: " + leader + "uses 95 of 100 connections"},
		{"connected_clients:48 maxclients_by_memory:50", true, "limits: " + leader + "uses 48 of the 50 connections that fit beside its data"},
		{"maxclients_lacking_files:7", true, "limits: " + leader + "has a limit of open files that allows 7 clients fewer than --max-clients"},
		{"server_time_usec:102000000", true, ""}, // slow replies explain it
		{"server_time_usec:105000000", true, "clock: db0 is 3s ahead of db1"},
		{"archive_enabled:1 archive_lag_ms:5000", true, ""},
		{"archive_enabled:1 archive_lag_ms:90000", false, "archive: " + leader + "has not archived the writes of the last 1m30s"},
		{"archive_enabled:1 archive_error:denied", false, "archive: " + leader + "reports that the archive fails, or cannot restore its newest moment: denied"},
		{"source_state:streaming master_host:old master_port:1", true, ""},
		{"source_state:connecting master_host:old master_port:1 source_problem:refused", false, "source: group 1 has no link to its source: refused"},
		{"source_state:stopped master_host:old master_port:1 source_problem:JSON.SET", false, "source: group 1 has stopped following old:1: JSON.SET"},
		{"certificate_expires:3600 certificate_expires_soon:0", true, ""},
		{"certificate_expires:3600 certificate_expires_soon:1 certificate_flag:--tls-ca-file", true,
			"certificate: " + leader + "has a certificate in --tls-ca-file that expires on 1970-01-01 at 01:00 UTC"},
		{"place2:address=db2,state=voter,disk_lost_at=60", true, "lost disks: member 2 of group 1 at db2 lost its disk on 1970-01-01 at 00:01 UTC, and has recovered"},
		{"diskv_version:1.1", true, "versions: db0 runs 1.1, but db1 runs 1.0"},
	} {
		others := "consensus_role:follower"
		if strings.HasPrefix(c.info, "archive_enabled:1") {
			others += " archive_enabled:1"
		}
		s := groupWith(c.info, others, others)
		require.Equal(t, c.warning, warnings(s), c.info)
		s.assess()
		require.Equal(t, c.healthy, s.Healthy, c.info)
	}
	require.Equal(t, "clock: this machine is 9s ahead of db0", warnings(groupWith("server_time_usec:90000000")))
	require.Contains(t, warnings(groupWith("connected_clients:95", "", "connected_clients:99")), "(1 of 2 findings)")
}

func TestDoctorPassesNoCheckWithoutAnAnswer(t *testing.T) {
	members := groupWith("", "", "").reachable()
	members[2].err, members[2].info = context.DeadlineExceeded, nil
	lines := examine(&clusterStatus{Groups: []groupStatus{statusOf(1, "plain", members)}})
	require.Contains(t, lines[0].Text, "db2 does not answer in time")
	for _, f := range lines[1:] {
		require.True(t, f.Unknown && !f.OK, f.Check)
	}
}

func TestDoctorTellsTheTimeLimitOfTheSlowestMember(t *testing.T) {
	const took = "command_time_limit_ms:10000 command_time_limit_real_ms:"
	require.Equal(t, "command-time-limit of 10 s means about 19.2 s on the slowest member (db1); unknown for db2",
		timeLimitOf(groupWith(took+"8000", took+"19200", "")).Text)
}

func TestDoctorOfARealMember(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1)
		info, err := openClient(t, g).Ask(t.Context(), g.Addrs[0], "INFO")
		require.NoError(t, err)
		for field := range groupWith("").reachable()[0].info {
			require.Contains(t, resp.InfoFields(info.Str), field)
		}
		do := at(t, g.Addrs...)
		got := retried(t, `"versions"`, do, "doctor", "--json")
		warns := slices.ContainsFunc(parse[[]finding](t, got), finding.warns) // depends on the machine
		require.Equal(t, warns, got.status == exitUnhealthy)
		retried(t, `^ok +members +1 of 1 ready\n(.*\n)+ok +time limit +command-time-limit of 10 s means about`, do, "doctor")
	})
}

func TestAnEarlierLossHidesNoNextStep(t *testing.T) {
	const lost = "place2:address=db2,state=voter,disk_lost_at=60"
	s := groupWith("source_state:copying master_host:old master_port:1 "+lost, "consensus_role:follower", "consensus_role:follower")
	s.assess()
	require.Contains(t, s.Next, "is copying")
	require.Equal(t, "disk_lost", s.Findings[1].Kind)
}

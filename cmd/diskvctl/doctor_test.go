package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/resp"
	"diskv/tests/bubble"
	"diskv/tests/inproc"
)

// soundInfo has the fields of a member without a fault.
const soundInfo = "ready:1 consensus_role:leader state_differs:0 diskv_version:1.0 server_time_usec:100000000 boot:1 archive_enabled:0 " +
	"wal_recent_syncs:1000 wal_recent_sync_p50_usec:900 wal_recent_sync_p99_usec:5000 wal_syncs:0 wal_sync_usec:0 " +
	"disk_in_memory:0 disk_free_bytes:9000 disk_min_free_bytes:1000 rdb_last_bgsave_status:ok " +
	"used_memory_dataset:100 used_memory:100 maxmemory:1000 maxmemory_policy:noeviction " +
	"connected_clients:1 maxclients:100 maxclients_lacking_files:0 total_error_replies:0 used_cpu_sys:0 used_cpu_user:0"

// groupWith returns a group with one member for each list of changed fields.
func groupWith(changes ...string) *clusterStatus {
	var members []member
	for i, c := range changes {
		members = append(members, member{
			address: fmt.Sprint("db", i), info: resp.InfoFields([]byte(strings.ReplaceAll(soundInfo+" "+c, " ", "\r\n"))),
			asked: time.Unix(99, 0), answered: time.Unix(101, 0), place: place{id: i, state: placeVoter},
		})
	}
	return &clusterStatus{Groups: []groupStatus{statusOf(1, "plain", members)}}
}

func warnings(s *clusterStatus) string {
	var lines []string
	for _, f := range examine(s) {
		if !f.OK {
			lines = append(lines, f.Check+": "+f.Text)
		}
	}
	return strings.Join(lines, "\n")
}

func TestDoctorFindsEachFault(t *testing.T) {
	for _, c := range [][2]string{
		{"", ""},
		{"ready:0", "members: 2 of 3 ready"},
		{"state_differs:1", "members: the states of members differ"},
		{"wal_recent_sync_p99_usec:200000", "disk sync: p50 0.90ms, p99 200ms in the last 1000 syncs (db1)"},
		{"disk_in_memory:1", "disk sync: the data directory is in memory, and a reboot erases it (db1)"},
		{"disk_free_bytes:1100", "free space: 1100 bytes free, 1200 bytes needed (db1)"},
		{"rdb_last_bgsave_status:err", "free space: the last snapshot failed, so the log grows (db1)"},
		{"used_memory:950", "memory: 950 bytes of 1000 bytes used (db1)"},
		{"used_memory:950 maxmemory_policy:allkeys-lru", ""},
		{"connected_clients:95", "limits: 95 of 100 connections used (db1)"},
		{"maxclients_lacking_files:7", "limits: the limit of open files allows 7 clients fewer than --max-clients (db1)"},
		{"server_time_usec:102000000", ""}, // slow replies explain it
		{"server_time_usec:105000000", "clock: db1 is 3s ahead of db0"},
		{"archive_enabled:1 archive_lag_ms:5000", ""},
		{"archive_enabled:1 archive_lag_ms:90000", "archive: lags by 1m30s (db1)"},
		{"archive_enabled:1 archive_error:denied", "archive: lags by 0s; denied (db1)"},
		{"source_state:streaming master_host:old master_port:1", ""},
		{"source_state:connecting master_host:old master_port:1 source_problem:refused", "source: old:1, connecting; refused (db1)"},
		{"source_state:stopped master_host:old master_port:1 source_problem:JSON.SET", "source: old:1, stopped; JSON.SET (db1)"},
		{"certificate_expires:3600 certificate_expires_soon:0", ""},
		{"certificate_expires:3600 certificate_expires_soon:1 certificate_flag:--tls-ca-file", "certificate: --tls-ca-file expires at 1970-01-01T01:00:00Z (db1)"},
		{"place2:address=db2,state=voter,disk_lost_at=60", "lost disks: member 2 of group 1 at db2 lost its disk at 1970-01-01T00:01:00Z"},
		{"diskv_version:1.1", "versions: db0 runs 1.0, but db1 runs 1.1"},
	} {
		others := ""
		if strings.HasPrefix(c[0], "archive_enabled:1") {
			others = "archive_enabled:1"
		}
		require.Equal(t, c[1], warnings(groupWith(others, c[0], others)), c[0])
	}
	require.Equal(t, "clock: this machine is 9s ahead of db0", warnings(groupWith("server_time_usec:90000000")))
	require.Contains(t, warnings(groupWith("used_memory:950", "", "used_memory:990")), "(db2, worst of 2)")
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
		warns := slices.ContainsFunc(parse[[]finding](t, got), func(f finding) bool { return !f.OK }) // depends on the machine
		require.Equal(t, warns, got.status == exitUnhealthy)
		retried(t, `^ok +members +1 of 1 ready\n`, do, "doctor")
	})
}

package compat

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/tests/support/process"
)

// absentFields has the reason for each field of Valkey's INFO that diskv lacks.
var absentFields = map[string]string{
	"valkey_version":       "diskv is no Valkey, and tools would expect its files and modules",
	"valkey_release_stage": "as valkey_version",
	"engine_0 abi_version": "Lua is built in, and is no module",

	"used_cpu_sys_main_thread":  "the event loop moves between threads; used_active_time_main_thread has its time",
	"used_cpu_user_main_thread": "as used_cpu_sys_main_thread",

	"eventloop_duration_cmd_sum":    "the state machine has no clock, so the time of a round cannot be divided",
	"expire_cycle_cpu_milliseconds": "as eventloop_duration_cmd_sum: each entry of the log removes keys",

	"current_save_keys_processed": "a snapshot counts records, and one key may have many",
	"current_save_keys_total":     "it means nothing without current_save_keys_processed",

	"mem_cluster_slot_import": "moving shards stay in the state, so used_memory has them",
	"mem_cluster_slot_export": "as mem_cluster_slot_import",

	"reply_buffer_shrinks": "a connection has no buffer of a fixed size that a timer adapts",
	"reply_buffer_expands": "as reply_buffer_shrinks",

	"unexpected_error_replies": "a command of a source that fails stops the link instead; see source_problem",
}

var (
	// ofOneCommand matches the fields that exist only after a command or an error. Those of GET stand for all.
	ofOneCommand = regexp.MustCompile(`^(cmdstat|latency_percentiles_usec|errorstat)_`)
	number       = regexp.MustCompile(`^-?[\d.]+$`)
)

func ask(t *testing.T, addr string, args ...string) resp.Value {
	t.Helper()
	c, err := process.Dial(addr)
	require.NoError(t, err)
	defer c.Close()
	reply, err := c.Do(args...)
	require.NoError(t, err)
	return reply
}

// infoFields returns the fields of INFO by their names. The part b of a field a has the name "a b".
func infoFields(t *testing.T, addr string) map[string]string {
	t.Helper()
	fields := make(map[string]string)
	for line := range strings.Lines(string(ask(t, addr, "INFO", "everything").Str)) {
		name, value, ok := strings.Cut(strings.TrimSpace(line), ":")
		if !ok || ofOneCommand.MatchString(name) && !strings.HasSuffix(name, "_get") {
			continue
		}
		fields[name] = value
		for part := range strings.SplitSeq(value, ",") {
			if key, value, ok := strings.Cut(part, "="); ok && name != "module" {
				fields[name+" "+key] = value
			}
		}
	}
	return fields
}

// namesOf returns the names in a flat list of names and values.
func namesOf(v resp.Value) (names []string) {
	for i := 0; i < len(v.Elems); i += 2 {
		names = append(names, string(v.Elems[i].Str))
	}
	return names
}

func TestInfoHasTheFieldsOfARealValkey(t *testing.T) {
	t.Parallel()
	primary := valkey9.start(t, "--appendonly", "yes")
	replica := valkey9.start(t, "--appendonly", "yes", "--replicaof", "127.0.0.1", primary.Port)
	leader, follower := startGroup(t, "--forward")
	ask(t, leader.Addr, "CONFIG", "SET", "standalone-replies", "no")
	for _, addr := range []string{primary.Addr, leader.Addr} {
		ask(t, addr, "SET", "k", "v")
	}
	lacked := make(map[string]bool)
	for _, roles := range [][2]string{{primary.Addr, leader.Addr}, {replica.Addr, follower.Addr}} {
		require.Eventually(t, func() bool {
			return infoFields(t, replica.Addr)["master_link_status"] == "up" && infoFields(t, leader.Addr)["connected_slaves"] == "2"
		}, patience, 10*time.Millisecond)
		ask(t, roles[0], "GET", "k")
		ask(t, roles[1], "GET", "k")
		valkey, diskv := infoFields(t, roles[0]), infoFields(t, roles[1])
		require.Equal(t, valkey["role"], diskv["role"])
		require.Greater(t, len(valkey), 200)
		for name, value := range valkey {
			if own, ok := diskv[name]; !ok {
				lacked[name] = true
			} else if number.MatchString(value) && !strings.HasSuffix(name, "_id") && !strings.Contains(name, "_version") && name != "redis_git_sha1" {
				assert.Regexp(t, number, own, name)
			}
		}
	}
	assert.ElementsMatch(t, slices.Collect(maps.Keys(absentFields)), slices.Collect(maps.Keys(lacked)), "give a field a true value, or a reason")
}

func TestSentinelHasTheFieldsOfARealOneInTheirOrder(t *testing.T) {
	t.Parallel()
	site := startWatchedSite(t, valkey9, patience)
	g := process.StartGroup(t, process.Options{Args: []string{steady, "--sentinel-name", moveMaster}})
	leader, err := g.Leader(patiently(t))
	require.NoError(t, err)
	for _, subcommand := range []string{"MASTER", "REPLICAS", "SENTINELS"} {
		names := func(addr string) []string {
			reply := ask(t, addr, "SENTINEL", subcommand, moveMaster)
			if subcommand != "MASTER" {
				reply = reply.Elems[0]
			}
			return slices.DeleteFunc(namesOf(reply), func(name string) bool { return name == "s-down-time" }) // on a busy machine
		}
		assert.Equal(t, names(site.sentinels[0].addr), names(leader.Addr), subcommand)
	}
}

package compat

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

func monitoringFile(t *testing.T, name string) (path, text string) {
	t.Helper()
	path, err := filepath.Abs(filepath.Join("../../packaging/monitoring", name))
	require.NoError(t, err)
	content, err := os.ReadFile(path)
	require.NoError(t, err)
	return path, string(content)
}

func promtool(t *testing.T, args ...string) {
	t.Helper()
	out, err := exec.CommandContext(patiently(t), "promtool", args...).CombinedOutput()
	require.NoError(t, err, "promtool of Debian's prometheus: %s", out)
}

// series holds the values of metrics in the notation of promtool, one for each minute.
type series map[string]string

var healthyLeader = series{
	"up": "1x70", "diskv_ready": "1x70", "diskv_leading": "1x70", "diskv_members": "3x70", "diskv_can_lose_members": "1x70",
	"diskv_state_differs": "0x70", "diskv_disk_low": "0x70", "diskv_disk_free_bytes": "9000-1x70", "diskv_epoch": "1x70",
	"diskv_memory_used_bytes": "50x70", "diskv_memory_limit_bytes": "100x70", "diskv_evicted_keys_total": "0x70",
	"diskv_log_slow_syncs_total": "0+1x70", "diskv_log_sync_seconds_count": "0+1000x70",
	`diskv_commit_seconds_bucket le="0.1"`: "0+9x70", `diskv_commit_seconds_bucket le="1"`: "0+9x70", `diskv_commit_seconds_bucket le="+Inf"`: "0+9x70",
	"diskv_leader_changes_total": "9x70", "diskv_shards_awaited": "0x70",
	"diskv_archive_lag_seconds": "5x70", "diskv_archive_failures_total": "0x65 1x5", "diskv_archive_gaps_total": "1x70",
}

func TestEachAlertFiresForItsFaultOnly(t *testing.T) {
	t.Parallel()
	config, _ := monitoringFile(t, "prometheus.yml")
	promtool(t, "check", "config", config)
	type object = map[string]any
	var tests []object
	var tested []string
	found := func(kind string) series { return series{`diskv_finding kind="` + kind + `"`: "1x70"} }
	vanished := series{}
	for name := range healthyLeader {
		vanished[name] = "1 stale"
	}
	for _, c := range []struct {
		alerts  string
		changes series
	}{
		{"", nil},
		{"NoLeader", series{"diskv_leading": "0x70"}},
		{"NoLeader MemberDown", series{"up": "0x70", "diskv_leading": "1 stale", "diskv_ready": "1 stale"}},
		{"TargetsVanished", vanished},
		{"", series{"diskv_certificate_expiry_timestamp_seconds": "9000x70", "diskv_certificate_expires_soon": "0x70"}},
		{"CertificateExpiresSoon", series{"diskv_certificate_expiry_timestamp_seconds": "9000x70", "diskv_certificate_expires_soon": "1x70"}},
		{"MemberDown", series{"diskv_ready": "0x70"}},
		{"GroupAtRisk", series{"diskv_can_lose_members": "0x70"}},
		{"", series{"diskv_can_lose_members": "0x70", "diskv_members": "1x70"}},
		{"DiskHangs", found("disk_hangs")},
		{"CopyFails", found("copy_fails")},
		{"MemberBehind", found("member_behind")},
		{"StateDiffers", series{"diskv_state_differs": "1x70"}},
		{"", series{"diskv_files_damaged": "0x70", "diskv_file_repairs_total": "1x70", "diskv_scrub_last_timestamp_seconds": "0x70"}},
		{"FilesDamaged", series{"diskv_files_damaged": "1x70"}},
		{"FilesRepaired", series{"diskv_file_repairs_total": "0x40 1x30"}},
		{"", series{"diskv_mass_deletion_keys": "0x70"}},
		{"MassDeletion", series{"diskv_mass_deletion_keys": "0x69 5000", `diskv_finding kind="mass_deletion"`: "1x70"}},
		{"ValuesLost", found("values_lost")},
		{"SpillFails", found("spill_fails")},
		{"ScrubOverdue", found("scrub_overdue")},
		{"DiskFull", series{"diskv_disk_low": "1x70"}},
		{"DiskFillsUp", series{"diskv_disk_free_bytes": "9000-10x70"}},
		{"MemoryNearlyFull", found("memory_nearly_full")},
		{"MemoryNearlyFull", found("memory_full")},
		{"MemoryNearlyFull", series{"diskv_memory_used_bytes": "95x70"}},
		{"IndexesPaused", found("indexes_paused")},
		{"", series{"diskv_search_index_failures": "0x70"}},
		{"DocumentsLeftOut", series{"diskv_search_index_failures": "7x70"}},
		{"WayBackClosed", found("way_back_closed")},
		{"Finding", found("snapshot_fails")},
		{"ArchiveFails", found("archive_fails")},
		{"", series{"diskv_memory_used_bytes": "95x70", "diskv_evicted_keys_total": "0+1x70"}},
		{"CommandsOverLimit", found("commands_over_limit")},
		{"CommandsOverLimit", series{"diskv_commands_over_limit_total": "0+1x70"}},
		{"SlowDisk", found("disk_slow")},
		{"SlowDisk", series{"diskv_log_slow_syncs_total": "0+20x70"}},
		{"SlowWrites", series{`diskv_commit_seconds_bucket le="0.1"`: "0+8x70"}},
		{"FrequentElections", series{"diskv_leader_changes_total": "0+1x70"}},
		{"", series{"diskv_leader_changes_total": "0x30 8x40", "diskv_member_changes_total": "0x30 16x40"}},
		{"DiskWasLost", series{`diskv_member_disk_lost_timestamp_seconds member="2"`: "_x30 1800x10 stale"}}, // its witness has restarted since
		{"DiskWasLost", series{ // the pod has a new address
			`diskv_epoch instance="old"`: "0x29 stale", `diskv_epoch instance="new"`: "_x30 1x40",
			`diskv_member_disk_lost_timestamp_seconds member="2"`: "_x30 1800x40",
		}},
		{"", series{`diskv_member_disk_lost_timestamp_seconds member="2"`: "-85000x20 stale"}},
		{"", series{"diskv_epoch": "0x30 1x40", "diskv_ready": "1x40 0x30", "diskv_joining": "0x40 1x30", "diskv_members_joining": "0x40 1x30"}},
		{"JoinStuck", series{"diskv_members_joining": "1x70"}},
		{"ArchiveLags", found("archive_lags")},
		{"ArchiveLags", series{"diskv_archive_lag_seconds": "0+60x70"}},
		{"ArchiveFails", series{"diskv_archive_failures_total": "0+1x70"}},
		{"ArchiveGap", series{"diskv_archive_gaps_total": "0x30 1x40"}},
		{"", series{"diskv_source_stopped": "0x70", "diskv_source_link_up": "1x65 0x5"}},
		{"SourceStopped", series{"diskv_source_stopped": "1x70", "diskv_source_link_up": "0x70"}},
		{"SourceLinkDown", series{"diskv_source_stopped": "0x70", "diskv_source_link_up": "0x70", "diskv_source_copied_bytes": "0x70"}},
		{"", series{"diskv_source_link_up": "0x70", "diskv_source_copied_bytes": "0+9x70"}},
		{"SourceLinkDown", series{"diskv_source_link_up": "0x70", "diskv_source_copied_bytes": strings.Repeat("0+9x9 ", 7) + "0"}},
		{"QueueGrows", series{`diskv_longest_queue_length type="list"`: "0+9000x70"}},
		{"", series{`diskv_longest_queue_length type="list"`: "0+9000x55 495000-1x15", `diskv_longest_queue_length type="zset"`: "0+9000x70"}},
		{"ListedQueueGrows", series{`diskv_key_backlog key="celery"`: "0+50x70"}},
		{"", series{`diskv_key_backlog key="celery"`: "9000-1x70"}},
		{"", series{`up job="diskv-proxy"`: "1x70", "diskv_proxy_ready": "1x70", "diskv_proxy_exactly_once": "1x70"}},
		{"ProxyDown", series{`up job="diskv-proxy"`: "0x70"}},
		{"ProxyDown", series{"diskv_proxy_ready": "0x70", "diskv_proxy_exactly_once": "0x70"}},
		{"ProxyFailsCommands", series{"diskv_proxy_unknown_results_total": "0+1x70", "diskv_proxy_refused_commands_total": "0x70"}},
		{"ProxyFailsCommands", series{"diskv_proxy_unknown_results_total": "0x70", "diskv_proxy_refused_commands_total": "0+1x70"}},
		{"ProxyClosesClients", series{"diskv_proxy_evicted_connections_total": "0+1x70"}},
		{"ProxyMissedMessages", series{"diskv_proxy_subscriber_gaps_total": "0+1x70"}},
		{"MigrationStuck", series{"diskv_shards_awaited": "500x70"}},
		{"", series{"diskv_shards_awaited": "500-1x70"}},
	} {
		var input, firing []object
		for group, changes := range []series{nil, c.changes} { // a healthy group must hide nothing
			all := maps.Clone(healthyLeader)
			maps.Copy(all, changes)
			for name, values := range all {
				name, label, _ := strings.Cut(name, " ")
				if !strings.HasPrefix(label, "instance=") {
					label = fmt.Sprintf(`instance="db%d",%s`, group, label)
				}
				if !strings.Contains(label, "job=") {
					label = `job="diskv",` + label
				}
				input = append(input, object{"values": values, "series": fmt.Sprintf(`%s{group="%d",%s}`, name, group, label)})
			}
		}
		for alert := range strings.FieldsSeq(c.alerts) {
			firing = append(firing, object{"labels": `{group="1",alertname="Diskv` + alert + `"}`, "value": 1})
			tested = append(tested, alert)
		}
		tests = append(tests, object{"interval": "1m", "input_series": input, "promql_expr_test": []object{
			{"expr": `count by (group, alertname) (ALERTS{alertstate="firing"})`, "eval_time": "70m", "exp_samples": firing},
		}})
	}
	tests = append(tests, object{"interval": "1m", "promql_expr_test": []object{{ // no target was ever found
		"expr": `count by (alertname) (ALERTS{alertstate="firing"})`, "eval_time": "10m",
		"exp_samples": []object{{"labels": `{alertname="DiskvTargetsVanished"}`, "value": 1}},
	}}})
	var deletion []object
	for name, value := range map[string]string{"keys": "1000000", "timestamp_seconds": "60", "undo_deadline_seconds": "3900"} {
		deletion = append(deletion, object{"series": "diskv_mass_deletion_" + name + `{job="diskv",group="1"}`, "values": value + "x10"})
	}
	tests = append(tests, object{"interval": "1m", "input_series": deletion, "alert_rule_test": []object{{
		"alertname": "DiskvMassDeletion", "eval_time": "5m", "exp_alerts": []object{{
			"exp_labels": object{"job": "diskv", "group": "1", "severity": "critical"},
			"exp_annotations": object{
				"summary": "Clients have deleted 1000000 keys of group 1 of diskv at 1970-01-01 00:01:00 +0000 UTC.",
				"description": "Run diskvctl status, which names the client and the diskvctl undo that reverts it. " +
					"Without an archive, that works until 1970-01-01 01:05:00 +0000 UTC.",
			},
		}},
	}}})
	rules, text := monitoringFile(t, "alerts.yml")
	for _, alert := range regexp.MustCompile(`alert: Diskv(\w+)`).FindAllStringSubmatch(text, -1) {
		require.Contains(t, tested, alert[1])
	}
	content, err := json.Marshal(object{"rule_files": []string{rules}, "evaluation_interval": "5m", "tests": tests})
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "tests.yml")
	require.NoError(t, os.WriteFile(file, content, 0o600))
	promtool(t, "test", "rules", file)
}

// startPrometheus scrapes a group and a proxy with the example configuration, and returns its address.
func startPrometheus(t *testing.T, g *process.Group, proxy *process.Sidecar) (addr string) {
	t.Helper()
	rules, _ := monitoringFile(t, "alerts.yml")
	_, config := monitoringFile(t, "prometheus.yml")
	var targets []string
	for _, m := range g.Members {
		targets = append(targets, m.HTTP)
	}
	config = regexp.MustCompile(`targets: \["db1.*`).ReplaceAllString(config, `targets: ["`+strings.Join(targets, `", "`)+`"]`)
	config = strings.NewReplacer("15s", "1s", "alerts.yml", rules, "app1:9379", proxy.HTTP).Replace(config)
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "config.yml"), []byte(config), 0o600))
	log, err := os.Create(filepath.Join(dir, "log"))
	require.NoError(t, err)
	defer log.Close()
	cmd := exec.CommandContext(t.Context(), "prometheus", "--config.file=config.yml", "--storage.tsdb.path=data", "--web.listen-address=127.0.0.1:0")
	cmd.Dir, cmd.Stderr = dir, log
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		text, _ := os.ReadFile(log.Name())
		found := regexp.MustCompile(`"Listening on".* address=(\S+)\s`).FindSubmatch(text)
		require.NotNil(t, found, "%s", text)
		addr = string(found[1])
	}, patience, 50*time.Millisecond)
	return addr
}

func TestEveryPanelOfTheDashboardHasData(t *testing.T) {
	t.Parallel()
	g := process.StartGroup(t, process.Options{Size: 3, Args: []string{steady, "--archive=" + t.TempDir()}})
	proxy, err := g.StartSidecar(patiently(t))
	require.NoError(t, err)
	t.Cleanup(proxy.Kill)
	_, err = g.Members[0].Do("CONFIG", "SET", "metrics-keys", "jobs")
	require.NoError(t, err)
	addr := startPrometheus(t, g, proxy)
	load(t, g.Public)
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr, LegendFormat string }
		}
	}
	_, text := monitoringFile(t, "dashboard.json")
	text = strings.NewReplacer("$job", "diskv", "$group", ".*", "$proxies", ".*", "$__rate_interval", "1m").Replace(text)
	require.NoError(t, json.Unmarshal([]byte(text), &dashboard))
	require.NotEmpty(t, dashboard.Panels)
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			require.EventuallyWithT(t, func(t *assert.CollectT) {
				reply, err := http.PostForm("http://"+addr+"/api/v1/query", url.Values{"query": {target.Expr}})
				require.NoError(t, err)
				defer reply.Body.Close()
				var answer struct {
					Error string
					Data  struct {
						Result []struct{ Metric map[string]string }
					}
				}
				require.NoError(t, json.NewDecoder(reply.Body).Decode(&answer))
				require.NotEmpty(t, answer.Data.Result, answer.Error)
				for _, label := range regexp.MustCompile(`{{(\w+)}}`).FindAllStringSubmatch(target.LegendFormat, -1) {
					require.Contains(t, answer.Data.Result[0].Metric, label[1])
				}
			}, patience, 100*time.Millisecond, panel.Title)
		}
	}
}

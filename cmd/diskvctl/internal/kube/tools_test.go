package kube

import (
	"encoding/json"
	"fmt"
	"path"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
)

// site is a cluster whose controllers run the pods of members and jobs.
type site struct {
	*cluster
	tools *Tools
	ran   []string // for each job: the number of running members, its node, its claim and its command
	// outcome returns the output and the exit status of a command. With a negative status it keeps running.
	outcome func(command string) (string, int)
}

func newSite(t *testing.T) *site {
	t.Helper()
	s := &site{cluster: newCluster(t).install()}
	s.tools = &Tools{Release: s.Release, Wait: time.Minute}
	s.store("configmaps/diskv-tools", object{"data": object{"pod": `{"metadata": {"labels": {}}, "spec": {"containers": [{"name": "tool"}]}}`}})
	s.put("secrets/key", "{'data': {'backup.key': 'a2V5'}}")
	s.put(theSet, "{'metadata': {'managedFields': [{'manager': 'helm'}, {'manager': 'diskvctl'}]}}")
	s.API.patience, s.API.warn = workstationPatience, s.Printf
	s.control = func() {
		s.runMembers()
		s.runJobs()
	}
	return s
}

func (s *site) runMembers() {
	replicas, _ := strconv.Atoi(field(s.objects[theSet], "spec.replicas"))
	for i := range 3 {
		if key := "pods/" + s.podName(i); i >= replicas {
			delete(s.objects, key)
		} else if s.objects[key] == nil {
			s.startPod(i)
		}
	}
}

func (s *site) runJobs() {
	for _, key := range s.keys("pods/job-") {
		if s.objects["jobs/"+strings.TrimPrefix(key, "pods/job-")] == nil {
			delete(s.objects, key)
		}
	}
	for _, key := range s.created {
		name := path.Base(key)
		if s.objects[key] == nil || s.objects["pods/job-"+name] != nil {
			continue
		}
		spec := lookUp(s.objects[key], "spec", "template", "spec").(object)
		command := strings.Trim(field(spec["containers"].([]any)[0].(object), "command"), "[]")
		claim := "-"
		if _, rest, mounts := strings.Cut(field(spec, "volumes"), "claimName:"); mounts {
			claim, _, _ = strings.Cut(rest, "]")
		}
		s.ran = append(s.ran, fmt.Sprint(len(s.keys("pods/diskv-")), " ", field(spec, "nodeName"), " ", claim, " ", command))
		output, status := s.outcome(command)
		state := fmt.Sprintf("{'terminated': {'exitCode': %d}}", status)
		if status < 0 {
			state = "{'running': {}}"
		}
		s.logs["job-"+name] = output
		s.put("pods/job-"+name, `{'metadata': {'labels': {'job-name': '%s'}}, 'status': {'podIP': '10.0.0.9',
			'conditions': [{'type': 'Ready', 'status': 'True'}], 'containerStatuses': [{'name': 'tool', 'state': %s}]}}`, name, state)
	}
}

func (s *site) replicas() string { return field(s.objects[theSet], "spec.replicas") }

func TestToolPassesOnItsOutputAndStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.outcome = func(string) (string, int) { return "first\n", -1 }
		s.tools.KeySecret = "other"
		var out strings.Builder
		run := func() error { return s.tools.Run(t.Context(), []string{"diskvctl", "undo", "--key=$(HOME)"}, &out) }
		require.ErrorContains(t, run(), "--key-secret: secrets/other: Not Found")
		s.put("secrets/other", "{}")
		require.ErrorContains(t, run(), "has no key backup.key")

		s.tools.KeySecret = "key"
		time.AfterFunc(2*s.tools.Wait, func() { // each stream of the log ends early
			s.mu.Lock()
			defer s.mu.Unlock()
			pod := s.keys("pods/job-")[0]
			s.logs[path.Base(pod)] += "second\n"
			s.put(pod, "{'status': {'containerStatuses': [{'name': 'tool', 'state': {'terminated': {'exitCode': 7}}}]}}")
		})
		require.Equal(t, cli.ExitError{Status: 7}, run())
		require.Equal(t, "first\nsecond\n", out.String())
		require.Equal(t, []string{"3 <nil> - diskvctl kubernetes job run -- diskvctl undo --key=$$(HOME) --private-key=/etc/diskv/key/backup.key"}, s.ran)
		require.Empty(t, s.keys("jobs/"))

		s.control = func() {}
		require.ErrorContains(t, run(), "has no pod")
	})
}

func TestRestoreChecksBeforeItStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		failing, cluster := "--check", func(string) string { return "c1" }
		s.outcome = func(command string) (string, int) {
			if strings.Contains(command, "--index=1") && strings.HasSuffix(command, failing) {
				return "diskvctl: wrong key\n", 1
			}
			return fmt.Sprintf("diskvctl: warning: little space\n{\n\"slot\": 42, \"holds\": \"2 keys\", \"cluster\": %q}\n", cluster(command)), 0
		}
		r := Restore{From: "/b", At: "1h ago", Label: "k", Flags: []string{"--old-users"}, Apply: true}
		restore := func() error {
			s.ran = nil
			return s.tools.Restore(t.Context(), r)
		}
		require.EqualError(t, restore(), "nothing was changed, because the check has failed: data-diskv-1: diskvctl: wrong key")
		failing, r.Apply = "nothing", false
		require.NoError(t, restore())
		require.NotContains(t, s.changes, "PATCH "+theSet)

		t.Log("the group stays stopped unless all volumes have the same state")
		failing, r.Apply = "--old-users", true
		require.ErrorContains(t, restore(), "wrong key\nthe members stay stopped")
		failing, cluster = "nothing", func(command string) string { return command }
		require.ErrorContains(t, restore(), "different states")
		require.Equal(t, "0", s.replicas())

		require.NoError(t, s.Start(t.Context()))
		cluster = func(string) string { return "c1" }
		require.ErrorContains(t, restore(), "give a new --label")
		r.Label = "l"
		require.NoError(t, restore())
		require.Len(t, s.ran, 6)
		const command = "data-diskv-2 diskvctl restore --json --dir=/data --index=2 --members=3 --from=/b"
		require.Equal(t, "3 node2 "+command+" --at=1h ago --label=l --old-users --check", s.ran[2])
		require.Equal(t, "0 <nil> "+command+" --at=42 --label=l --old-users", s.ran[5])
		require.Equal(t, "3", s.replicas())
		require.Equal(t, "[map[manager:helm]]", field(s.objects[theSet], "metadata.managedFields"))
		require.Equal(t, 1, strings.Count(s.printed.String(), "warning: little space"))
		require.Empty(t, s.keys("jobs/"))

		s.changes = nil
		require.ErrorContains(t, restore(), "already been restored with this label")
		require.NotContains(t, s.changes, "PATCH "+theSet)

		r.At, r.Label = "END", "next"
		require.NoError(t, restore())
		require.Contains(t, s.ran[5], "--at=END", "the writes between the check and the stop stay")

		s.put("persistentvolumeclaims/data-diskv-1", "{'spec': {'volumeName': ''}}")
		require.ErrorContains(t, restore(), "data-diskv-1 has no volume")
	})
}

func TestResumeEndsTheJobsOfAnInterruptedRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.outcome = func(command string) (string, int) {
			if strings.HasSuffix(command, "--check") {
				return `{"slot": 42}`, 0
			}
			return "", -1
		}
		require.ErrorContains(t, s.tools.Restore(aWhile(t), Restore{From: "/b", At: "end", Apply: true}), "the members stay stopped")
		require.Len(t, s.keys("jobs/"), 3)

		s.changes = nil
		require.NoError(t, s.tools.Resume(t.Context(), true))
		require.Regexp(t, `^(DELETE jobs/\S+ ){3}PATCH `+theSet, strings.Join(s.changes, " "))
		require.Empty(t, s.keys("jobs/"))
		require.Equal(t, "3", s.replicas())
	})
}

func TestToolGetsMoreMemoryWithoutAnUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.tools.Memory = "8Gi"
		for small, want := range map[bool]string{false: "map[memory:8Gi]", true: "map[cpu:10m memory:64Mi]"} {
			s.outcome = func(string) (string, int) {
				tool := lookUp(s.objects[s.keys("jobs/")[0]], "spec", "template", "spec", "containers").([]any)[0].(object)
				return field(tool, "resources.limits.memory") + " " + field(tool, "resources.requests"), 0
			}
			outputs, err := s.tools.runAll(t.Context(), []task{{small: small}})
			require.NoError(t, err)
			require.Equal(t, []string{"8Gi " + want}, outputs)
		}
		var killed pod
		require.NoError(t, json.Unmarshal([]byte(`{"status": {"containerStatuses": [{"name": "tool", "state": {"terminated": {"exitCode": 137, "reason": "OOMKilled"}}}]}}`), &killed))
		require.ErrorContains(t, killed.exitError(), "--memory")
	})
}

func TestSmallJobKeepsTheCPULimitAndTheAnnotations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.store("configmaps/diskv-tools", object{"data": object{"pod": `{"metadata": {"labels": {}, "annotations": {"mesh": "off"}},
			"spec": {"containers": [{"name": "tool", "resources": {"limits": {"cpu": 2}}}]}}`}})
		s.outcome = func(string) (string, int) { return field(s.objects[s.keys("jobs/")[0]], "spec.template"), 0 }
		outputs, err := s.tools.runAll(t.Context(), []task{{small: true}})
		require.NoError(t, err)
		require.Regexp(t, `annotations:map\[mesh:off\].*limits:map\[cpu:2 memory:512Mi\]`, outputs[0])
	})
}

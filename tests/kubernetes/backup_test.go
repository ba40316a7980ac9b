//go:build packages

package kubernetes

import (
	"crypto/rand"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// archive is the directory behind the claim backups.
const archive = `"$RIG/backups-$NAMESPACE"`

// backUp installs a group with an encrypted archive.
func (g *group) backUp(flags string) *writer {
	g.t.Helper()
	w := g.install(flags)
	// fsGroup does not apply to a hostPath.
	g.run("install -d -o 65532 -g 65532 " + archive + `
		kubectl create -f - <<END
apiVersion: v1
kind: PersistentVolume
metadata: {name: backups-$NAMESPACE}
spec: {capacity: {storage: 10Gi}, accessModes: [ReadWriteMany], hostPath: {path: ` + archive + `}, claimRef: {namespace: $NAMESPACE, name: backups}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: backups}
spec: {storageClassName: "", volumeName: backups-$NAMESPACE, accessModes: [ReadWriteMany], resources: {requests: {storage: 10Gi}}}
END`)
	g.follow("Back up", 1)
	return w
}

// awaitArchive waits until the archive reaches the present moment, and returns that.
func (g *group) awaitArchive() string {
	g.t.Helper()
	const layout = "2006-01-02T15:04:05.000Z"
	moment := time.Now().UTC().Format(layout)
	eventually(g.t, time.Second, func() error {
		list, err := g.try("diskvctl backup list " + archive)
		if err != nil {
			return err
		}
		for _, match := range regexp.MustCompile(`restorable .* to (\S+)`).FindAllStringSubmatch(list, -1) {
			if match[1] > moment {
				return nil
			}
		}
		return fmt.Errorf("the archive ends before %s: %s", moment, list)
	})
	return moment
}

// fill writes until the members reach their memory limit, and then frees a little.
func (w *writer) fill() {
	w.t.Helper()
	value, n := strings.Repeat(rand.Text(), 10_000), 0
	eventually(w.t, time.Second, func() error {
		for ; ; n++ {
			_, err := w.server().do("SET", "large:"+strconv.Itoa(n), value)
			if err != nil && strings.HasPrefix(err.Error(), "OOM") {
				return nil
			}
			if err != nil {
				return err
			}
		}
	})
	w.t.Logf("       the group is full with %d MiB", n*len(value)>>20)
	w.ask("DEL", "large:0", "large:1", "large:2", "large:3")
}

func TestBackups(t *testing.T) {
	t.Parallel()
	g := newGroup(t, "backups")
	w := g.backUp("")
	w.checkUninterrupted()
	g.awaitArchive()
	checkTools(g, w)
	checkRestore(g, w)
}

// checkTools fills the members, and runs the tools that need as much memory.
func checkTools(g *group, w *writer) {
	t := g.t
	w.ask("SET", "greeting", "hello")
	w.fill()
	w.ask("DEL", "greeting")
	g.awaitArchive()
	w.check()
	before := g.run(containers)

	g.step("tools refuse to share the memory of a member")
	for _, tool := range []string{
		"diskvctl backup verify /backups", "diskvlog history /backups --key greeting", "diskvctl undo --from /backups --slot 5",
		"diskvctl import -", "diskvctl compare diskv:7379 diskv:7379",
	} {
		g.refuses("kubectl exec diskv-0 -- "+tool, "diskvctl kubernetes run")
	}

	g.step("those that stream fit beside a full member")
	g.run(faults + `kubectl exec diskv-0 -- diskvlog dump /data >/dev/null
		kubectl exec diskv-0 -- diskvctl backup --to /data/copy
		rm -r "$(volume diskv-0)/copy"`)

	g.step("a memory limit below the data stops no pod")
	g.refusesChange(upgrade+"--set resources.requests.memory=128Mi,resources.limits.memory=128Mi", "set resources.limits.memory to at least")

	g.step("tools run in jobs, with the key")
	out := g.follow("Run a tool", 1)
	require.Contains(t, out, "verified")
	mistake := regexp.MustCompile(`(?m)^(\d+\.\d+) .* DEL greeting$`).FindStringSubmatch(out)
	require.NotNil(t, mistake, out)
	g.run("SLOT=" + mistake[1] + "\n" + g.block("Run a tool", 2))
	require.Equal(t, "hello", string(w.ask("GET", "greeting").Str))

	g.step("the CronJob verifies the archive")
	g.run("kubectl create job tonight --from cronjob/diskv-verify; kubectl wait --for condition=Complete --timeout 5m job/tonight")
	require.Contains(t, g.run("kubectl logs job/tonight"), "verified")
	require.Equal(t, before, g.run(containers), "no member has restarted")
	w.checkUninterrupted()
}

// interrupt ends a restore as soon as a condition of the shell holds.
func (g *group) interrupt(restore, condition string) {
	g.t.Helper()
	g.run("(" + g.edited(restore, "diskvctl ", "exec diskvctl ") + `
		) &
		until ` + condition + `; do kill -0 $!; sleep 0.1; done
		kill $!
		if wait $!; then exit 1; fi`)
}

// checkRestore returns the group to a moment of its encrypted archive.
func checkRestore(g *group, w *writer) {
	t := g.t
	kept := w.awaitWrite()
	restore := "MOMENT=" + g.awaitArchive() + "\n" + g.block("Restore", 1)
	w.ask("SET", "greeting", "mistake")
	w.awaitWrite()

	g.step("with a wrong key, no pod stops")
	g.run("diskvctl backup keygen wrong.key; kubectl create secret generic wrong --from-file=backup.key=wrong.key")
	g.refusesChange(g.edited(restore, "--key-secret backup-key", "--key-secret wrong"), g.run("grep -o 'age1[0-9a-z]*' backup.key"))

	g.step("after an interruption before any job, start names the old data, and serves it")
	const stopping = `[ "$(kubectl get statefulset diskv -o jsonpath={.spec.replicas})" = 0 ]`
	g.interrupt(restore, stopping)
	require.Contains(t, g.run("diskvctl kubernetes start"), "the volumes have the data with which")
	require.Equal(t, "mistake", string(w.ask("GET", "greeting").Str))

	g.step("an interruption among the jobs leaves the members stopped")
	g.interrupt(g.edited(restore, "monday", "interrupted"), stopping+` && [ -n "$(kubectl get jobs -l diskv/volume=diskv -o name)" ]`)
	g.run(stopping)

	g.step("its repetition drops the writes between the moment and the stop, and no others")
	g.run(restore)
	require.Equal(t, "hello", string(w.ask("GET", "greeting").Str))
	dropped := w.missing()
	require.NotEmpty(t, dropped)
	require.GreaterOrEqual(t, dropped[0], kept)
	require.Len(t, dropped, dropped[len(dropped)-1]-dropped[0]+1)
	again := []string{"MSET"}
	for _, n := range dropped {
		again = append(again, key(n), strconv.Itoa(n))
	}
	w.ask(again...)
	w.check()
	g.awaitHealthy(3)
}

func TestRestoreInANewCluster(t *testing.T) {
	t.Parallel()
	g := newGroup(t, "moved")
	w := g.backUp("--set members=1")
	g.awaitArchive()
	w.ask("SET", "greeting", "hello")
	written := w.awaitWrite()
	g.awaitArchive()
	w.stop()

	g.step("only the archive is left, and its history prevents a new group")
	g.run("helm get values diskv -o yaml >values.yaml")
	g.uninstall()
	g.run(`kubectl delete configmap/diskv-formed pvc/data-diskv-0
		helm install diskv packaging/helm -f values.yaml`)
	g.await(formingLog, "the archive has a history")
	g.requireUnformed()

	g.step("form=false ends the job, and the restore brings the data")
	g.run("helm upgrade diskv packaging/helm -f values.yaml --set form=false")
	g.await(formingLog, "form=false")
	g.requireUnformed()
	g.run("MOMENT=end\n" + g.block("Restore", 1))
	g.findService(w)
	require.Equal(t, "hello", string(w.ask("GET", "greeting").Str))
	require.Empty(t, w.missingBelow(written))
}

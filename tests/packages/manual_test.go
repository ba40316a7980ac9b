//go:build packages

package packages

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
)

// workstation lets ssh reach the containers. On a busy machine, it repeats a command that
// timed out, and accepts warnings of the doctor.
const workstation = `PATH=$dist/usr/bin:$PATH
	ssh() { podman exec -i "machine-${1##*.}" bash -c "${*:2}"; }
	persist() { for _ in 1 2 3 4 5; do command "$@" && return; sleep 1; done; return 1; }
	redis-cli() { persist redis-cli "$@"; }
	diskvctl() {
		case $1 in
		init | status) command diskvctl "$@" ;;
		doctor) command diskvctl "$@" || [ $? = 6 ] ;;
		*) persist diskvctl "$@" ;;
		esac
	}`

// manualSteps returns the commands of each numbered section of the manual, from index 1 on.
func manualSteps(t *testing.T) (steps []string) {
	t.Helper()
	page, err := os.ReadFile(repository + "/docs/production.md")
	require.NoError(t, err)
	for _, section := range regexp.MustCompile(`\n## \d+\. `).Split(string(page), -1) {
		var script strings.Builder
		for line := range strings.Lines(section) {
			if command, ok := strings.CutPrefix(line, "    "); ok {
				script.WriteString(command)
			}
		}
		steps = append(steps, script.String())
	}
	return steps
}

func TestManualFromPackageToReplacement(t *testing.T) {
	s, steps := newShell(t), manualSteps(t)
	require.Len(t, steps, 1+12)
	s.needContainers()
	s.run("mkdir storage; cp " + debFile + " .")
	const storage = `-v "$PWD/storage:/var/backups/diskv"`
	machines := boot(s, storage)
	w := s.with(workstation).with(steps[1])
	const app = "command diskvctl --user app --password-file app-password "

	w.run(steps[2] + steps[3] + steps[4])
	require.Contains(t, w.run(steps[5]), "disk sync")
	w.run(steps[6])
	w.await(app+"get other 2>&1 || true", "NOPERM")
	w.await("command redis-cli -h 10.0.0.2 -p 7379 ping", "only TLS")
	prometheus := w.run(steps[7] + "echo $!")
	defer s.run("kill -9 " + prometheus)
	s.onFailure("tail prometheus.log")
	w.run(steps[8])

	t.Log("the rehearsal leaves the group alone")
	require.Regexp(t, `hello$`, w.run(steps[9]))
	w.await(app+"get app:greeting", "mistake")
	s.await("promtool query instant http://127.0.0.1:9091 'sum(diskv_ready)'", "=> 3 ")

	t.Log("the restore takes the mistake back, and backups continue")
	w.run(steps[10] + steps[8])
	w.await(app+"get app:greeting", "hello")

	t.Log("new certificates need no restart")
	const serial = "openssl s_client -connect 10.0.0.1:7379 </dev/null | openssl x509 -noout -serial"
	w.run(steps[4])
	s.await(serial, w.run("on 10.0.0.1 cat /etc/diskv/member.crt | openssl x509 -noout -serial"))

	t.Log("no write fails during the upgrade")
	s.run(`rm *.deb; cp -R "$dist"/{usr,version,architecture} .; REVISION=2 packaging/deb/build.sh .`)
	w.run(fmt.Sprintf(`(for _ in {1..600}; do %sappend app:count x; printf x >> count; [ ! -e upgraded ] || break; sleep 0.2; done) &
		%s touch upgraded; wait $!`, app, steps[11]))
	w.await(`test "$(`+app+`get app:count)" = "$(cat count)"`, "")
	for _, m := range machines {
		require.Equal(t, "diskv\t"+release.Version+"-2", m.run("dpkg-query -W diskv"))
	}

	t.Log("a fourth machine cannot replace a running member, and systemd does not try again")
	spare := bootMachine(s, 4, storage)
	w = s.with(workstation).with(strings.Replace(steps[1], "10.0.0.3", "10.0.0.4", 1))
	w.run("HOSTS=(10.0.0.4)\n" + steps[3] + steps[4])
	w.refuses(steps[12], "control process exited")
	spare.await("journalctl -u diskv", "member 2 still runs")
	spare.await("systemctl show -p ActiveState diskv", "ActiveState=failed")

	t.Log("it replaces a dead one")
	s.run("podman kill machine-3")
	w.run(steps[12])
	w.await("diskvctl member list | grep -E '^ +2 +10.0.0.4:7379 +(leader|follower) '", "up to date")
	w.await(app+"--addr 10.0.0.4:7379 get app:greeting", "hello")
}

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

// workstation lets ssh and scp reach the containers. On a busy machine, it repeats a command that
// timed out, and accepts warnings of the doctor.
const workstation = `PATH=$dist/usr/bin:$PATH
	export DISKV_TIMEOUT=1m
	ssh() { podman exec -i "machine-${1##*.}" bash -c "${*:2}"; }
	scp() {
		local file to=${*: -1}
		for file in "${@:1:$#-1}"; do
			ssh "${to%%:*}" "umask 077; cat > ${to#*:}${file##*/}" < "$file"
		done
	}
	persist() { for _ in 1 2 3 4 5; do command "$@" && return; sleep 1; done; return 1; }
	diskvctl() {
		case $1 in
		setup | init | status) command diskvctl "$@" ;;
		doctor) command diskvctl "$@" || [ $? = 6 ] ;;
		*) persist diskvctl "$@" ;;
		esac
	}`

// manualSteps returns the commands of the production guide and the runbook, by their headings. A heading
// has one script for each block of commands.
func manualSteps(t *testing.T) map[string][]string {
	t.Helper()
	steps := make(map[string][]string)
	for _, name := range []string{"production.md", "runbook.md"} {
		page, err := os.ReadFile(repository + "/docs/" + name)
		require.NoError(t, err)
		for _, section := range regexp.MustCompile(`\n## (\d\. )?`).Split(string(page), -1) {
			heading, _, _ := strings.Cut(section, "\n")
			if found := regexp.MustCompile(`(?m)(^    .*\n)+`).FindAllString(section, -1); found != nil {
				steps[heading] = found
			}
		}
	}
	return steps
}

func TestManualFromPackageToReplacement(t *testing.T) {
	s, steps := newShell(t), manualSteps(t)
	delete(steps, "Undoing a mistake") // TestDrillWithEverythingOn follows it
	require.Len(t, steps, 11, "this test follows each section with commands")
	step := func(heading string) string {
		require.Contains(t, steps, heading)
		return strings.Join(steps[heading], "")
	}
	s.needContainers()
	s.run("mkdir storage; cp " + debFile + " .")
	const storage = `-v "$PWD/storage:/var/backups/diskv"`
	machines := boot(s, storage)
	s.with(workstation).run(step("Write the files"))
	w := s.with(workstation).with(". site/admin.env")
	const app = "command diskvctl --user app --password-file site/app-password "

	w.run(step("Install"))
	require.Contains(t, w.run(step("Form the group")), "disk sync")
	w.run(step("Add users"))
	w.await("command diskvctl --user monitor --password-file site/monitor-password get greeting 2>&1 || true", "NOPERM")
	w.await("redis-cli -h 10.0.0.2 -p 7379 ping", "only TLS")
	prometheus := w.run(step("Monitor") + "echo $!")
	defer s.run("kill -9 " + prometheus)
	s.onFailure("tail prometheus.log")
	w.run(step("Back up"))

	t.Log("the rehearsal leaves the group alone")
	require.Regexp(t, `hello$`, w.run(step("Rehearsing a restore")))
	w.await(app+"get greeting", "mistake")
	s.await(`promtool query instant http://127.0.0.1:9091 'sum(diskv_ready{group="1"})'`, "=> 3 ")

	t.Log("the restore takes the mistake back, and backups continue")
	w.run(step("Restoring the group") + step("Back up"))
	w.await(app+"get greeting", "hello")

	t.Log("new certificates need no restart")
	const issued = "openssl x509 -noout -serial < site/members/10.0.0.1/member.crt"
	old := s.run(issued)
	w.run(step("Renewing certificates"))
	require.NotEqual(t, old, s.run(issued))
	s.await("openssl s_client -connect 10.0.0.1:7379 </dev/null | openssl x509 -noout -serial", s.run(issued))

	t.Log("no write fails during the upgrade")
	s.run(`rm *.deb; cp -R "$dist"/{usr,version,architecture} .; REVISION=2 packaging/deb/build.sh .`)
	w.run(fmt.Sprintf(`(for _ in {1..600}; do %sappend app:count x; printf x >> count; [ ! -e upgraded ] || break; sleep 0.2; done) &
		%s touch upgraded; wait $!`, app, step("Rolling upgrade")))
	w.await(`test "$(`+app+`get app:count)" = "$(cat count)"`, "")
	for _, m := range machines {
		require.Equal(t, "diskv\t"+release.Version+"-2", m.run("dpkg-query -W diskv"))
	}

	t.Log("a fourth machine waits for its place")
	spare, replace := bootMachine(s, 4, storage), steps["Replacing a dead machine"]
	w.run(replace[0])
	w.run("HOSTS=10.0.0.4\n" + step("Install"))
	spare.await("journalctl -u diskv", "waiting to join the group")

	t.Log("with --replace it cannot oust a running member, and systemd does not try again")
	spare.run("cp /etc/diskv/diskv.env /root; sed -i '/^DISKV_AWAIT_PLACE=/d; s/^DISKV_PEERS=.*/DISKV_REPLACE=2/' /etc/diskv/diskv.env")
	spare.refuses("systemctl stop diskv; systemctl start diskv", "control process exited")
	spare.await("journalctl -u diskv", "member 2 still runs")
	spare.await("systemctl show -p ActiveState diskv", "ActiveState=failed")
	spare.run("cp /root/diskv.env /etc/diskv; systemctl start --no-block diskv")

	t.Log("it replaces a dead one")
	s.run("podman kill machine-3")
	w.run(replace[1])
	w.await("diskvctl member list | grep -E '^ +2 +10.0.0.4:7379 +(leader|follower) '", "up to date")
	w.await(app+"--addr 10.0.0.4:7379 get greeting", "hello")

	t.Log("the same settings recover a lost disk, and start after a restore")
	const loseDisk = "systemctl stop diskv; rm -r /var/lib/diskv/*; systemctl start diskv"
	machines[0].run(loseDisk)
	w.await("diskvctl status", "can lose 1 more")
	w.run("echo end > moment\n" + step("Restoring the group"))
	spare.run(loseDisk)
	w.await(app+"--addr 10.0.0.4:7379 get greeting", "hello")
}

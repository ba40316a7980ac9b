//go:build e2e

package scenarios

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// site imitates the workstation and the machines of docs/production.md without root. A machine is a loopback address and a
// directory. The programs are real, but shell functions replace ssh, systemd and the administration of Debian.
// tests/packages follows the same pages with those.
type site struct {
	t        *testing.T
	dir      string
	env      []string          // of every shell and process
	relocate *strings.Replacer // from the addresses and the archive of the manual to those of the test
	// The ports of the members, of their status pages and of a rehearsal.
	port, httpPort, rehearsalPort string

	mu    sync.Mutex
	units map[string]*process.Child // by host and name
}

// workstationShell precedes each script. As with the real ssh, a remote command gets no variables, and reads from a pipe.
// The doctor may warn of a busy machine.
const workstationShell = `
localize() { sed -E "s#(^|[ =])(/etc/diskv|/var/lib/diskv|/root/diskv|/root/rehearsal)#\1$SITE/$1\2#g"; }
ssh() {
	local host=${1#root@}
	mkdir -p "$SITE/$host"/{etc/diskv,var/lib/diskv,root}
	env -i PATH="$PATH" SITE="$SITE" SYSTEMD="$SYSTEMD" TMPDIR="$SITE" DISKV_TIMEOUT=1m host="$host" \
		bash -c "$MACHINE_SHELL $(localize "$host" <<< "${*:2}")" < <(cat)
}
scp() {
	local file to=${*: -1}
	for file in "${@:1:$#-1}"; do localize "${to//[^0-9.]}" < "$file" | ssh "${to%%:*}" "cat > ${to#*:}${file##*/}"; done
}
diskvctl() { command diskvctl "$@" || [ "$1 $?" = "doctor 6" ]; }
if [ -e site/admin.env ]; then . site/admin.env; fi
`

// machineShell precedes each remote command.
const machineShell = `
umask 077
dpkg() { :; }
chgrp() { :; }
install() { mkdir -p "${*: -1}"; }
runuser() { "${@:4}"; }
unit() {
	exec 3<> "/dev/tcp/${SYSTEMD/://}"
	echo "$host $*" >&3
	! grep . <&3
}
systemctl() {
	case $1 in
	stop) unit "$2" ;;
	enable | start) unit diskv "set -a; DISKV_DIR=$SITE/$host/var/lib/diskv; . $SITE/$host/etc/diskv/diskv.env; exec diskvd" ;;
	*) return 1 ;;
	esac
}
systemd-run() { unit "$2" exec "${@:7}"; }
`

func newSite(t *testing.T) *site {
	t.Helper()
	p, err := programs()
	require.NoError(t, err)
	addrs, err := process.FreePorts(3)
	require.NoError(t, err)
	port := func(i int) string { return strings.TrimPrefix(addrs[i], "127.0.0.1:") }
	s := &site{t: t, dir: t.TempDir(), port: port(0), httpPort: port(1), rehearsalPort: port(2), units: make(map[string]*process.Child)}
	s.relocate = strings.NewReplacer("10.0.0.", "127.0.0.", ":7379", ":"+s.port, ":7400", ":"+s.rehearsalPort, "/var/backups/diskv", s.dir+"/storage")

	systemd, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s.env = []string{"PATH=" + string(p) + ":" + os.Getenv("PATH"), "SITE=" + s.dir, "SYSTEMD=" + systemd.Addr().String(), "TMPDIR=" + s.dir}
	var serving sync.WaitGroup
	serving.Go(func() { s.serveUnits(systemd) })
	t.Cleanup(func() {
		_ = systemd.Close()
		serving.Wait()
		for name, child := range s.units {
			child.Kill()
			if t.Failed() {
				t.Logf("%s:\n%s", name, child.Tail())
			}
		}
	})
	return s
}

// serveUnits starts and stops processes for the machines, so that none outlives the test. A request is the line
// "HOST UNIT SCRIPT" for a start, or "HOST UNIT" for a stop. The answer is an error, or empty.
func (s *site) serveUnits(l net.Listener) {
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		line, _ := bufio.NewReader(c).ReadString('\n')
		host, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		unit, script, _ := strings.Cut(rest, " ")
		if script == "" {
			err = s.stop(unit + "@" + host)
		} else {
			err = s.start(unit+"@"+host, script)
		}
		if err != nil {
			_, _ = fmt.Fprintln(c, err)
		}
		_ = c.Close()
	}
}

// start runs a script in the background.
func (s *site) start(name, script string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.units[name].Running() {
		return fmt.Errorf("%s runs already", name)
	}
	cmd := exec.Command("bash", "-ec", script)
	cmd.Dir, cmd.Env = s.dir, s.env
	child, err := process.Spawn(cmd, filepath.Join(s.dir, name+".log"))
	if err != nil {
		return err
	}
	s.units[name] = child
	return nil
}

// stop ends a script from start, which must have run until now.
func (s *site) stop(name string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if !s.units[name].Running() {
		return fmt.Errorf("%s does not run", name)
	}
	status, err := s.units[name].Stop(ctx)
	if status != 0 {
		return fmt.Errorf("%s has ended with status %d", name, status)
	}
	return err
}

// section returns the text below a heading of the manual.
func (s *site) section(page, heading string) string {
	s.t.Helper()
	text, err := os.ReadFile("../../docs/" + page)
	require.NoError(s.t, err)
	_, section, found := strings.Cut(string(text), "\n## "+heading+"\n")
	require.True(s.t, found, "%s has no section %q", page, heading)
	section, _, _ = strings.Cut(section, "\n## ")
	return s.relocate.Replace(section)
}

// blocks returns the n blocks of commands in a section.
func (s *site) blocks(page, heading string, n int) []string {
	s.t.Helper()
	found := regexp.MustCompile(`(?m)(^    .*\n)+`).FindAllString(s.section(page, heading), -1)
	require.Len(s.t, found, n, "blocks of commands in %q", heading)
	return found
}

// try runs a script on the workstation up to its first error, and returns all its output. The shell has loaded admin.env.
func (s *site) try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), 3*patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-euc", workstationShell+script)
	cmd.Dir, cmd.WaitDelay = s.dir, 10*time.Second
	cmd.Env = append([]string{"MACHINE_SHELL=" + machineShell, "DISKV_TIMEOUT=1m"}, s.env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// run is try for a script that must succeed. It logs the session, for go test -v.
func (s *site) run(script string) string {
	s.t.Helper()
	out, err := s.try(script)
	s.t.Logf("$ %s\n%s", strings.TrimSpace(script), out)
	require.NoError(s.t, err)
	return out
}

// refuses checks that a script fails with a message.
func (s *site) refuses(script, pattern string) {
	s.t.Helper()
	out, err := s.try(script)
	s.t.Logf("$ %s\n%s", strings.TrimSpace(script), out)
	require.Error(s.t, err)
	require.Regexp(s.t, pattern, out)
}

// await repeats a script until its output has a pattern, and returns the first group of the match.
func (s *site) await(script, pattern string) string {
	s.t.Helper()
	ctx := patiently(s.t)
	for {
		out, _ := s.try(script)
		if match := regexp.MustCompile(pattern + "()").FindStringSubmatch(out); match != nil {
			s.t.Logf("$ %s\n%s", strings.TrimSpace(script), out)
			return match[1]
		}
		require.True(s.t, process.Sleep(ctx, time.Second), "%s does not print %s:\n%s", script, pattern, out)
	}
}

// edit replaces a placeholder, which the script must have.
func (s *site) edit(script, placeholder, value string) string {
	s.t.Helper()
	require.Contains(s.t, script, placeholder)
	return strings.ReplaceAll(script, placeholder, value)
}

// read returns the content of a file of the workstation.
func (s *site) read(name string) string {
	s.t.Helper()
	content, err := os.ReadFile(filepath.Join(s.dir, name))
	require.NoError(s.t, err)
	return strings.TrimSpace(string(content))
}

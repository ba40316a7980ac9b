package site

import (
	"fmt"
	"net"
	"regexp"
	"strings"

	"diskv/internal/state/settingdef"
	"diskv/internal/sys/input"
)

// commonSettings begins every diskv.env. With --await-place, the same settings form the group, join
// it, recover a lost disk and start after a restore. So nobody has to edit them in an emergency.
const commonSettings = `# Options of diskv.service. Each flag of diskvd(1) has a variable. A change needs a restart.
# Add your own in the directory of diskvctl setup, which later changes only the lists of members.
DISKV_PASSWORD_FILE=/etc/diskv/password
DISKV_CLUSTER_SECRET_FILE=/etc/diskv/secret
DISKV_TLS_CA_FILE=/etc/diskv/ca.crt
DISKV_TLS_CERT_FILE=/etc/diskv/member.crt
DISKV_TLS_KEY_FILE=/etc/diskv/member.key
DISKV_AWAIT_PLACE=yes
`

const prometheusJob = `# diskvctl setup keeps targets.json up to date, and never changes this file.
global: {scrape_interval: 5s}
rule_files: [alerts.yml]
scrape_configs:
  - job_name: diskv
    scheme: https
    tls_config: {ca_file: ca.crt}
    basic_auth: {username: monitor, password_file: monitor-password}
    file_sd_configs: [{files: [targets.json]}]
    relabel_configs: [{target_label: group, replacement: "1"}]
`

// settings is the text of a diskv.env.
type settings string

func assignment(name string) *regexp.Regexp {
	return regexp.MustCompile(`(?m)^[ \t]*` + name + `[ \t]*=.*$`)
}

func (s settings) has(name string) bool { return assignment(name).MatchString(string(s)) }

// value returns what the last assignment gives a variable, or "".
func (s settings) value(name string) (value string) {
	for _, line := range assignment(name).FindAllString(string(s), -1) {
		_, value, _ = strings.Cut(line, "=")
	}
	return input.Clean(value)
}

// among returns the settings with the current lists of members.
func (s settings) among(p Plan) settings {
	if s.has("DISKV_JOIN") {
		s = s.joining(p)
	}
	return s.with("DISKV_PEERS", p.peers())
}

// joining returns the settings of a machine that must ask for its place. With --peers alone, it would
// take itself for the founder whose position it has.
func (s settings) joining(p Plan) settings { return s.with("DISKV_JOIN", p.peers()) }

// archiving returns the settings with the archive and the backup key of the plan, if it has them.
func (s settings) archiving(p Plan) settings {
	if p.BackupKey != "" {
		s = s.with("DISKV_BACKUP_PUBLIC_KEY", string(p.BackupKey))
	}
	if p.Archive != "" {
		s = s.with("DISKV_ARCHIVE", p.Archive)
	}
	return s
}

// with returns the settings with a variable set, and all other lines unchanged.
func (s settings) with(name, value string) settings {
	line := name + "=" + input.ShellWord(value)
	if s.has(name) {
		return settings(assignment(name).ReplaceAllLiteralString(string(s), line))
	}
	return settings(strings.TrimSuffix(string(s), "\n") + "\n" + line + "\n")
}

// at returns the settings with the addresses of one machine.
func (s settings) at(p Plan, host string) settings {
	s = s.with("DISKV_LISTEN", address(bindHost(host), p.Port))
	s = s.with("DISKV_HTTP", address(bindHost(host), p.HTTPPort))
	return s.with("DISKV_ADVERTISE", p.Address(host))
}

// moved returns the settings of the machine model for another one, which listens at the same ports of its own host.
func (s settings) moved(model, host string) settings {
	for _, def := range settingdef.All() {
		if !def.Binds {
			continue
		}
		name := "DISKV_" + strings.ToUpper(strings.ReplaceAll(def.Name, "-", "_"))
		old, port, err := net.SplitHostPort(s.value(name))
		if err == nil && (old == model || !onEveryMachine(old)) {
			s = s.with(name, net.JoinHostPort(bindHost(host), port))
		}
	}
	return s
}

// bindHost returns the host at which a machine listens.
func bindHost(host string) string {
	if net.ParseIP(host) == nil {
		return "0.0.0.0" // Debian resolves a machine's own name to a loopback address
	}
	return host
}

// onEveryMachine reports whether any machine can listen at a host. That of a Unix socket is "unix".
func onEveryMachine(host string) bool {
	ip := net.ParseIP(host)
	return host == "" || host == "localhost" || host == "unix" || ip.IsUnspecified() || ip.IsLoopback()
}

// adminVariables returns a shell script that points diskvctl at the group. dir is absolute.
func adminVariables(p Plan, dir string) []byte {
	script := []byte("# Load this file into your shell with the command \".\". diskvctl setup rewrites it.\n")
	for _, v := range [][2]string{
		{"export DISKV_ADDR", p.peers()},
		{"export DISKV_PASSWORD_FILE", dir + "/" + passwordFile},
		{"export DISKV_TLS_CA_FILE", dir + "/" + caCertFile},
		{"HOSTS", strings.Join(p.Hosts, " ")},
		{"ARCHIVE", p.Archive},
	} {
		script = fmt.Appendf(script, "%s=%s\n", v[0], input.ShellWord(v[1]))
	}
	return script
}

package site

import (
	"fmt"
	"net"
	"regexp"
	"strings"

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
	bind := host
	if net.ParseIP(host) == nil {
		bind = "0.0.0.0" // Debian resolves a machine's own name to a loopback address
	}
	s = s.with("DISKV_LISTEN", address(bind, p.Port))
	s = s.with("DISKV_HTTP", address(bind, p.HTTPPort))
	return s.with("DISKV_ADVERTISE", p.Address(host))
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

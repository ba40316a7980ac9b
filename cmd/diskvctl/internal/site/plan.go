package site

import (
	"errors"
	"fmt"
	"net"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"diskv/internal/sys/envelope"
	"diskv/paxos"
)

// Plan describes the machines of a group. It is the content of setup.json.
type Plan struct {
	Hosts    []string `json:"hosts"` // in the order of --peers
	Port     int      `json:"port"`
	HTTPPort int      `json:"http_port"`
	Aliases  []string `json:"aliases,omitempty"` // further hosts in every certificate
	Archive  string   `json:"archive,omitempty"`
	// BackupKey has the first public keys of the group's backups.
	BackupKey envelope.PublicKeys `json:"backup_public_key,omitempty"`
}

// hostName demands a letter in the last label, so that a mistyped IP address is no name.
var hostName = regexp.MustCompile(`^(\w[\w-]*\.)*(\w[\w-]*)?[a-zA-Z][\w-]*$`)

var bucketURL = regexp.MustCompile(`^s3://\w[\w.:-]+\w(/|$)`)

// Check returns the first mistake in the plan.
func (p Plan) Check() error {
	for _, host := range slices.Concat(p.Hosts, p.Aliases) {
		if ip := net.ParseIP(host); ip.IsUnspecified() || ip == nil && !hostName.MatchString(host) {
			return fmt.Errorf("host %q: give the name or IP address of one machine, without a port", host)
		}
	}
	for i, host := range p.Hosts {
		if p.index(host) != i {
			return fmt.Errorf("host %s would appear twice: each member needs a machine of its own", host)
		}
	}
	switch {
	case len(p.Hosts) < 1 || len(p.Hosts) > paxos.MaxReplicas:
		return fmt.Errorf("the group would have %d machines: it needs 1 to %d", len(p.Hosts), paxos.MaxReplicas)
	case min(p.Port, p.HTTPPort) < 1 || max(p.Port, p.HTTPPort) > 65535 || p.Port == p.HTTPPort:
		return errors.New("--port and --http-port must be two different numbers from 1 to 65535")
	case p.Archive != "" && !bucketURL.MatchString(p.Archive) && !path.IsAbs(p.Archive):
		return errors.New("--archive: give an absolute path on the members' machines, or s3://BUCKET/PREFIX without credentials")
	case strings.ContainsAny(p.Archive, `'"\`) || strings.ContainsFunc(p.Archive, unicode.IsControl):
		return fmt.Errorf("--archive %q: choose a location without quotes, backslashes and control characters", p.Archive)
	}
	return nil
}

// index returns the position of a host in any spelling, or -1.
func (p Plan) index(host string) int {
	ip := net.ParseIP(host)
	return slices.IndexFunc(p.Hosts, func(other string) bool {
		return strings.EqualFold(host, other) || ip != nil && ip.Equal(net.ParseIP(other))
	})
}

// Address returns the address of the member on a host.
func (p Plan) Address(host string) string { return address(host, p.Port) }

func (p Plan) addresses(port int) (all []string) {
	for _, host := range p.Hosts {
		all = append(all, address(host, port))
	}
	return all
}

func (p Plan) peers() string { return strings.Join(p.addresses(p.Port), ",") }

func address(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

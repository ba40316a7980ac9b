package compat

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// haproxyDefaults are the settings that docs/connecting.md#load-balancers recommends.
const haproxyDefaults = `defaults
  mode tcp
  balance roundrobin
  timeout connect 2s
  timeout client 1d
  timeout server 1d
  retries 3
  option redispatch 1
  option httpchk GET /readyz
  default-server inter 1s fall 5 rise 1
`

// balancer is a HAProxy in front of all members of a group. Each client has a port of its own,
// so that a test can tell the members of its connections.
type balancer struct {
	group   *process.Group
	addrs   map[string]string // by client
	control string
}

// startBalancer starts a balancer for the named clients. Clients whose names are equal up to
// a dot share one round over the members.
func startBalancer(t *testing.T, g *process.Group, clients ...string) *balancer {
	t.Helper()
	ports, err := process.FreePorts(1 + len(clients))
	require.NoError(t, err)
	b := &balancer{group: g, addrs: make(map[string]string), control: ports[0]}
	var config strings.Builder
	fmt.Fprintf(&config, "global\n  maxconn 1000\n  stats socket ipv4@%s level admin\n%sbackend diskv\n", b.control, haproxyDefaults)
	for _, m := range g.Members {
		_, port, _ := net.SplitHostPort(m.HTTP)
		fmt.Fprintf(&config, "  server %s %s check port %s\n", m.Name, m.Addr, port)
	}
	backends := make(map[string]bool)
	for i, client := range clients {
		b.addrs[client] = ports[1+i]
		backend, _, _ := strings.Cut(client, ".")
		fmt.Fprintf(&config, "frontend %s\n  bind %s\n  default_backend to-%s\n", client, b.addrs[client], backend)
		if !backends[backend] {
			backends[backend] = true
			fmt.Fprintf(&config, "backend to-%s\n", backend)
			for _, m := range g.Members {
				fmt.Fprintf(&config, "  server %s %s track diskv/%[1]s\n", m.Name, m.Addr)
			}
		}
	}
	dir := t.TempDir()
	file := filepath.Join(dir, "haproxy.cfg")
	require.NoError(t, os.WriteFile(file, []byte(config.String()), 0o600))
	p, err := process.Spawn(exec.Command("/usr/sbin/haproxy", "-db", "-f", file), filepath.Join(dir, "haproxy.log"))
	require.NoError(t, err)
	t.Cleanup(func() {
		if p.Kill(); t.Failed() {
			t.Logf("haproxy:\n%s", p.Tail())
		}
	})
	require.NoError(t, process.Await(patiently(t), "haproxy", func() error {
		_, err := b.do("show info")
		return errors.Join(p.Err(), err)
	}))
	b.awaitMembers(t)
	return b
}

// do sends a command to the control socket.
func (b *balancer) do(command string) (string, error) {
	conn, err := net.Dial("tcp", b.control)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	if _, err := fmt.Fprintln(conn, command); err != nil {
		return "", err
	}
	reply, err := io.ReadAll(conn)
	return string(reply), err
}

var healthyServer = regexp.MustCompile(`(?m)^diskv,member-.*,UP,.*,L7OK,`)

// awaitMembers waits until every member has passed its last check of /readyz.
func (b *balancer) awaitMembers(t *testing.T) {
	t.Helper()
	require.Eventually(t, func() bool {
		table, _ := b.do("show stat")
		return len(healthyServer.FindAllString(table, -1)) == len(b.group.Members)
	}, patience, 20*time.Millisecond, "the balancer uses all members")
}

// drain keeps new connections away from a member.
func (b *balancer) drain(t *testing.T, m *process.Member) {
	t.Helper()
	reply, err := b.do("set server diskv/" + m.Name + " state drain")
	require.NoError(t, err)
	require.Empty(t, strings.TrimSpace(reply))
}

var session = regexp.MustCompile(` fe=(\S+) be=\S+ srv=(\S+)`)

// clientsOf returns the number of connections to a member, by client.
func (b *balancer) clientsOf(t *testing.T, m *process.Member) map[string]int {
	t.Helper()
	table, err := b.do("show sess")
	require.NoError(t, err)
	clients := make(map[string]int)
	for _, s := range session.FindAllStringSubmatch(table, -1) {
		if s[2] == m.Name {
			clients[s[1]]++
		}
	}
	return clients
}

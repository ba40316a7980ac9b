package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"diskv/internal/redis/resp"
	"diskv/tests/support/process"
)

// The systems in the order of the tables.
const (
	diskv  = "diskv"
	valkey = "Valkey"
	etcd   = "etcd"

	waitingValkey = "Valkey with WAITAOF" // its clients add [durableWaits] to their writes

	kvrocks        = "Kvrocks"
	syncingKvrocks = "Kvrocks with fsync"
)

// members is the number of processes of each system.
const members = 3

// system has the processes of one system.
type system struct {
	name     string
	servers  []*server
	addrs    []string // for clients
	loadArgs []string // arguments of the load program for this system
	profiles []string // URLs of the profiles by process; only for diskv with profiles
}

// server is one process of a system.
type server struct {
	*process.Child
	name  string   // also names its data directory and its log
	line  []string // relative to the directory of the bench
	ready func() error
}

// newSystems chooses the addresses of diskv and of a peer. It starts no process. profiles
// enables the profiles of diskv.
func newSystems(peer string, profiles bool) ([]*system, error) {
	ports, err := process.FreePorts(4 * members)
	if err != nil {
		return nil, err
	}
	a := slices.Collect(slices.Chunk(ports, members))
	ours := newDiskv("diskv", a[0], a[0], a[1], profiles)
	if peer == etcd {
		return []*system{ours, newEtcd(a[2], a[3])}, nil
	}
	return []*system{ours, newValkey(valkey, "always", a[2]), newValkey(waitingValkey, "always", a[3])}, nil
}

// newDiskv returns a group whose members listen at addrs, and reach each other at public. Their directories begin with prefix.
func newDiskv(prefix string, addrs, public, web []string, profiles bool) *system {
	peers := strings.Join(public, ",")
	s := &system{name: diskv, addrs: addrs, loadArgs: []string{"--addr", peers}}
	for i := range addrs {
		s.add(fmt.Sprintf("%s-%d", prefix, i), answers("http://"+web[i]+"/readyz"), func(dir string) []string {
			line := []string{
				"./diskvd", "--dir", dir, "--listen", addrs[i], "--peers", peers, "--index", strconv.Itoa(i),
				"--http", web[i], "--bootstrap",
			}
			if public[i] != addrs[i] {
				line = append(line, "--advertise", public[i])
			}
			if profiles {
				line = append(line, "--pprof")
				s.profiles = append(s.profiles, "http://"+web[i]+"/debug/pprof/profile")
			}
			return line
		})
	}
	return s
}

func newEtcd(addrs, peers []string) *system {
	var cluster []string
	for i, p := range peers {
		cluster = append(cluster, fmt.Sprintf("etcd-%d=http://%s", i, p))
	}
	s := &system{name: etcd, loadArgs: []string{"--etcd", "--addr", strings.Join(addrs, ",")}}
	for i := range addrs {
		client, peer := "http://"+addrs[i], "http://"+peers[i]
		s.add(fmt.Sprintf("etcd-%d", i), answers(client+"/readyz"), func(dir string) []string {
			return []string{
				"./etcd", "--name", dir, "--data-dir", dir,
				"--listen-client-urls", client, "--advertise-client-urls", client,
				"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
				"--initial-cluster", strings.Join(cluster, ","), "--initial-cluster-state", "new",
			}
		})
	}
	return s
}

// newValkey returns a primary with replicas at the other addresses.
func newValkey(name, appendfsync string, addrs []string) *system {
	s := &system{name: name, addrs: addrs}
	host, primary, _ := net.SplitHostPort(addrs[0])
	for i, addr := range addrs {
		ready, follow := accepts(addr), []string{"--repl-diskless-sync-delay", "0"}
		if i > 0 {
			ready, follow = reports(addr, "master_link_status:up"), []string{"--replicaof", host, primary}
		}
		s.add(fmt.Sprintf("%s-%d", strings.ToLower(strings.ReplaceAll(name, " ", "-")), i), ready, func(dir string) []string {
			return slices.Concat(valkeyLine(dir, addr), appendOnly(appendfsync), follow)
		})
	}
	return s
}

func valkeyLine(dir, addr string) []string {
	host, port, _ := net.SplitHostPort(addr)
	return []string{"valkey-server", "--bind", host, "--port", port, "--dir", dir, "--save", ""}
}

// appendOnly makes Valkey log its writes. With "always" it syncs each before it answers.
func appendOnly(appendfsync string) []string {
	return []string{"--appendonly", "yes", "--appendfsync", appendfsync}
}

// single returns a system of one process, whose directory is "data".
func single(name, addr string, line ...string) *system {
	return &system{name: name, addrs: []string{addr}, servers: []*server{{name: "data", line: line, ready: accepts(addr)}}}
}

// target returns the address of the leader, or of a follower.
func (s *system) target(follower bool) (string, error) {
	for _, addr := range s.addrs {
		role, err := ask(addr, "ROLE")
		if err != nil {
			return "", err
		}
		if leads := len(role.Elems) > 0 && string(role.Elems[0].Str) == "master"; leads != follower {
			return addr, nil
		}
	}
	return "", fmt.Errorf("%s has no leader", s.name)
}

func (s *system) add(dir string, ready func() error, line func(dir string) []string) {
	s.servers = append(s.servers, &server{name: dir, line: line(dir), ready: ready})
}

// tuning lists prefixes of environment variables that would affect the measurements.
var tuning = []string{"DISKV_", "ETCD_", "GOGC=", "GOMAXPROCS=", "GOMEMLIMIT=", "GODEBUG="}

// plainCommand returns a command without these variables.
func plainCommand(ctx context.Context, dir string, line []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, line[0], line[1:]...)
	cmd.Dir = dir
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool {
		return slices.ContainsFunc(tuning, func(s string) bool { return strings.HasPrefix(v, s) })
	})
	return cmd
}

// start starts the processes and waits until they are ready.
func (s *system) start(ctx context.Context, dir string) error {
	for _, p := range s.servers {
		if strings.HasPrefix(s.name, valkey) { // diskvd forms a group only in a directory that it has created
			if err := os.MkdirAll(filepath.Join(dir, p.name), 0o700); err != nil {
				return err
			}
		}
		if err := p.spawn(ctx, dir); err != nil {
			return err
		}
	}
	return process.Await(ctx, s.name, s.check)
}

func (p *server) spawn(ctx context.Context, dir string) (err error) {
	p.Child, err = process.Spawn(plainCommand(ctx, dir, p.line), filepath.Join(dir, p.name+".log"))
	return err
}

// check returns an error if a process has ended or is not ready.
func (s *system) check() (err error) {
	for _, p := range s.servers {
		err = errors.Join(err, p.Err(), p.ready())
	}
	return err
}

func (s *system) kill() {
	for _, p := range s.servers {
		p.Kill()
	}
}

// answers returns a function that fails until a URL returns status 200.
func answers(url string) func() error {
	return func() error {
		_, err := process.Get(url, 2*time.Second)
		return err
	}
}

// accepts returns a function that fails until a server executes writes.
func accepts(addr string) func() error {
	return func() error {
		_, err := ask(addr, "DEL", "absent")
		return err
	}
}

// reports returns a function that fails until the INFO of a server contains some texts.
func reports(addr string, texts ...string) func() error {
	return func() error {
		info, err := ask(addr, "INFO")
		for _, text := range texts {
			if err == nil && !strings.Contains(string(info.Str), text) {
				err = fmt.Errorf("%s does not report %s", addr, text)
			}
		}
		return err
	}
}

// ask sends one command over a new connection.
func ask(addr string, args ...string) (resp.Value, error) {
	c, err := process.Dial(addr)
	if err != nil {
		return resp.Value{}, err
	}
	defer c.Close()
	return c.Do(args...)
}

// commandLine formats a command with shell quoting.
func commandLine(words []string) string {
	var out []string
	for _, w := range words {
		if w == "" || strings.ContainsAny(w, " '\"$&;|<>*?") {
			w = "'" + strings.ReplaceAll(w, "'", `'\''`) + "'"
		}
		out = append(out, w)
	}
	return strings.Join(out, " ")
}

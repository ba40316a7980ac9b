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

	"diskv/tests/process"
)

// The systems in the order of the tables.
const (
	diskv = "diskv"
	etcd  = "etcd"
	redis = "Redis"
)

var systemNames = []string{diskv, etcd, redis}

// members is the number of members of diskv and of etcd.
const members = 3

// system has the processes of one system.
type system struct {
	name     string
	servers  []*server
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

// newSystems chooses the addresses. It starts no process. profiles enables the profiles of
// diskv.
func newSystems(profiles bool) ([]*system, error) {
	a, err := process.FreePorts(2*members + 2*members + 1)
	if err != nil {
		return nil, err
	}
	return []*system{
		newDiskv(a[:members], a[members:2*members], profiles),
		newEtcd(a[2*members:3*members], a[3*members:4*members]),
		newRedis(a[4*members]),
	}, nil
}

func newDiskv(addrs, web []string, profiles bool) *system {
	peers := strings.Join(addrs, ",")
	s := &system{name: diskv, loadArgs: []string{"--addr", peers}}
	for i := range addrs {
		s.add(fmt.Sprintf("diskv-%d", i), answers("http://"+web[i]+"/readyz"), func(dir string) []string {
			line := []string{
				"./diskvd", "--dir", dir, "--listen", addrs[i], "--peers", peers, "--index", strconv.Itoa(i),
				"--http", web[i], "--bootstrap",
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

func newRedis(addr string) *system {
	s := &system{name: redis, loadArgs: []string{"--addr", addr}}
	host, port, _ := net.SplitHostPort(addr)
	s.add("redis-0", listens(addr), func(dir string) []string {
		return []string{
			"redis-server", "--bind", host, "--port", port, "--dir", dir,
			"--appendonly", "yes", "--appendfsync", "always", "--save", "",
		}
	})
	return s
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
func (s *system) start(ctx context.Context, dir string) (err error) {
	for _, p := range s.servers {
		if s.name == redis { // the others create their directories
			if err := os.Mkdir(filepath.Join(dir, p.name), 0o700); err != nil {
				return err
			}
		}
		if p.Child, err = process.Spawn(plainCommand(ctx, dir, p.line), filepath.Join(dir, p.name+".log")); err != nil {
			return err
		}
	}
	return process.Await(ctx, s.name, s.check)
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

// listens returns a function that fails until an address accepts connections.
func listens(addr string) func() error {
	return func() error {
		c, err := process.Dial(addr)
		if err == nil {
			c.Close()
		}
		return err
	}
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

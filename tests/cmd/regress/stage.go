package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"

	"diskv/tests/support/process"
)

// stage has the processes for one run of a case.
type stage struct {
	addr    string // for the program's connections
	group   *process.Group
	leader  *process.Member
	sidecar *process.Sidecar // nil without a proxy

	dir     string
	build   build
	setting setting

	restarting sync.Mutex // guards the processes of the members against other goroutines than that of the program
}

// startStage starts empty members, and a proxy if the setting has one.
func startStage(ctx context.Context, b build, c testCase) (*stage, error) {
	dir, err := os.MkdirTemp("", "diskv-regress-")
	if err != nil {
		return nil, err
	}
	s := &stage{dir: dir, build: b, setting: c.setting}
	if err := s.start(ctx, c); err != nil {
		return nil, errors.Join(fmt.Errorf("start %s for %v: %w", b.server(), c, err), s.close())
	}
	return s, nil
}

func (s *stage) start(ctx context.Context, c testCase) error {
	o := process.Options{Dir: s.dir, Binary: s.build.server(), Args: []string{"--max-memory", fmt.Sprint(c.memoryLimit())}}
	if c.archived {
		o.Args = append(o.Args, "--archive", s.archive())
	}
	if c.setting.in(anyNode) {
		o.Size, o.Alone = 1, true
	}
	cluster, err := process.Start(ctx, o)
	if err != nil {
		return err
	}
	s.group = cluster.Groups[0]
	if c.setting.in(anyProxy) {
		s.sidecar, err = s.group.StartSidecar(ctx)
		if err != nil {
			return err
		}
	}
	return s.findLeader(ctx)
}

// findLeader waits for a leader, and chooses the address for the program's connections.
func (s *stage) findLeader(ctx context.Context) (err error) {
	s.leader, err = s.group.Leader(ctx)
	if err != nil {
		return err
	}
	switch {
	case s.setting.in(anyFollower):
		other := slices.IndexFunc(s.group.Members, func(m *process.Member) bool { return m != s.leader })
		s.addr = s.group.Members[other].Addr
	case s.setting.in(anyProxy):
		s.addr = s.sidecar.Addr
	default:
		s.addr = s.leader.Addr
	}
	return nil
}

// startAgain starts the stopped members with further flags, and waits until they are ready.
func (s *stage) startAgain(ctx context.Context, flags ...string) (err error) {
	s.restarting.Lock()
	for _, m := range s.group.Members {
		err = errors.Join(err, m.Start(flags...))
	}
	s.restarting.Unlock()
	if err != nil {
		return err
	}
	if err := s.group.Ready(ctx); err != nil {
		return err
	}
	return s.findLeader(ctx)
}

// path returns the name of a file that goes with the stage.
func (s *stage) path(name string) string { return filepath.Join(s.dir, name) }

func (s *stage) archive() string { return s.path("archive") }

// members returns the present processes of the members.
func (s *stage) members() (all []*process.Child) {
	s.restarting.Lock()
	defer s.restarting.Unlock()
	if s.group != nil {
		for _, m := range s.group.Members {
			all = append(all, m.Child)
		}
	}
	return all
}

// processes returns the members and the proxy.
func (s *stage) processes() []*process.Child {
	all := s.members()
	if s.sidecar != nil {
		all = append(all, s.sidecar.Child)
	}
	return all
}

// crash returns an error if a process has ended.
func (s *stage) crash() (err error) {
	for _, p := range s.processes() {
		err = errors.Join(err, p.Err())
	}
	return err
}

// kill ends all processes. Several goroutines may call it.
func (s *stage) kill() {
	for _, p := range s.processes() {
		p.Kill()
	}
}

func (s *stage) close() error {
	s.kill()
	return os.RemoveAll(s.dir)
}

// fill writes pages of 16 kB until the members evict. Only keys with a TTL are evicted, and nearly all of those are such pages,
// so a program finds its own keys. A script writes the pages, because hundreds of MB in the log would take most of a run's time.
func fill(a *app, limit int64) {
	const script = `for i = 1, 100 do redis.call('SET', 'filler:' .. ARGV[1] .. ':' .. i, ARGV[2], 'EX', 86400) end`
	a.configure("maxmemory-policy", "volatile-lru")
	c := a.dial(a.stage.leader.Addr)
	// Twice the memory limit must be enough.
	for round := range int(2 * limit / (100 * 16_000)) {
		c.do(cmd("EVAL", script, 0, round, value(round, 16_000)).gets(nil))
		stats := c.do(cmd("INFO stats").gets(present))
		if evicting.Match(stats.Str) {
			return
		}
	}
	a.abort("the cache evicts nothing")
}

var evicting = regexp.MustCompile(`\nevicted_keys:[1-9]`)

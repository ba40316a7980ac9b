package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/internal/sys/sockets"
)

// group has three processes on loopback, with their files in one temporary directory.
type group struct {
	program string
	dir     string
	members []*member
}

type member struct {
	index         int
	dir           string
	address, http string

	process *os.Process   // nil before the start, and after kill
	ended   chan struct{} // closed when the process has ended
}

func newGroup(program string) (*group, error) {
	const size = 3
	free, err := freeAddresses(2 * size)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "diskv-demo-")
	if err != nil {
		return nil, fmt.Errorf("%w: set TMPDIR to a directory that you can write to", err)
	}
	g := &group{program: program, dir: dir}
	for i := range size {
		g.members = append(g.members, &member{index: i, dir: filepath.Join(dir, strconv.Itoa(i)), address: free[i], http: free[size+i]})
	}
	return g, nil
}

func freeAddresses(n int) (addresses []string, _ error) {
	for range n {
		l, err := sockets.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, fmt.Errorf("find a free port: %w", err)
		}
		defer func() { _ = l.Close() }() // only at the end, so that all ports differ
		addresses = append(addresses, l.Addr().String())
	}
	return addresses, nil
}

func (g *group) addresses() (all []string) {
	for _, m := range g.members {
		all = append(all, m.address)
	}
	return all
}

// start starts the members that are down, and waits until all have caught up.
func (g *group) start(ctx context.Context, flags ...string) error {
	flags = append(flags, "--peers", strings.Join(g.addresses(), ","), "--min-free-bytes", "1mb")
	for _, m := range g.members {
		if m.process != nil {
			continue
		}
		if err := m.start(g.program, flags); err != nil {
			return fmt.Errorf("start member %d: %w", m.index, err)
		}
	}
	return await(ctx, "the members", func() error {
		var all []error
		for _, m := range g.members {
			all = append(all, m.checkReady(ctx))
		}
		return errors.Join(all...)
	})
}

// leader waits for a running member that leads.
func (g *group) leader(ctx context.Context) (leader *member, _ error) {
	err := await(ctx, "a leader", func() error {
		for _, m := range g.members {
			info, err := m.info(ctx)
			if err == nil && info["leader_address"] == m.address {
				leader = m
				return nil
			}
		}
		return errors.New("no member leads")
	})
	return leader, err
}

func (g *group) kill() {
	for _, m := range g.members {
		m.kill()
	}
}

func (g *group) remove() {
	g.kill()
	_ = os.RemoveAll(g.dir) // the system cleans its temporary directory too
}

func (m *member) start(program string, flags []string) error {
	log, err := os.Create(m.dir + ".log")
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }()
	cmd := exec.Command(program, append([]string{"--dir", m.dir, "--listen", m.address, "--http", m.http}, flags...)...)
	cmd.Env = slices.DeleteFunc(os.Environ(), configuresMember)
	cmd.Stderr = log
	cmd.SysProcAttr = endsWithParent()
	if err := cmd.Start(); err != nil {
		return err
	}
	ended := make(chan struct{})
	m.process = cmd.Process
	m.ended = ended
	go func() {
		_ = cmd.Wait() // its log has the reason
		close(ended)
	}()
	return nil
}

// configuresMember reports whether a variable belongs to the user's own server. It might name a real group or archive.
func configuresMember(variable string) bool {
	return strings.HasPrefix(variable, "DISKV_") || strings.HasPrefix(variable, "NOTIFY_SOCKET=")
}

func (m *member) kill() {
	if m.process == nil {
		return
	}
	_ = m.process.Kill() // it may have ended already
	<-m.ended
	m.process = nil
}

var errEnded = errors.New("has ended by itself")

// checkReady returns nil if the member votes and has caught up.
func (m *member) checkReady(ctx context.Context) error {
	select {
	case <-m.ended:
		log, _ := os.ReadFile(m.dir + ".log")
		lines := strings.Split(strings.TrimSpace(string(log)), "\n")
		return fmt.Errorf("member %d %w: %s", m.index, errEnded, lines[len(lines)-1])
	default:
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+m.http+"/readyz?caught-up", nil)
	if err != nil {
		return err
	}
	request.Close = true
	response, err := (&http.Client{Timeout: patience}).Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		why, _ := io.ReadAll(response.Body)
		return fmt.Errorf("member %d: %s", m.index, strings.TrimSpace(string(why)))
	}
	return nil
}

func (m *member) info(ctx context.Context) (map[string]string, error) {
	if m.process == nil {
		return nil, fmt.Errorf("member %d is down", m.index)
	}
	c := connection{address: m.address}
	defer c.close()
	reply, err := c.do(ctx, "INFO", "diskv")
	return resp.InfoFields(reply.Str), err
}

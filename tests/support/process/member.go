package process

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Member is one member of a group. Only one goroutine may use a Member at a time, except
// for methods that only send requests. Changes of its fields take effect at the next start.
type Member struct {
	*Child // the current or last process

	Name   string // such as member-0, joiner-1 or group-2/member-0
	Index  int    // its id; -1 until one that joins counts
	Addr   string // of the process
	Public string // for clients and peers: Addr, or that of its proxy
	HTTP   string
	Dir    string
	Binary string
	Wrap   []string // a command that runs diskvd, for instance with a limit
	Join   []string // --join and --replace with their values; nil for a founder
	Late   bool     // [Start] leaves it out, and waits only for the others

	group     *Group
	bootstrap bool
	paused    bool
}

// timerSlack is the setting of diskvd and its systemd unit. It saves processor time.
const timerSlack = 500 * time.Microsecond

// Start starts a process, with additional flags for this start only. It does not wait
// until the process is ready.
func (m *Member) Start(args ...string) error {
	if m.Running() {
		return fmt.Errorf("start %s: it runs already", m.Name)
	}
	g := m.group
	line := slices.Concat(m.Wrap, []string{m.Binary}, m.flags(), args)
	if m.bootstrap {
		line = append(line, "--bootstrap")
	}
	child, err := spawn(exec.Command(line[0], line[1:]...), filepath.Join(g.options.Dir, m.Name+".log"), timerSlack)
	if err != nil {
		return fmt.Errorf("start %s: %w", m.Name, err)
	}
	m.Child, m.paused, m.bootstrap = child, false, m.bootstrap && !g.options.BootstrapOnce
	return nil
}

// flags returns the flags of every start. No change of the members alters them.
func (m *Member) flags() []string {
	g, own := m.group, []string{"--dir", m.Dir, "--listen", m.Addr, "--http", m.HTTP}
	switch {
	case m.Join == nil && !g.options.Alone:
		return slices.Concat(g.args, own, []string{"--index", strconv.Itoa(m.Index), "--peers", strings.Join(g.founders, ","), "--advertise", m.Public})
	case g.network != nil:
		own = append(own, "--advertise", m.Public)
	}
	if m.Join == nil {
		return slices.Concat(g.args, own)
	}
	return slices.Concat(g.joinArgs, own, m.Join)
}

// Kill kills the processes of several members at nearly the same time.
func Kill(members ...*Member) {
	for _, m := range members {
		if m.Running() {
			_ = m.Signal(os.Kill)
		}
	}
	for _, m := range members {
		m.Kill()
	}
}

// Pause stops the process with SIGSTOP, like a suspended machine, and waits until it has
// stopped.
func (m *Member) Pause() error {
	if err := m.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	m.paused = true
	for {
		err := unix.Waitid(unix.P_PID, m.PID(), nil, unix.WSTOPPED|unix.WNOWAIT, nil)
		if !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}

// Resume continues a paused process.
func (m *Member) Resume() error {
	m.paused = false
	return m.Signal(syscall.SIGCONT)
}

// Relocate gives a founder on a [Direct] network new addresses, also in the --peers of all founders.
func (m *Member) Relocate() error {
	addrs, err := FreePorts(2)
	if err != nil {
		return err
	}
	g := m.group
	g.edit(func() { m.Addr, m.Public, m.HTTP, g.founders[m.Index] = addrs[0], addrs[0], addrs[1], addrs[0] })
	return nil
}

// LoseDisk kills the process and deletes its directory.
func (m *Member) LoseDisk() error {
	m.Kill()
	return os.RemoveAll(m.Dir)
}

// CopyDisk kills the process and copies its directory.
func (m *Member) CopyDisk(to string) error {
	m.Kill()
	return os.CopyFS(to, os.DirFS(m.Dir))
}

// DiskUse returns the total length of the files below a directory, and their allocated
// bytes. It ignores files that disappear meanwhile.
func DiskUse(dir string) (length, allocated int64) {
	_ = filepath.Walk(dir, func(_ string, file fs.FileInfo, err error) error {
		if err == nil && file.Mode().IsRegular() {
			length += file.Size()
			allocated += file.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return nil
	})
	return length, allocated
}

// Alarm returns an error if a process of the member has ever reported a bug.
func (m *Member) Alarm() error {
	out := m.Output()
	for _, alarm := range []string{"panic:", "invariant", "fatal error:", "DATA RACE"} {
		if at := strings.Index(out, alarm); at >= 0 {
			return fmt.Errorf("%s: %.3000s", m.Name, out[strings.LastIndexByte(out[:at], '\n')+1:])
		}
	}
	return nil
}

// Ready waits until the member votes and its leader answers.
func (m *Member) Ready(ctx context.Context) error {
	return Await(ctx, m.Name, func() error {
		_, err := m.readyInfo()
		if err == nil {
			_, err = m.Get("/readyz")
		}
		return err
	})
}

// Readmitted waits until a member that lost its disk is ready in an epoch after the given one.
func (m *Member) Readmitted(ctx context.Context, epoch uint64) error {
	return Await(ctx, "the readmission of "+m.Name, func() error {
		info, err := m.readyInfo()
		if now, _ := strconv.ParseUint(info["epoch"], 10, 64); err == nil && now <= epoch {
			err = fmt.Errorf("its epoch %d is not after %d", now, epoch)
		}
		return err
	})
}

// readyInfo returns the fields of INFO, or an error if the member is not ready.
func (m *Member) readyInfo() (map[string]string, error) {
	if err := m.Err(); err != nil {
		return nil, err
	}
	info, err := m.Info()
	if err == nil && (info["phase"] != "member" || info["ready"] != "1") {
		err = fmt.Errorf("%s is not ready (%s): %s", m.Name, info["phase"], info["not_ready_because"])
	}
	return info, err
}

// Do sends one command over a new connection and returns the text of the reply.
func (m *Member) Do(command ...string) (string, error) {
	c, err := m.Dial()
	if err != nil {
		return "", err
	}
	defer c.Close()
	v, err := c.Do(command...)
	return string(v.Str), err
}

// Info returns the fields of the reply to INFO.
func (m *Member) Info() (map[string]string, error) {
	text, err := m.Do("INFO")
	fields := make(map[string]string)
	for line := range strings.SplitSeq(text, "\r\n") {
		if name, value, ok := strings.Cut(line, ":"); ok {
			fields[name] = value
		}
	}
	return fields, err
}

// Number returns a numeric field of INFO.
func (m *Member) Number(field string) (uint64, error) {
	info, err := m.Info()
	if err != nil {
		return 0, err
	}
	return strconv.ParseUint(info[field], 10, 64)
}

// Leads reports whether the member regards itself as the leader.
func (m *Member) Leads() bool {
	info, _ := m.Info()
	return info["consensus_role"] == "leader"
}

// Get sends a request to the member's HTTP address, like the function [Get].
func (m *Member) Get(path string) (string, error) {
	site := url.URL{Scheme: "http", Host: m.HTTP}
	if password := m.group.options.Password; password != "" {
		site.User = url.UserPassword("default", password)
	}
	return Get(site.String()+path, commandTimeout)
}

// Get returns the content of a URL. For a status other than 200, the error contains it.
func Get(address string, timeout time.Duration) (string, error) {
	web := http.Client{Timeout: timeout, Transport: &http.Transport{DisableKeepAlives: true}}
	r, err := web.Get(address)
	if err != nil {
		return "", err
	}
	defer func() { _ = r.Body.Close() }()
	b, err := io.ReadAll(r.Body)
	if err == nil && r.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", r.Status, strings.TrimSpace(string(b)))
	}
	return string(b), err
}

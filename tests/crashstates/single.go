package crashstates

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"diskv/server"
	"diskv/tests/faultfs"
	"diskv/tests/process"
)

// perRound is the number of commands of each writer in a round.
const perRound = 40

// syncDelay makes every sync last long enough for a client to note the position after a
// reply. The test therefore detects a reply that comes before the end of its sync.
const syncDelay = 300 * time.Microsecond

// version is one value of a key over time.
type version struct {
	value       string
	absent      bool
	sent, acked int // positions in the recording; acked is -1 without a reply
}

// writer sends a sequence of commands on one key. Each of them creates a version.
type writer struct {
	key      string
	session  string // empty without a session
	versions []version
	next     func(n int, v version) (command []string, after version)
	found    map[string][]int // versions by value; "" for a missing key
}

// appends returns a writer whose command n appends "n " in a session.
func appends(key string) *writer {
	return &writer{key: key, next: func(n int, v version) ([]string, version) {
		item := fmt.Sprint(n, " ")
		return []string{"APPEND", key, item}, version{value: v.value + item}
	}}
}

// registers returns a writer that overwrites and deletes values of many lengths.
func registers(key string, longest int) *writer {
	return &writer{key: key, next: func(n int, _ version) ([]string, version) {
		if n%7 == 6 {
			return []string{"DEL", key}, version{absent: true}
		}
		value := fmt.Sprintf("%s %d %s", key, n, strings.Repeat(string(rune('a'+n%26)), n*397%longest))
		return []string{"SET", key, value}, version{value: value}
	}}
}

// single is the workload for a single node.
type single struct {
	fs      *faultfs.FS
	writers []*writer
}

func runSingle(ctx context.Context, o Options, dir string) (t *trace, err error) {
	mount := filepath.Join(dir, "disk")
	if err := os.Mkdir(mount, 0o700); err != nil {
		return nil, err
	}
	w := &single{writers: []*writer{
		appends("a0"), appends("a1"), appends("a2"), registers("small", 300), registers("large", 4000),
	}}
	if w.fs, err = faultfs.Mount(mount, faultfs.Options{Record: true}); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, w.fs.Unmount()) }()
	w.fs.Fault(faultfs.Fault{Op: faultfs.OpSync | faultfs.OpSyncDir, Delay: syncDelay})

	l := life{name: "single", dir: "data", options: options()}
	at := l.options
	at.Dir, at.Listen = filepath.Join(mount, l.dir), "unix:"+filepath.Join(dir, "node")
	for i := range o.Rounds {
		if err := w.round(ctx, at, 0); err != nil {
			return nil, err
		}
		l.cleans = append(l.cleans, w.fs.Position())
		if err := w.round(ctx, at, 1+o.Seed*uint64(o.Rounds)+uint64(i)); err != nil {
			return nil, err
		}
	}
	t = &trace{recording: w.fs.Recorded(), lives: []life{l}, recover: w.recover}
	for _, x := range w.writers {
		x.index()
		t.acks += len(x.versions) - 1
	}
	t.note()
	return t, nil
}

// round starts the node and runs all writers. If cut is 0, it then stops the node cleanly.
// Otherwise it cuts the power during the writes, with cut as the seed.
func (w *single) round(ctx context.Context, o server.Options, cut uint64) error {
	n, err := start(o)
	if err != nil {
		return err
	}
	if err := n.ready(); err != nil {
		return errors.Join(err, n.stop())
	}
	begun := w.fs.Position()
	errs := make([]error, len(w.writers))
	var wg sync.WaitGroup
	for i, x := range w.writers {
		wg.Go(func() { errs[i] = x.write(ctx, o.Listen, w.fs.Position) })
	}
	if cut != 0 {
		// About half of the writes need this number of operations.
		err := await("there is something to lose", func() (bool, error) { return w.fs.Position() > begun+perRound+int(cut%17), nil })
		w.fs.PowerCut(cut)
		wg.Wait()
		_ = n.stop() // the node has failed, so ignore its error
		w.fs.PowerOn()
		return err
	}
	wg.Wait()
	return errors.Join(errors.Join(errs...), n.stop())
}

// write sends the commands of a round until one fails. It first repeats a session command
// without a reply from the previous round.
func (x *writer) write(ctx context.Context, addr string, position func() int) error {
	c, err := process.Dial(addr)
	if err != nil {
		return err
	}
	defer c.Close()
	if len(x.versions) == 0 {
		x.versions = []version{{absent: true, sent: -1, acked: 0}}
		if x.key[0] == 'a' {
			v, err := c.Do("DISKV.SESSION")
			if err != nil {
				return err
			}
			x.session = string(v.Str)
		}
	}
	if n := len(x.versions) - 1; x.versions[n].acked < 0 && x.session != "" {
		if err := x.again(c, n); err != nil {
			return err
		}
		x.versions[n].acked = position()
	}
	for range perRound {
		if err := ctx.Err(); err != nil {
			return err
		}
		n := len(x.versions)
		command, after := x.next(n, x.versions[n-1])
		after.sent, after.acked = position(), -1
		x.versions = append(x.versions, after)
		if _, err := c.Do(x.once(n, command)...); err != nil {
			return fmt.Errorf("%v: %w", command[:2], err)
		}
		x.versions[n].acked = position()
	}
	return nil
}

// once wraps a command for the writer's session, if it has one.
func (x *writer) once(n int, command []string) []string {
	if x.session == "" {
		return command
	}
	return slices.Concat([]string{"DISKV.ONCE", x.key, x.session, fmt.Sprint(n)}, command)
}

// index indexes the versions by value.
func (x *writer) index() {
	x.found = map[string][]int{}
	for i, v := range x.versions {
		x.found[v.value] = append(x.found[v.value], i)
	}
}

// singleSeen is the recovered state: the possible versions of each writer's key.
type singleSeen struct {
	w        *single
	versions [][]int
	clean    bool // the log needed no repair
}

// recover starts a node on a directory and reads all keys.
func (w *single) recover(l *life, dir, socket string) (observation, error) {
	seen := &singleSeen{w: w, clean: asStopped(dir)}
	o := l.options
	o.Dir, o.Listen = dir, "unix:"+socket
	n, err := start(o)
	if err != nil {
		return nil, err
	}
	err = n.ready()
	if err == nil {
		err = w.ask(o.Listen, seen)
	}
	if err := errors.Join(err, n.stop()); err != nil {
		return nil, err
	}
	if !asStopped(dir) {
		return nil, errors.New("a clean stop behind the recovery leaves a log that is to be repaired")
	}
	return seen, nil
}

func (w *single) ask(addr string, seen *singleSeen) error {
	c, err := process.Dial(addr)
	if err != nil {
		return err
	}
	defer c.Close()
	keys := 0
	for _, x := range w.writers {
		v, err := c.Do("GET", x.key)
		if err != nil {
			return err
		}
		if !v.IsNull() {
			keys++
		}
		versions := x.found[string(v.Str)]
		if len(versions) == 0 {
			return fmt.Errorf("key %s has a value that it was never given: %.100q", x.key, v.Str)
		}
		seen.versions = append(seen.versions, versions)
		if n := versions[0]; x.session != "" && n > 0 {
			if err := x.again(c, n); err != nil {
				return err
			}
		}
	}
	v, err := c.Do("DBSIZE")
	if err == nil && v.Int != int64(keys) {
		return fmt.Errorf("there are %d keys, and not %d: some were never written", v.Int, keys)
	}
	return err
}

// again repeats the last executed operation of a session. The reply must be the same.
func (x *writer) again(c *process.Conn, n int) error {
	command, _ := x.next(n, x.versions[n-1])
	v, err := c.Do(x.once(n, command)...)
	if err != nil {
		return fmt.Errorf("operation %d of the session of %s, again: %w", n, x.key, err)
	}
	if want := len(x.versions[n].value); v.Int != int64(want) {
		return fmt.Errorf("operation %d of the session of %s, again: the answer is %d, it was %d", n, x.key, v.Int, want)
	}
	return nil
}

func (s *singleSeen) check(l *life, prefix int) error {
	if slices.Contains(l.cleans, prefix) && !s.clean {
		return errors.New("behind a clean stop the log is to be repaired")
	}
	for i, x := range s.w.writers {
		low, high := 0, 0
		for j, v := range x.versions {
			if v.acked >= 0 && v.acked <= prefix {
				low = j
			}
			if v.sent < prefix {
				high = j
			}
		}
		ok := slices.ContainsFunc(s.versions[i], func(n int) bool { return low <= n && n <= high })
		if !ok {
			return fmt.Errorf("key %s has version %v: %d versions were acknowledged, %d sent", x.key, s.versions[i], low, high)
		}
	}
	return nil
}

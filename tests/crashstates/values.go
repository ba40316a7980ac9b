package crashstates

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"diskv/datadir"
	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/server"
	"diskv/snapshot"
	"diskv/tests/support/process"
)

// runValues runs the other workloads with values-on-disk. The nodes spill, clean, receive and restore value files.
func runValues(ctx context.Context, r *run) (all []*trace, _ error) {
	r.valuesOnDisk = true
	for _, workload := range []func(context.Context, *run) ([]*trace, error){runSingle, runMember, healValues} {
		traces, err := workload(ctx, r)
		if err != nil {
			return nil, err
		}
		all = append(all, traces...)
	}
	return all, nil
}

// restingKeys is the number of keys that come to rest after a few writes. They do so at different times, so a
// node must copy values to clean its files.
const restingKeys = 16

// resting returns the writers of these keys and of a backlog, if the run has values on disk.
func (r *run) resting() (w single) {
	for i := 0; r.valuesOnDisk && i < restingKeys; i++ {
		key := fmt.Sprint("resting", i)
		w = append(w, &writer{key: key, limit: 1 + i%2*i, next: func(n int, _ version) ([]string, version) {
			value := fmt.Sprint(key, n, strings.Repeat(".", 900))
			return []string{"SET", key, value}, version{value: value}
		}})
	}
	if r.valuesOnDisk {
		w = append(w, backlog())
	}
	return w
}

const (
	backlogKey = "list-backlog"
	pushAndPop = "redis.call('RPUSH', KEYS[1], ARGV[1]) redis.call('LPOP', KEYS[1], ARGV[2]) return redis.call('LLEN', KEYS[1])"
)

// backlog returns the writer of a sealed list. Each command pushes a job that fills a block, and some also pop jobs.
func backlog() *writer {
	return &writer{key: backlogKey, appends: true, next: func(n int, v version) ([]string, version) {
		job, pops := fmt.Sprint(n, strings.Repeat(".", 300), " "), 0
		if n > 16 && n%4 == 0 {
			pops = 3
		}
		jobs := strings.SplitAfter(v.value+job, " ")
		jobs = jobs[pops : len(jobs)-1]
		return []string{"EVAL", pushAndPop, "1", backlogKey, job, fmt.Sprint(pops)}, version{value: strings.Join(jobs, ""), reply: int64(len(jobs))}
	}}
}

// configure gives a group the settings of the run.
func (r *run) configure(addr string) error {
	if !r.valuesOnDisk {
		return nil
	}
	c, err := process.Dial(addr)
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Do("CONFIG", "SET", "values-on-disk", "yes", "list-spill-bytes", "1")
	return err
}

// countCleaned notes whether a node has copied values between files.
func (r *run) countCleaned(n *running) {
	if s, err := n.Status(); err == nil && s.Values.Cleaned > 0 {
		r.report.Marks["values cleaned"]++
	}
}

// countSealed notes whether a node has sealed the backlog.
func (r *run) countSealed(addr string) {
	c, err := process.Dial(addr)
	if err != nil {
		return
	}
	defer c.Close()
	_, err = c.Do("LPOS", backlogKey, "job")
	if err != nil && strings.Contains(err.Error(), "needs the whole list") {
		r.report.Marks["list sealed"]++
	}
}

// healValues removes a value file under a single node.
func healValues(ctx context.Context, r *run) (_ []*trace, err error) {
	w := r.resting()
	t := newTrace(options(r.socket("node")))
	t.recover = w.recover
	n, err := start(t.options)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, t.stop(n)) }()
	if err := n.ready(); err != nil {
		return nil, err
	}
	if err := r.configure(t.options.Listen); err != nil {
		return nil, err
	}
	if err := <-w.load(ctx, t); err != nil {
		return nil, err
	}
	return []*trace{t}, t.harm(n, harm{file: someValueFile, damage: remove})
}

func someValueFile(fsys vfs.FS) string {
	entries, _ := fsys.ReadDir("data/snapshot")
	i := slices.IndexFunc(entries, func(e fs.DirEntry) bool { return strings.HasSuffix(e.Name(), ".values") })
	if i < 0 {
		return "" // its damage fails
	}
	return "data/snapshot/" + entries[i].Name()
}

// checkValues reads each value that the newest snapshot of a member names, which a start does not.
func checkValues(o server.Options) error {
	dir, err := datadir.Open(datadir.Options{Path: o.Dir, FS: o.FS, Group: o.Group, Size: size, Logger: o.Logger})
	if err != nil {
		return err
	}
	defer dir.Close()
	info, ok, err := snapshot.Newest(o.FS, "data/snapshot")
	if !ok {
		return err
	}
	loaded, err := dir.LoadSnapshot(paxos.Slot(info.Header.Slot))
	if err != nil {
		return err
	}
	return loaded.Machine.Image().Records(func([]byte) error { return nil })
}

// lostToValues reports whether a value file has caused a quarantine.
func lostToValues(fsys vfs.FS, name string) bool {
	why, _ := vfs.ReadFile(fsys, "data/quarantine/"+name+"/WHY")
	return strings.Contains(string(why), "value file")
}

package crashstates

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"diskv/server"
	"diskv/tests/support/bag"
	"diskv/tests/support/process"
)

// perRound is the number of commands of each writer in a round.
const perRound = 40

// version is one value of a key over time.
type version struct {
	value       string // empty for a missing key
	reply       int64  // to an append
	sent, acked int    // positions in the recording; acked is -1 without a reply
}

// writer sends a sequence of commands on one key. Each of them creates a version.
type writer struct {
	key      string
	appends  bool
	session  string // empty without a session
	versions []version
	limit    int // of the commands in all rounds; 0: none
	next     func(n int, v version) (command []string, after version)
}

// appends returns a writer whose command n appends "n " in a session.
func appends(key string) *writer {
	return &writer{key: key, appends: true, next: func(n int, v version) ([]string, version) {
		item := fmt.Sprint(n, " ")
		value, reply := bag.Of(key).Added(v.value, item)
		return bag.Of(key).Add(key, item), version{value: value, reply: reply}
	}}
}

// registers returns a writer that overwrites and deletes values of many lengths.
func registers(key string, longest int) *writer {
	return &writer{key: key, next: func(n int, _ version) ([]string, version) {
		if n%7 == 6 {
			return []string{"DEL", key}, version{}
		}
		value := fmt.Sprintf("%s %d %s", key, n, strings.Repeat(string(rune('a'+n%26)), n*397%longest))
		return []string{"SET", key, value}, version{value: value}
	}}
}

// single is the workload for a single node.
type single []*writer

func runSingle(ctx context.Context, r *run) ([]*trace, error) {
	w := single{appends("a0"), appends("list-0"), appends("set-0"), appends("zset-0"), registers("small", 300), registers("large", 4000)}
	w = append(w, r.resting()...)
	t := newTrace(options(r.socket("node")))
	t.recover = w.recover
	for i := range 2 * r.Rounds { // clean stops and power cuts alternate
		n, err := start(t.options)
		if err != nil {
			return nil, err
		}
		if err := n.ready(); err != nil {
			return nil, errors.Join(err, n.stop())
		}
		if err := r.configure(t.options.Listen); err != nil {
			return nil, errors.Join(err, n.stop())
		}
		load := w.load(ctx, t)
		if i%2 == 0 {
			err = <-load
			r.countCleaned(n)
			r.countSealed(t.options.Listen)
			err = errors.Join(err, t.stop(n))
		} else {
			err = t.cut(n, perRound, r.cutSeed(i/2), load) // after about half of the writes
			<-load
		}
		if err != nil {
			return nil, err
		}
	}
	for _, x := range w {
		r.report.Acks += len(x.versions) - 1
	}
	return []*trace{t}, nil
}

// load starts a round of all writers.
func (w single) load(ctx context.Context, t *trace) <-chan error {
	return parallel(len(w), func(i int) error { return w[i].write(ctx, t.options.Listen, t.Position) })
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
		x.versions = []version{{sent: -1, acked: 0}}
		if x.appends {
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
		if x.limit != 0 && n > x.limit {
			break
		}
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

// recover starts a node and reads all keys.
func (w single) recover(o server.Options) (_ check, err error) {
	n, err := start(o)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, n.stop()) }()
	if err := n.ready(); err != nil {
		return nil, err
	}
	c, err := process.Dial(o.Listen)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	keys := 0
	found := make([][]int, len(w)) // for each writer, the versions with the recovered value
	for i, x := range w {
		v, err := c.Do(bag.Of(x.key).Read(x.key)...)
		v = bag.Of(x.key).AsString(v)
		if err != nil {
			return nil, err
		}
		if !v.IsNull() {
			keys++
		}
		for n, version := range x.versions {
			if version.value == string(v.Str) {
				found[i] = append(found[i], n)
			}
		}
		if len(found[i]) == 0 {
			return nil, fmt.Errorf("key %s has a value that was never written: %.100q", x.key, v.Str)
		}
		if n := found[i][0]; x.session != "" && n > 0 {
			if err := x.again(c, n); err != nil {
				return nil, err
			}
		}
	}
	v, err := c.Do("DBSIZE")
	if err == nil && v.Int != int64(keys) {
		err = fmt.Errorf("the node has %d keys, not %d: some were never written", v.Int, keys)
	}
	return func(prefix int) error { return w.check(found, prefix) }, err
}

// again repeats the last executed operation of a session. The reply must be the same.
func (x *writer) again(c *process.Conn, n int) error {
	command, _ := x.next(n, x.versions[n-1])
	v, err := c.Do(x.once(n, command)...)
	if err != nil {
		return fmt.Errorf("operation %d of the session of %s, again: %w", n, x.key, err)
	}
	if want := x.versions[n].reply; v.Int != want {
		return fmt.Errorf("operation %d of the session of %s, again: the answer is %d, it was %d", n, x.key, v.Int, want)
	}
	return nil
}

// check requires a version between the last acknowledged and the last sent one.
func (w single) check(found [][]int, prefix int) error {
	for i, x := range w {
		low, high := 0, 0
		for j, v := range x.versions {
			if v.acked >= 0 && v.acked <= prefix {
				low = j
			}
			if v.sent < prefix {
				high = j
			}
		}
		ok := slices.ContainsFunc(found[i], func(n int) bool { return low <= n && n <= high })
		if !ok {
			return fmt.Errorf("key %s has version %v: %d versions were acknowledged, %d sent", x.key, found[i], low, high)
		}
	}
	return nil
}

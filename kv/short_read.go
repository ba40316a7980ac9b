package kv

import (
	"bytes"

	"diskv/internal/redis/acl"
	"diskv/kv/internal/command"
	"diskv/kv/internal/exec"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/request"
	"diskv/kv/internal/work"
)

// The checks and the commit around a GET cost three times as much as the GET. But most checks depend only on the plan
// and on the head of a query: its database, user and options, the name, and the number of arguments. So when the
// full path has answered a plain read, the store keeps its call as a template until it renews the plan (plan.go).
//
// A query with the same head takes the short path. That path checks only the key, runs the same function of the
// command, and has nothing to commit. It never refuses a read, and never makes one wait. It leaves both to the full path.

// maxPlainArgs is the most arguments of a plain read, including the name.
const maxPlainArgs = 8

// readTemplate is what the full path has decided for all queries with one head.
type readTemplate struct {
	head []byte // the encoding up to the first argument after the name
	name []byte // the end of head
	args int
	call command.Call // without arguments, reply and item
}

// readTemplates holds the templates of the latest plain reads.
type readTemplates struct {
	list  [8]readTemplate
	added int                  // since the last plan
	args  [maxPlainArgs][]byte // of the running read
}

// forget drops the templates. It follows each change of a fact in the plan.
func (ts *readTemplates) forget() { ts.added = 0 }

// isPlainRead reports whether a read that could run on a view may become a template. c has run it.
func isPlainRead(c *command.Call, cmd *Command, a *exec.Request) bool {
	if c.Spec != a.Spec || a.Spec.Flags&Fast == 0 || !command.HasOneKey(a.Spec) || len(cmd.Args) > maxPlainArgs {
		return false
	}
	return cmd.Purpose == 0 && len(cmd.Counts) == 0 && !c.NotifiesMisses()
}

// add keeps the call of a plain read, in place of the oldest one, unless its head has a template.
func (ts *readTemplates) add(query []byte, c *command.Call) {
	if ts.match(query) != nil {
		return
	}
	t := &ts.list[ts.added%len(ts.list)]
	ts.added++
	t.head = append(t.head[:0], headOf(query, c.Args)...)
	t.name = t.head[len(t.head)-len(c.Args[0]):]
	t.args = len(c.Args)
	t.call = *c
	t.call.Args, t.call.Out = nil, nil
	t.call.Found = keyspace.Item{}
}

// match returns the template for a query, or nil.
func (ts *readTemplates) match(query []byte) *readTemplate {
	for i := range min(ts.added, len(ts.list)) {
		if t := &ts.list[i]; bytes.HasPrefix(query, t.head) {
			return t
		}
	}
	return nil
}

// split fills args from a query with the head of t. It returns false for a malformed one.
func (t *readTemplate) split(args [][]byte, query []byte) (ok bool) {
	args[0] = t.name
	rest := query[len(t.head):]
	for i := 1; i < len(args); i++ {
		args[i], rest, ok = request.CutField(rest)
	}
	return ok && len(rest) == 0 && len(query) <= request.MaxArg
}

// answer runs a query on the short path. Without done, the query has at most counted as an access to its key.
func (t *readTemplate) answer(s *Store, way *exec.Way, dst, query []byte) (reply []byte, done bool) {
	c := &s.exec.Call
	*c = t.call
	c.Args, c.Out = s.caches.reads.args[:t.args], dst
	if t.split(c.Args, query) {
		done = runPlainRead(s, way, c)
	}
	reply = c.Out
	clear(c.Args)
	c.Args, c.Out = nil, nil
	return reply, done
}

// runPlainRead runs the copy of a template, and reports whether its reply is final.
func runPlainRead(s *Store, way *exec.Way, c *command.Call) (done bool) {
	a := exec.Request{Spec: c.Spec}
	refusal := a.Take(c.Args[1])
	if refusal != "" || !s.shards.Serves(a.Shard) {
		return false
	}
	c.Shard = a.Shard
	c.Mode = way.Mode
	c.Now, c.NowIsBound = way.Now, way.NowIsBound
	c.Found, c.Searched = s.caches.prefetch.results.get(c.DB.Shards[a.Shard], a.Key)
	*c.Lookups = command.Lookups{}
	way.Allowance.Begin(c.Budget)
	if c.Deny(a.Spec, c.Args).Reason == acl.Allowed {
		c.Run(a.Spec)
		done = !c.MustRetry && !c.Budget.Overdrawn()
	}
	if done {
		s.countLookups(c)
		s.work += int64(c.Budget.Used())
	}
	if done && c.DB.Number != 0 {
		s.stats.clusterCheck.RecordAdmitted(&Command{DB: c.DB.Number, Args: c.Args}, &a.Admission, way.Now+s.wallOffset)
	}
	*c.Budget = work.Budget{}
	return done
}

package exec

import (
	"strings"

	"diskv/internal/redis/acl"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/internal/state/undomark"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/request"
)

// ReapPerCommand is the number of expired keys that each logged command removes. It belongs to the log format.
const ReapPerCommand = 2

// transact executes a transaction. If a watched key may have changed, or a condition fails, it executes nothing and replies with null.
func (e *Executor) transact(t *request.Transaction) {
	c := &e.Call
	e.host.SetInTransaction(true)
	defer e.host.SetInTransaction(false)
	if !e.host.Unchanged(c, t.Watched) {
		c.Out = resp.AppendNull(c.Out)
		return
	}
	if conditions := t.Conditions(); conditions != nil {
		if met := runConditions(c, conditions); !met {
			return
		}
	}
	whole := c.Has(release.WholeRestores) && undomark.Restores(c.Args)
	if c.Logged {
		e.host.Reap(ReapPerCommand * (len(t.Commands) - 1))
	}
	body := t.Body()
	c.Out = resp.AppendArray(c.Out, len(body))
	e.Counting.Begin()
	now := e.Counting.Now()
	reported := 0 // the reads among so many commands
	if e.host.WantsReads() {
		reported = t.LastWrite()
	}
	for i := range body {
		part := &body[i]
		if !c.Spend(c.Prices().Command) {
			break
		}
		if i%prefetchedCommands == 0 {
			prefetchFirstKeys(c, body[i:min(i+prefetchedCommands, len(body))])
		}
		c.Args, c.Shard, c.Crossed = part.Args, part.Shard, part.Crossed
		if d := c.Deny(part.Spec, c.Args); d.Reason != acl.Allowed {
			c.Fail(d.InTransaction())
			if whole {
				c.Budget.Abandon(d.Reply())
			}
			continue
		}
		if i < reported {
			reportReads(c, part)
		}
		start := len(c.Out)
		c.StopsAtChange = StopsAtChange(c.Mode, part.Spec)
		now = e.Counting.Run(c, part.Spec, now)
		if command.FailedAt(c.Out, start) && !c.Budget.Overdrawn() {
			abandonIfAtomic(c, whole, c.Out[start:])
		}
	}
}

// runConditions runs the conditions of EXEC. Unless they hold, it appends the whole reply of the transaction and returns false.
func runConditions(c *command.Call, conditions *request.Part) bool {
	defer func(args [][]byte) { c.Args = args }(c.Args)
	c.Args, c.Shard, c.Crossed = conditions.Args, conditions.Shard, conditions.Crossed
	start := len(c.Out)
	if d := c.Deny(conditions.Spec, c.Args); d.Reason != acl.Allowed {
		c.Fail(d.Reply())
	} else if c.Spend(c.Prices().Command) {
		c.Run(conditions.Spec)
	}
	met, failure := string(c.Out[start:]) == ":1\r\n", command.ErrorText(c.Out[start:])
	c.Out = c.Out[:start]
	if failure != "" {
		c.Fail(verdict.Discarded + strings.TrimPrefix(failure, "ERR "))
	} else if !met {
		c.Out = resp.AppendNull(c.Out)
	}
	return met
}

// abandonIfAtomic undoes a transaction in which a command has failed, if it must run as a whole. Any other one goes on, as in Redis.
func abandonIfAtomic(c *command.Call, restores bool, failure []byte) {
	switch {
	case restores:
		c.Budget.Abandon("ERR no key is restored, because one command has failed: " + command.ErrorText(failure))
	case c.FromSource: // a source sends only commands that have succeeded
		c.Budget.Abandon(command.ErrorText(failure))
	}
}

// reportReads reports the keys that a command of a transaction reads before a write. Like those of a script, they wait
// for the commit, which knows whether that write has changed them.
func reportReads(c *command.Call, part *request.Part) {
	if command.Cacheable(part.Spec) && !part.Spec.RunsScript() {
		for _, key := range part.Spec.Keys(part.Args) {
			c.Env.Read(key)
		}
	}
}

// prefetchedCommands is the number of a transaction's commands in one prefetch.
const prefetchedCommands = 64

// prefetchFirstKeys prefetches the first arguments of commands, unless they are few.
func prefetchFirstKeys(c *command.Call, commands []request.Part) {
	if len(commands) < prefetchedCommands/4 || c.DB.Keys <= keyspace.CachedKeys {
		return
	}
	keys := make([][]byte, 0, len(commands))
	for i := range commands {
		if args := commands[i].Args; len(args) > 1 {
			keys = append(keys, args[1])
		}
	}
	c.Env.Prefetch(c.DB, keys, 1)
}

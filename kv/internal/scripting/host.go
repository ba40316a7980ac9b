package scripting

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/script"
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/kv/internal/audit"
	"diskv/kv/internal/command"
	"diskv/kv/internal/exec"
	"diskv/kv/internal/program"
	"diskv/kv/internal/replication"
	"diskv/kv/internal/shortage"
	"diskv/shard"
)

// runProgram runs a script or function with the keys and arguments of the call.
func (s *Scripts) runProgram(c *command.Call, flags script.Flags, run func(*script.Engine, script.Run) ([]byte, error)) {
	_, last, _ := command.KeyRange(c.Spec, c.Args)
	keys, args := c.Args[3:last+1], c.Args[last+1:]
	h := &s.host
	defer func() { *h = host{} }()
	*h = host{scripts: s, outer: c, inner: *c, flags: flags, keyed: len(keys) > 0, shard: c.Shard}
	h.account.Begin(shortage.ScriptFacts{
		Level: c.Level, Now: c.Log, Args: c.Args[3:],
		ReadOnly: s.refusesWrites(c), LowDisk: c.LowDisk, FewReplicas: c.FewReplicas,
		Full: c.Env.Full(0), Overfull: c.Env.Overfull(), AllowsOOM: flags&script.AllowOOM != 0,
		Space: c.Space, Budget: c.Budget, Memory: c.Env,
	})
	h.inner.InScript = true
	h.checksTrial = c.Mode.IsDry() || s.Observe != nil && c.Spec.IsWrite()
	defer h.endChecks(c.Budget.Used())
	if flags&script.NoCluster != 0 && !s.sharded() {
		s.ClusterCheck.RecordCall(c, &s.Exec.Held, audit.NoClusterFlag, func() [][]byte { return c.Args[1:2] })
	}
	refusal := h.account.CheckStart()
	switch writes := flags&(script.Undeclared|script.NoWrites) == 0; {
	case flags&script.NoCluster != 0 && s.sharded():
		c.Fail("ERR Can not run script on cluster, 'no-cluster' flag is set.")
	case writes && !c.Spec.IsWrite():
		c.Fail("ERR Can not execute a script with write flag using *_ro command.")
	case writes && refusal != "":
		h.refuse(refusal)
	default:
		s.runTime = 0
		s.Scans.BeginScript()
		s.Exec.Counting.Begin()
		engine := s.Engine.At(c.Level)
		engine.ReportVersion(c.Settings.RedisVersion)
		c.Budget.OnTight(s.Engine.Collector())
		seed := h.beginChance()
		out, err := run(engine, script.Run{Host: h, Keys: keys, Args: args, Seed: seed, Budget: c.Budget, Rules: program.Rules(c.Level)})
		h.endChance()
		h.end(out, err)
	}
}

// Grow implements [script.Host].
func (h *host) Grow(dst []byte, n int) []byte { return h.outer.Budget.Grow(dst, n) }

// refuse refuses a script that may write. Most trials leave that to the log, which has the present limits and stamps.
func (h *host) refuse(refusal string) {
	stands := h.scripts.Exec.TakeRefusal(refusal)
	if !stands {
		stands = h.needLog()
	}
	if stands {
		h.outer.Fail(refusal)
	}
}

// end takes the reply of the script, or refuses the command.
func (h *host) end(out []byte, err error) {
	c := h.outer
	h.inner.Use(c.DB)
	size := len(out) - len(c.Out)
	if err == nil && !c.Has(release.CommandTimeLimit) && size > c.MaxValue+replySlack {
		err = fmt.Errorf("the reply of the script has %d bytes, more than max-value-bytes", size)
	}
	if c.Budget.Overdrawn() && c.Has(release.CommandTimeLimit) {
		return // the store names the limit
	}
	if err != nil {
		c.Budget.Abandon(cmp.Or(c.Budget.Refusal, fmt.Sprintf(verdict.ScriptAbortedFormat, err)))
		return
	}
	refusal := h.account.CheckEnd(out[len(c.Out):])
	switch {
	case refusal != "":
		c.Budget.Abandon(refusal)
	case c.FromSource && failedAtSourceToo(c, command.ErrorText(out[len(c.Out):])):
		c.OK()
	default:
		if !command.FailedAt(out, len(c.Out)) {
			h.countCaught()
		}
		if size > len(c.Out) { // the script has not paid for a copy of the earlier replies in its transaction
			out = c.Budget.Fit(out)
		}
		c.Out = out
	}
}

// host executes the commands of one script. They share its time, its budget and
// its journal.
type host struct {
	scripts *Scripts
	outer   *command.Call
	inner   command.Call // has its own selected database
	flags   script.Flags

	account shortage.Script
	read    bool // the script has read a key

	keyed bool // the script has declared or used a key, of shard
	shard shard.ID

	checksTrial bool // somebody wants to know whether the run needs the log
	neededLog   bool // a step of the run could not have happened in a trial
	chance      chance

	lastError []byte // the beginning of the last error reply to the script
	messages  int    // of redis.log
}

// Execute implements [script.Host].
func (h *host) Execute(dst []byte, args [][]byte, resp3 bool) []byte {
	prices := h.outer.Prices()
	if !h.outer.Spend(h.admissionWork(args)) {
		return dst
	}
	s := h.scripts
	if s.Exec.Held.Holding() {
		s.Exec.HoldCommand(args)
	}
	a, refusal := h.admit(args)
	if !h.checkTrial(&a, args, refusal) {
		return dst
	}
	if refusal != "" {
		out := resp.AppendError(dst, refusal)
		h.countRejected(args)
		h.recordError(out, len(dst))
		return out
	}
	if s.Trace != nil {
		h.traceCommand(args)
	}
	h.account.Record(&a)
	if a.Spec.Flags&command.ReadOnly != 0 && s.Store.WantsReads() {
		h.reportRead(a.Spec.Keys(args))
	}
	h.inner.Args = args
	h.inner.Out = dst
	h.inner.Shard = a.Shard
	h.inner.Crossed = a.Crossed
	counting := &s.Exec.Counting
	before := h.outer.Budget.Used()
	h.inner.Cold = false
	h.inner.StopsAtChange = exec.StopsAtChange(h.outer.Mode, a.Spec)
	changes := h.outer.Space.Journal.Changes
	counting.Run(&h.inner, a.Spec, counting.Now())
	changed := a.Write && h.outer.Space.Journal.Changes > changes
	if changed {
		h.account.RecordChange()
	}
	if h.account.Changed() && h.outer.Mode.IsDry() && h.outer.Mode != command.Rehearsal {
		h.needLog()
	}
	if h.inner.Cold && h.outer.Has(release.CheapLoops) {
		h.outer.Spend(h.outer.Budget.Used() - before) // it has waited for memory as long again
	}
	h.checkOutcome(&a, h.inner.Out[len(dst):], changed)
	h.recordError(h.inner.Out, len(dst))
	h.outer.MustRetry = h.outer.MustRetry || h.inner.MustRetry
	if h.inner.MustRetry && a.Spec.Group == "search" {
		h.needLog() // a query waits for the scan of an index, and the log does not
	}
	if shape := command.Shape(a.Spec, args) & (resp.FlatPairs | resp.NestedPairs | resp.Condensed); shape != 0 && !resp3 && h.outer.Spend(2*prices.Reply(len(h.inner.Out))) {
		h.inner.Out, _ = resp.Reshape(h.inner.Out[:len(dst)], slices.Clone(h.inner.Out[len(dst):]), shape)
	}
	return h.inner.Out
}

// reportRead reports the keys of a read. At feature level 0.1, as in Redis 7.0, the first read also
// counts for all declared keys.
func (h *host) reportRead(keys [][]byte) {
	if !h.read && !h.outer.Has(release.ValkeyScripting) {
		h.read, keys = true, append(keys, h.outer.Spec.Keys(h.outer.Args)...)
	}
	for _, key := range keys {
		h.outer.Env.Read(key)
	}
}

// Work implements [script.Host].
func (h *host) Work() int { return h.outer.Budget.Used() }

// refusesWrites reports whether a script must leave the keys alone.
func (s *Scripts) refusesWrites(c *command.Call) bool { return s.Link.ReadOnly() && !c.FromSource }

// failedAtSourceToo reports whether a script of a source has failed for a reason of its own. A Redis before 7.0
// may pass on such a script, because its writes before the error stay.
func failedAtSourceToo(c *command.Call, failure string) bool {
	if !c.Has(release.LenientFollowing) || failure == "" {
		return false
	}
	return !replication.NamesLimit(failure) && !strings.Contains(failure, errUnknownInScript)
}

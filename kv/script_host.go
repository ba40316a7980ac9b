package kv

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
	"diskv/kv/internal/work"
	"diskv/shard"
)

// scripting holds the means of this process to run scripts. It is no part of the state.
type scripting struct {
	engine   program.Engine
	compiled program.Compiled
	commands *Table // scriptCommands; naming it in a command would be an initialization cycle
	names    script.Names
	host     scriptHost // of the present run
	runTime  int64      // TIME of the present run; 0 before the first call

	dropped []DroppedLibrary // by rises of the level, until somebody takes them

	lent      int64 // free memory for the compiled forms, in bytes
	hasLender bool  // somebody calls LendToScripts

	// Read-only scripts leave no trace in the state.
	read          program.Cache
	uses          map[string]struct{} // the SHAs of their calls that the log has yet to note
	readTime      int64               // their last TIME
	queryTime     int64               // of the present one, in ns of log time
	readPenalties program.Penalties

	trialPenalties program.Penalties // of scripts whose trials have wasted much work
	reruns         reruns

	messages []ScriptMessage
	denials  []ScriptDenial
	trace    func(db uint8, args [][]byte)
	logged   bool                              // see TracesLogged
	observe  func(name []byte, neededLog bool) // see ObserveScripts
}

// TraceScripts shows each command of a script to trace, before its execution; nil ends
// that. The arguments are valid only during the call.
func (s *Store) TraceScripts(trace func(db uint8, args [][]byte)) { s.scripting.trace = trace }

// TracesLogged reports, during a call of the trace, whether the script comes from the log.
// Every member then runs it.
func (s *Store) TracesLogged() bool { return s.scripting.logged }

// ScriptMessage is a message of redis.log.
type ScriptMessage struct {
	Level int // from 0 (debug) to 3 (warning)
	Text  string
	// Unlogged marks the message of a query. No other member has it.
	Unlogged bool
}

// maxMessages is the number of messages that a store keeps.
const maxMessages = 16

// TakeMessages returns the first messages of scripts since the last call.
func (s *Store) TakeMessages() (messages []ScriptMessage) {
	messages, s.scripting.messages = s.scripting.messages, nil
	return messages
}

// runProgram runs a script or function with the keys and arguments of the call.
func runProgram(c *command.Call, flags script.Flags, run func(*script.Engine, script.Run) ([]byte, error)) {
	_, last, _ := command.KeyRange(c.Spec, c.Args)
	keys, args := c.Args[3:last+1], c.Args[last+1:]
	scripts := &storeOf(c).scripting
	h := &scripts.host
	defer func() { *h = scriptHost{} }()
	*h = scriptHost{outer: c, inner: *c, flags: flags, keyed: len(keys) > 0, shard: c.Shard}
	h.account.Begin(shortage.ScriptFacts{
		Level: c.Level, Now: c.Log, Args: c.Args[3:],
		ReadOnly: refusesWrites(c), LowDisk: c.LowDisk, FewReplicas: c.FewReplicas,
		Full: c.Env.Full(0), Overfull: c.Env.Overfull(), AllowsOOM: flags&script.AllowOOM != 0,
		Space: c.Space, Budget: c.Budget, Memory: c.Env,
	})
	h.inner.InScript = true
	h.screens = c.Mode.IsDry() || scripts.observe != nil && c.Spec.IsWrite()
	defer h.endScreening(c.Budget.Used())
	if flags&script.NoCluster != 0 && !c.Env.Sharded() {
		storeOf(c).recordForCluster(c, audit.NoClusterFlag, func() [][]byte { return c.Args[1:2] })
	}
	refusal := h.account.CheckStart()
	switch writes := flags&(script.Undeclared|script.NoWrites) == 0; {
	case flags&script.NoCluster != 0 && c.Env.Sharded():
		c.Fail("ERR Can not run script on cluster, 'no-cluster' flag is set.")
	case writes && !c.Spec.IsWrite():
		c.Fail("ERR Can not execute a script with write flag using *_ro command.")
	case writes && refusal != "":
		h.refuse(refusal)
	default:
		scripts.runTime = 0
		storeOf(c).caches.scans.BeginScript()
		exec.Of(c).Counting.Begin()
		engine := scripts.engine.At(c.Level)
		engine.ReportVersion(c.Settings.RedisVersion)
		c.Budget.OnTight(scripts.engine.Collector())
		seed := h.beginChance()
		out, err := run(engine, script.Run{Host: h, Keys: keys, Args: args, Seed: seed, Budget: c.Budget, Rules: program.Rules(c.Level)})
		h.endChance()
		h.end(out, err)
	}
}

// Grow implements [script.Host].
func (h *scriptHost) Grow(dst []byte, n int) []byte { return h.outer.Budget.Grow(dst, n) }

// refuse refuses a script that may write. Most trials leave that to the log, which has the present limits and stamps.
func (h *scriptHost) refuse(refusal string) {
	stands := exec.Of(h.outer).TakeRefusal(refusal)
	if !stands {
		stands = h.needLog()
	}
	if stands {
		h.outer.Fail(refusal)
	}
}

// end takes the reply of the script, or refuses the command.
func (h *scriptHost) end(out []byte, err error) {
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

// scriptHost executes the commands of one script. They share its time, its budget and
// its journal.
type scriptHost struct {
	outer *command.Call
	inner command.Call // has its own selected database
	flags script.Flags

	account shortage.Script
	read    bool // the script has read a key

	keyed bool // the script has declared or used a key, of shard
	shard shard.ID

	screens   bool // somebody wants to know whether the run needs the log
	neededLog bool // see needLog
	chance    scriptChance

	lastError []byte // see recordError
	messages  int    // of redis.log
}

// Execute implements [script.Host].
func (h *scriptHost) Execute(dst []byte, args [][]byte, resp3 bool) []byte {
	prices := h.outer.Prices()
	if !h.outer.Spend(h.admissionWork(args)) {
		return dst
	}
	s := storeOf(h.outer)
	if s.exec.Held.Holding() {
		s.exec.HoldCommand(args)
	}
	a, refusal := h.admit(args)
	if !h.screen(&a, args, refusal) {
		return dst
	}
	if refusal != "" {
		out := resp.AppendError(dst, refusal)
		h.countRejected(args)
		h.recordError(out, len(dst))
		return out
	}
	if s.scripting.trace != nil {
		h.traceCommand(args)
	}
	h.account.Record(&a.Admission)
	if a.Spec.Flags&ReadOnly != 0 && s.observers.wantsReads() {
		h.reportRead(a.Spec.Keys(args))
	}
	h.inner.Args = args
	h.inner.Out = dst
	h.inner.Shard = a.Shard
	h.inner.Crossed = a.Crossed
	counting := &s.exec.Counting
	before := h.outer.Budget.Used()
	h.inner.Cold = false
	h.inner.StopsAtChange = exec.StopsAtChange(h.outer.Mode, a.Spec)
	changes := s.space.Journal.Changes
	counting.Run(&h.inner, a.Spec, counting.Now())
	changed := a.Write && s.space.Journal.Changes > changes
	if changed {
		h.account.RecordChange()
	}
	if h.account.Changed() && h.outer.Mode.IsDry() && h.outer.Mode != command.Rehearsal {
		h.needLog()
	}
	if h.inner.Cold && h.outer.Has(release.CheapLoops) {
		h.outer.Spend(h.outer.Budget.Used() - before) // it has waited for memory as long again
	}
	h.screenOutcome(&a, h.inner.Out[len(dst):], changed)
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

// traceCommand shows a command to the trace.
func (h *scriptHost) traceCommand(args [][]byte) {
	s, db, logged := storeOf(h.outer), h.inner.DB.Number, h.outer.Logged
	trace, words := s.scripting.trace, slices.Clone(args)
	s.exec.Held.Do(exec.EffectBytes*len(words), func() {
		s.scripting.logged = logged
		trace(db, words)
	})
}

// admissionWork returns the work to check a command, and to hash its keys. A short argument counts as a key.
func (h *scriptHost) admissionWork(args [][]byte) int {
	const short = 128
	prices, longest := h.outer.Prices(), MaxKey
	if h.outer.Has(release.CheapLoops) {
		longest = short
	}
	cost, cut := prices.Command, false
	for _, arg := range args {
		cost += prices.Arg + work.Hash*min(len(arg), longest)
		cut = cut || len(arg) > longest
	}
	if !cut || longest == MaxKey {
		return cost
	}
	if spec, known := h.find(args); known && command.Fits(spec, len(args)) && spec.Flags&NoScript == 0 {
		for i := range command.KeyPositions(spec, args) {
			cost += work.Hash * min(len(args[i]), MaxKey)
		}
	}
	return cost
}

// reportRead reports the keys of a read. At feature level 0.1, as in Redis 7.0, the first read also
// counts for all declared keys.
func (h *scriptHost) reportRead(keys [][]byte) {
	if !h.read && !h.outer.Has(release.ValkeyScripting) {
		h.read, keys = true, append(keys, h.outer.Spec.Keys(h.outer.Args)...)
	}
	for _, key := range keys {
		h.outer.Env.Read(key)
	}
}

const (
	errNotInScripts    = "ERR This Redis command is not allowed from script"
	errUnknownInScript = "ERR Unknown command called from script"
)

// admit checks a command of the script.
func (h *scriptHost) admit(args [][]byte) (a admission, refusal string) {
	s := storeOf(h.outer)
	c := h.outer
	spec, known := h.find(args)
	switch {
	case !known && c.Has(release.ValkeyScripting) && slices.Contains(serverCommands, lowerName(args[0])):
		return a, errNotInScripts
	case (!known || !c.FromSource && forbiddenInScripts(c.Settings, args[0])) && !c.Has(release.ValkeyScripting):
		return a, "ERR Unknown Redis command called from script"
	case !known || !c.FromSource && forbiddenInScripts(c.Settings, args[0]):
		return a, errUnknownInScript
	case !command.Fits(spec, len(args)) && !c.Has(release.ValkeyScripting):
		return a, "ERR Wrong number of args calling Redis command from script"
	case !command.Fits(spec, len(args)):
		return a, "ERR Wrong number of args calling command from script"
	case !command.Runs(spec) || spec.Flags&(NoScript|NoMulti) != 0 || spec.Flags&command.FirstNoScript != 0 && !c.Has(release.ValkeyScripting):
		return a, errNotInScripts
	}
	refusal = h.permit(spec, args)
	if refusal != "" {
		return a, refusal
	}
	a, refusal = admitKeys(spec, args)
	if refusal != "" {
		return a, refusal
	}
	refusal = h.account.Check(h.inner.DB, &a.Admission, args)
	switch {
	case a.Write && (h.flags&script.NoWrites != 0 || !h.outer.Spec.IsWrite()):
		refusal = "ERR Write commands are not allowed from read-only scripts."
	case refusal != "":
	case !c.Has(release.ValkeyScripting) && command.HasBlockOption(spec, args):
		refusal = fmt.Sprintf("ERR %s command is not allowed with BLOCK option from scripts", args[0])
	case spec.Flags&command.AllKeys != 0 && s.ClusterScope() && !s.shards.Alone():
		refusal = errAllKeysInScript(s.level)
	case spec.Flags&command.AllKeys != 0 && a.Write && s.shards.Moves() && c.Has(release.NoFlushDuringMoves):
		refusal = errFlushInScript
	case spec.Flags&command.AllKeys != 0 && !s.Sharded():
		storeOf(c).recordForCluster(c, audit.CoversAllKeys, func() [][]byte { return args[:1] })
	case !a.Keyed:
	case !s.Sharded():
		h.checkDeclared(&a, args)
	case a.Crossed:
		refusal = command.ErrCrossSlot
	case !s.shards.Serves(a.Shard):
		refusal = "ERR Script attempted to access a non local key in a cluster node"
	case h.keyed && a.Shard != h.shard && h.flags&(script.Undeclared|script.AllowCrossSlotKeys) == 0:
		refusal = "ERR Script attempted to access keys that do not hash to the same slot"
	default:
		h.keyed, h.shard = true, a.Shard
	}
	return a, refusal
}

// find returns a command as the feature level of the slot has it. Other members may lack later ones.
func (h *scriptHost) find(args [][]byte) (spec *Spec, known bool) {
	s := storeOf(h.outer)
	spec, ok := s.scripting.commands.Find(args)
	switch {
	case !ok || !s.has(spec.Level()):
		return nil, false
	case !s.has(release.RelaxedArity):
		return command.AsAtFirst(spec, args), true
	}
	return spec, true
}

// Work implements [script.Host].
func (h *scriptHost) Work() int { return h.outer.Budget.Used() }

// Log implements [script.Host].
func (h *scriptHost) Log(level int, text string) {
	s, m := storeOf(h.outer), ScriptMessage{level, text, !h.outer.Logged}
	if len(s.scripting.messages) >= maxMessages || s.exec.Held.Holding() && h.messages >= maxMessages {
		return
	}
	h.messages++
	s.exec.Held.Do(len(text), func() { s.scripting.keep(m) })
}

func (s *scripting) keep(m ScriptMessage) {
	if len(s.messages) < maxMessages {
		s.messages = append(s.messages, m)
	}
}

// refusesWrites reports whether a script must leave the keys alone.
func refusesWrites(c *command.Call) bool { return storeOf(c).replicaOf.ReadOnly() && !c.FromSource }

// failedAtSourceToo reports whether a script of a source has failed for a reason of its own. A Redis before 7.0
// may pass on such a script, because its writes before the error stay.
func failedAtSourceToo(c *command.Call, failure string) bool {
	if !c.Has(release.LenientFollowing) || failure == "" {
		return false
	}
	return !replication.NamesLimit(failure) && !strings.Contains(failure, errUnknownInScript)
}

// checkDeclared counts a command of a script in a plain group, if its keys could lie in another group
// than the declared ones.
func (h *scriptHost) checkDeclared(a *admission, args [][]byte) {
	if h.keyed && !a.Crossed && a.Shard == h.shard {
		return
	}
	storeOf(h.outer).recordForCluster(h.outer, audit.UndeclaredKey, func() [][]byte {
		if !h.keyed {
			return [][]byte{a.Key}
		}
		return audit.Crossing(append([][]byte{h.outer.Args[3]}, a.Spec.Keys(args)...))
	})
}

package workload

import (
	"fmt"
	"slices"
	"strings"

	"diskv/internal/redis/verdict"
)

// A pipeline has a list of its own, which it appends to and reads.
const (
	pipelineWord = "-pipeline"
	maxPipeline  = 24
	// lostRead begins the error for a read whose state a later write may have replaced.
	lostRead = "ERR this read was not executed"
)

var pipelineKind = keyKind{"list" + pipelineWord + "-%d", []Verb{Append, Append, Append, Get}, maxPipeline}

// pipeline sends some commands in one write.
func (v *visitor) pipeline(p *pool) {
	v.mu.Lock()
	k := v.newKey(p, pipelineKind)
	v.mu.Unlock()
	defer k.close()
	var commands [][]string
	begun := v.Now()
	for range 2 + v.random.IntN(maxPipeline-1) {
		o := Op{Key: k.name, Client: v.id, Verb: pick(v.random, k.verbs), Call: begun}
		if o.Verb == Append {
			o.Arg = v.newMark(o.Key)
		}
		k.ops, commands = append(k.ops, o), append(commands, o.command())
	}
	replies, err := v.exchange(commands...)
	for i := range k.ops {
		o := &k.ops[i]
		v.record(o, o.setResult(replyAt(replies, i, err)))
	}
	v.checkers.Go(func() { v.check(k) })
}

// checkPipeline compares a pipeline with the last read of its list. Its commands must have
// run in their order and at most once. No write may follow a refusal that invites a retry,
// because some libraries then repeat the whole pipeline.
func checkPipeline(ops []Op) string {
	last := lastAudit(ops)
	if last == nil {
		return ""
	}
	final := marks(last.Text)
	executed, acknowledged := 0, 0 // lengths of the list
	var refusal string
	mayHaveRun := func(o Op) bool { return o.Verb == Append && o.Outcome != Refused }
	for i, o := range ops {
		if o.Client == Auditor {
			continue
		}
		ran := o.Verb == Append && executed < len(final) && final[executed] == o.Arg
		if ran {
			executed++
		}
		switch read := marks(o.Text); {
		case ran && o.Outcome == Refused:
			return fmt.Sprintf("the append of %q was refused, and it is there", o.Arg)
		case ran && refusal != "":
			return fmt.Sprintf("the append of %q ran after the refusal %q", o.Arg, refusal)
		case strings.HasPrefix(o.Why, lostRead) && !slices.ContainsFunc(ops[i:], mayHaveRun):
			return "a read was lost, although no later write of its pipeline has run"
		case o.Outcome == Refused && verdict.InvitesRetry(causeOf(o.Why)):
			refusal = o.Why
		case o.Outcome != OK:
		case o.Verb == Append && (!ran || o.Number != int64(executed)):
			return fmt.Sprintf("the append of %q was acknowledged, and it is not in its place", o.Arg)
		case o.Verb == Append:
			acknowledged = executed
		case len(read) < acknowledged || len(read) > executed || !slices.Equal(read, final[:len(read)]):
			return fmt.Sprintf("a read after %d appends returned %q", executed, o.Text)
		}
	}
	if executed < len(final) {
		return fmt.Sprintf("%q is there twice, or out of order", final[executed])
	}
	return ""
}

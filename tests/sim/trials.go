package sim

import (
	"slices"

	"diskv/replica"
)

// A member tries a script as a read, and logs it only if the store declines. In runs about scripts, plain clients therefore
// send reads and writes alike through one script that swallows errors. The history judges them like all other operations:
// a reply of a trial must be linearizable, and a write that a script has swallowed would be missing.

// swallowErrors runs a command, and reports a success unless memory or disks are full.
const swallowErrors = `local r = redis.pcall(unpack(ARGV))
if type(r) == 'table' and r.err and not r.err:find('^OOM') and not r.err:find('^MISCONF') then return {ok = 'OK'} end
return r`

// chooseScriptedKind makes a run about scripts one of the short kinds.
func (o *Options) chooseScriptedKind() {
	o.Light = o.Seed%3 != 1
	o.Leases = o.Seed%3 == 1
	o.Values = o.Seed%3 == 2
}

// triedArgs returns the call of that script for a command.
func (o *operation) triedArgs(args []string) []string {
	return append([]string{"EVAL", swallowErrors, "1", o.key}, args...)
}

// tryPipeline sends reads and writes as trials, and then logs the write that the store has declined. The later operations have
// not run, and the client gives them up.
func (w *group) tryPipeline(d dice, then func()) {
	ops := make([]*operation, 1+d.IntN(maxPipeline))
	for i := range ops {
		switch p := d.Float64(); {
		case p < 0.5:
			ops[i] = w.plainRead(w.drawKey(d).name)
		case p < 0.7:
			ops[i] = &operation{key: w.keyOf(keyRegister), verb: verbDelete}
			w.record(ops[i])
		default:
			ops[i] = w.plainWrite(d)
		}
		ops[i].tried = ops[i].canBeLong() && ops[i].key[0] != keyBank && ops[i].work == 0
	}
	w.issued++ // most of them end early
	ops = slices.DeleteFunc(ops, func(op *operation) bool { return !op.tried })
	if len(ops) == 0 {
		then()
		return
	}
	for _, op := range ops {
		addsToSet := op.verb == verbAppend && op.shortArgs(phaseWatch)[0] == "SADD"
		op.tried = op.verb != verbDelete && !addsToSet || op.number%2 == 0 // DEL and SADD also have a trial without a script
	}
	n := w.drawNode(d)
	p := &pipeline{tentative: true, refusable: d.chance(0.5)}
	for _, op := range ops {
		op.tried = op.tried && (!p.refusable || op.reads() || d.chance(0.5)) // any write may come without a script
	}
	if !w.calm && d.chance(0.06) {
		w.fillMemory(d)
	}
	p.then = func() {
		i := slices.IndexFunc(ops, func(op *operation) bool { return op.request.outcome == replica.Declined })
		if i < 0 || ops[i].reads() {
			then()
			return
		}
		w.mark("scripts: declined write logged")
		if ops[i].verb == verbAppend && !ops[i].tried {
			w.mark("scripts: plain addition to a set undone")
		}
		if !w.calm && d.chance(0.2) { // the leader then tries the script too
			w.lowDisksUntil = w.now + w.soon()
		}
		w.pipeline(n, ops[i:i+1], then)
	}
	w.sendPipeline(n, p, ops)
}

// tried checks the outcome of a trial.
func (c *checker) tried(q *request, r replica.Reply) {
	w, op := c.w, q.op
	if r.Outcome == replica.Deferred {
		w.mark("scripts: command behind a declined one deferred")
	}
	if r.Outcome != replica.Done {
		return
	}
	for _, earlier := range q.pipe.requests[:slices.Index(q.pipe.requests, q)] {
		if earlier.outcome == replica.Declined {
			w.fail("member %d answers %v, although %v of its pipeline still needs the log", q.at.id, op, earlier.op)
		}
	}
	c.inOrder(q)
	if q.pipe.refusable && !op.reads() && outOfMemory(r.Data) {
		w.mark("scripts: write refused before the log")
		return
	}
	c.read(q, r.Data)
	switch {
	case op.verb == verbDelete && !op.tried:
		w.mark("scripts: plain deletion of an absent key skips the log")
	case op.verb == verbDelete:
		w.mark("scripts: deletion of an absent key skips the log")
	case !op.reads():
		w.fail("member %d answers %v with %q, without the log", q.at.id, op, r.Data)
	case q.at.led:
		w.mark("scripts: read skips the log at the leader")
	default:
		w.mark("scripts: read skips the log at a follower")
	}
}

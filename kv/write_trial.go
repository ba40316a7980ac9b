package kv

import (
	"diskv/internal/state/idlewrite"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/shard"
)

// A plain write has a trial like a script (script_trial.go), if package idlewrite has a rule for it. Most run only in a state in which they
// change nothing. Those on the elements of a collection just run, and a change is undone. The log gives every refusal, because it has the present limits and stamps.
// On a low disk more writes have a trial: see low_disk_idle.go.

// mayBeTried reports whether a write may come as a query.
func (a *admission) mayBeTried(cmd *Command) bool {
	return a.spec.RunsScript() || idlewrite.KindOf(a.spec.Name, cmd.Args) != 0 || cmd.LowDisk
}

// runIfIdle runs a plain write or a transaction in a trial, or ends that trial.
func (s *Store) runIfIdle(c *command.Call, cmd *Command, a *admission) {
	if cmd.LowDisk && a.isUndoable() {
		s.runUnlessEffective(c, cmd, a)
		return
	}
	if a.refusal(s.shortages(cmd, a)) != "" || !mayRunIdle(c, a.spec) {
		c.NeedLog()
		return
	}
	if !dependsOnElements(a.spec, c.Args) {
		c.Trial = true
		c.NowIsBound = false // no such reply shows the time, and a write that is idle at a later time is idle now
	}
	c.Run(a.spec)
	if s.hasEffects() {
		c.NeedLog()
	}
}

// dependsOnElements reports whether only its run can tell that a write changes nothing.
func dependsOnElements(spec *Spec, args [][]byte) bool {
	rule := idlewrite.KindOf(spec.Name, args).Rule()
	return rule == idlewrite.NoElements || rule == idlewrite.HasElements
}

// hasEffects reports whether the present command has changed a key or has published. Only the log brings an event, such as keymiss, to all members.
func (s *Store) hasEffects() bool { return s.publisher.pending != nil || s.space.Journal.Len() > 0 }

// mayRunIdle reports whether a write will change nothing, will end its trial before a change, or depends on elements.
func mayRunIdle(c *command.Call, spec *Spec) bool {
	switch rule := idlewrite.KindOf(spec.Name, c.Args).Rule(); rule {
	case idlewrite.NoKeys, idlewrite.NoSource:
		return lacksKeys(c, spec, c.Args, rule == idlewrite.NoSource)
	case idlewrite.NoElements, idlewrite.HasElements:
		return !isWithheld(c, c.Args[1])
	case idlewrite.KeyTaken:
		return isTaken(c, c.Args[1])
	case idlewrite.Loaded:
		return !c.Env.Sharded() // in a cluster it renews the script at groups that have dropped it
	default:
		return rule == idlewrite.NoDelivery || rule == idlewrite.NoExcess
	}
}

// isWithheld reports whether a blocked client is about to change a key, which a trial must not miss.
func isWithheld(c *command.Call, key []byte) bool {
	return !c.Logged && c.Env.Withholds(c.DB.Number, key)
}

// isTaken reports whether a key has a string that has not expired.
func isTaken(c *command.Call, key []byte) bool {
	it, present := c.DB.Get(shard.Of(key), key)
	return present && it.Kind() == keyspace.TypeString && (it.Expiry() == 0 || it.Expiry() > c.Now)
}

// lacksKeys reports whether all keys of a write are absent, or its first one. An expired key counts as present, because the write removes it.
func lacksKeys(c *command.Call, spec *Spec, args [][]byte, onlyFirst bool) bool {
	for i := range command.KeyPositions(spec, args) {
		if _, present := c.DB.Get(shard.Of(args[i]), args[i]); present {
			return false
		}
		if isWithheld(c, args[i]) {
			return false
		}
		if onlyFirst {
			break
		}
	}
	return true
}

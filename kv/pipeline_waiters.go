package kv

import (
	"slices"

	"diskv/internal/release"
	"diskv/internal/state/origin"
	"diskv/kv/internal/command"
	"diskv/kv/internal/request"
	"diskv/kv/internal/work"
)

// owedKeys keeps a pipeline from overtaking the blocked clients for which the leader has proposed too few attempts. A script may
// push three jobs where the leader has guessed one. Or it pushes none, so the attempt is spent when the next command pushes.
//
// The attempts in a pipeline tell every member who still waits: the client of an attempt that has found nothing, and others if the attempt
// has the mark [Command.othersWait]. While one of their keys has elements, the rest of the pipeline is sent back. The leader then
// serves these clients before the rest returns: see [Waiters.Owes].
//
// Two differences from Redis remain. After SWAPDB, or a script that pushes to a key outside its KEYS, the next command of the pipeline
// may run before the blocked pop. If a script or LMOVE pushes less than the leader has guessed, the next element of the pipeline may go
// to a later client in the queue.
//
// This is no part of the state, and ends with its [replyCount].
type owedKeys struct {
	list []owedKey
	due  bool // one of them has elements
}

// owedKey is a key for which a client still waits.
type owedKey struct {
	databaseKey
	waitKind
	// missed means that an attempt has found nothing. Otherwise the entry ends with the next write, whose attempts have their own marks.
	missed bool
}

// maxOwedKeys bounds the keys that are counted after each command. It belongs to the log format.
const maxOwedKeys = 64

// add records the keys of an attempt.
func (o *owedKeys) add(db uint8, w *Wait, missed bool) {
	for _, key := range w.keys[:min(len(w.keys), maxOwedKeys)] {
		at := databaseKey{db, string(key)}
		i := slices.IndexFunc(o.list, func(k owedKey) bool { return k.databaseKey == at && k.waitKind == w.wants })
		switch {
		case i >= 0:
			o.list[i].missed = o.list[i].missed || missed
		case len(o.list) < maxOwedKeys:
			o.list = append(o.list, owedKey{at, w.wants, missed})
		}
	}
}

// reviewOwed updates the owed keys after a command that has run.
func (s *Store) reviewOwed(cmd *Command, spec *Spec, reply []byte) {
	count := &s.pipeline.replies
	o := &count.owed
	missed := cmd.Waiting && len(reply) > 0 && StillWaits(reply)
	if missed {
		s.observers.waiters.noteMiss()
	}
	switch {
	case !count.open || !s.has(release.WaitersFirst):
	case cmd.Counted:
		o.list = slices.DeleteFunc(o.list, func(k owedKey) bool { return !k.missed })
	case (missed || cmd.OthersWait) && blocks(spec, cmd.Args) && spec.IsWrite():
		p := Prepared{spec: spec, Command: *cmd}
		o.add(cmd.DB, new(p.Wait()), missed)
	}
	o.due = slices.ContainsFunc(o.list, s.isFilled)
	count.work += work.Key * len(o.list)
	s.work += work.Key * int64(len(o.list))
}

// isFilled reports whether the present slot has left elements in an owed key. Like a logged command, it waits for a value on disk.
func (s *Store) isFilled(k owedKey) (filled bool) {
	key := []byte(k.name)
	_ = s.look(k.db, func(c *command.Call) { // a value that cannot be read has ruined the store
		it, found := c.Peek(key)
		if found && it.Kind() == k.kind && it.Changed() == s.space.Slot {
			filled = countElements(c, key, k.waitKind) > 0
		}
	})
	return filled
}

// Yields reports whether the next command of the slot will be sent back, so that blocked clients get their elements first. Its
// riders must not run, because they would see these elements.
func (s *Store) Yields(encoded []byte) bool {
	if !s.pipeline.replies.owed.due {
		return false
	}
	head, body, _ := origin.Cut(encoded)
	return head.Step.IsLater() || request.IsCounted(body)
}

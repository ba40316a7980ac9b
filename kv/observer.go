package kv

import (
	"iter"
	"slices"

	"diskv/kv/internal/command"
	"diskv/kv/internal/exec"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/request"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// Observer receives the changes of a store while it applies its log. The server
// uses one to notify clients that cache keys. An observer is no part of the
// state and cannot change it.
type Observer interface {
	// Changed reports that a key was stored or removed, for any reason. The key
	// is valid only during the call. expired means that the key was removed
	// because it had expired, whatever the present command.
	Changed(key []byte, expired bool)
	// ChangedAll replaces Changed when any keys may have changed, and none of the following tells why. A shard that
	// arrives causes no call.
	ChangedAll()
	// Flushed reports FLUSHDB or FLUSHALL.
	Flushed()
	// Swapped reports that a database has got other keys, from SWAPDB or a source.
	Swapped()
	// ShardLeft reports that the group no longer serves a shard, which had these keys.
	ShardLeft(id shard.ID, keys iter.Seq[[]byte])
	// WantsReads reports whether the observer needs the reads of the present command.
	WantsReads() bool
	// Read reports a key on which the reply of a script or a transaction may depend. It precedes the changes of the command
	// if one of them has outdated the read, and otherwise follows them. So do the reads behind the last write of a transaction.
	Read(key []byte)
}

// Observe sets the observer of all further changes; nil removes it. A restored
// store has no observer.
func (s *Store) Observe(o Observer) {
	s.observers.cache = o
	if o == nil {
		s.observers.reads.clear() // of a paused script
	}
	s.plan.current = false
}

// Observed returns the observer of the store, or nil.
func (s *Store) Observed() Observer { return s.observers.cache }

// observers are those who must hear of changed keys: the clients that cache keys, and the blocked ones.
type observers struct {
	cache   Observer    // nil: none
	waiters *Waiters    // nil: none
	reads   scriptReads // for cache
}

// wantsReads reports whether the reads of the present command must be reported.
func (o *observers) wantsReads() bool { return o.cache != nil && o.cache.WantsReads() }

// changedAll reports that any keys may have changed. The observer gets a call of cause.
func (o *observers) changedAll(cause func(Observer)) {
	o.waiters.reviewAll()
	if o.cache != nil {
		cause(o.cache)
	}
}

// shardLeft reports that a shard has left with its data, which may be nil.
func (o *observers) shardLeft(id shard.ID, d *keyspace.ShardData) {
	o.changedAll(func(c Observer) {
		c.ShardLeft(id, func(yield func([]byte) bool) {
			if d != nil {
				d.Items.Ascend(func(it keyspace.Item) bool { return yield(it.Key()) })
			}
		})
	})
}

// EarlyReads returns those [Prepared.Reads] of a transaction that the store does not report. It reports the reads of scripts, and
// all those of a transaction that may write.
func (p *Prepared) EarlyReads() (keys [][]byte) {
	if p.transaction == nil || p.transaction.LastWrite() >= 0 {
		return nil
	}
	for _, c := range p.transaction.Commands {
		if command.Cacheable(c.Spec) && !c.Spec.RunsScript() {
			keys = append(keys, c.Spec.Keys(c.Args)...)
		}
	}
	return keys
}

func (o *observers) finalReads(t *request.Transaction) {
	if t != nil && o.cache != nil {
		for _, key := range t.FinalReads() {
			o.cache.Read(key)
		}
	}
}

// invalidateCaches tells the observer of a commit, and of the reads of its command in their order. a is nil for expiries,
// evictions and the step of a drop.
func (s *Store) invalidateCaches(a *exec.Request) {
	o, journal := &s.observers, &s.space.Journal
	o.reads.reportOutdated(o.cache, journal)
	for i := 0; i < journal.Len() && o.cache != nil; i++ { // the observer may leave during a pause
		c := journal.At(i)
		switch {
		case c.Vacated != nil && c.DB.Swapped == s.space.Slot:
			o.cache.Swapped()
		case c.Vacated != nil:
			o.cache.Flushed()
		case c.Undo == nil:
			o.cache.Changed(c.Before.Key(), a == nil)
		}
		s.exec.Budget.Pass(work.Key + len(c.Before.Key()))
	}
	o.reads.reportRest(o.cache)
	if a != nil {
		o.finalReads(a.Transaction)
	}
}

// Listen sets the receiver of all further publications, which may keep them. It gets them
// after the success of their command. It is no part of the state.
func (s *Store) Listen(listener func(Publication)) { s.exec.Publisher.Listener = listener }

// MayPublish reports whether the command, or a part of the transaction, can publish through the log.
func (p *Prepared) MayPublish() bool {
	if p.transaction != nil {
		return p.Write && slices.ContainsFunc(p.transaction.Commands, func(c request.Part) bool { return c.Spec.MayPublish() })
	}
	return p.Write && p.Spec.MayPublish()
}

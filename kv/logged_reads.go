package kv

import (
	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/internal/state/origin"
	"diskv/kv/internal/command"
	"diskv/kv/internal/exec"
)

// A rider can fail after the write behind it is in the log. If that write deletes its key, the value is gone. So a member logs
// such a read, and a proxy logs each read between two writes. GET and DEL are then as safe as GETDEL.
//
// But every member runs a logged read, and must keep its reply. So the store sends a costly one back, with the rest of its pipeline.
// It then runs as a query, and the later writes wait for its reply.
//
// Invariants:
//  1. A logged read has a reply that a snapshot or a session keeps, or no later command of its count runs.
//  2. Only the state and the command decide that, and never the memory, the disk or the cache of one member.

// keptForReads divides the memory for the replies of an origin or of proxies. The rest is for writes, which cannot give way.
// It belongs to the log format.
const keptForReads = 2

// limitOfRead returns the limit of a command that its pipeline has admitted.
func (s *Store) limitOfRead(cmd *Command, a *exec.Request) exec.ReadLimit {
	switch {
	case a.Write || !cmd.OpensCount && !cmd.Counted || !s.has(release.BoundedLoggedReads):
		return exec.ReadLimit{}
	case cmd.Owner == OwnedByProxy:
		return exec.ReadLimit{Applies: true, Reply: s.pipeline.replies.bound}
	case cmd.Session.IsValid():
		return exec.ReadLimit{} // its client repeats it as it is
	}
	kept := origin.MaxReplies/keptForReads - s.origins.Unconfirmed(s.pipeline.origin)
	return exec.ReadLimit{Applies: true, Reply: min(s.pipeline.replies.bound, int64(kept))}
}

// sendReadBack ends a logged read that has overdrawn its budget, and the rest of its pipeline. Only a proxy can repeat its own
// operation as a query, because it must have the reply before the next write.
func (s *Store) sendReadBack(dst []byte, cmd *Command) []byte {
	s.pipeline.replies.full = true
	if cmd.Owner == OwnedByProxy {
		return resp.AppendError(dst, verdict.LongRead)
	}
	return append(dst, SentBack...)
}

// MayBeLogged reports whether a read of a pipeline can go through the log.
func (p *Prepared) MayBeLogged() bool {
	rides, _ := p.MayRide()
	return rides && p.spec.Flags&command.QueryOnly == 0 && !p.readsUnnamed()
}

// MayRemoveData reports whether the command may remove or overwrite what an earlier read was to return.
func (p *Prepared) MayRemoveData() bool { return p.hasPart((*Spec).MayRemoveData) }

// readsUnnamed reports whether a read may need values that it does not name. No leader can refuse it for a lost one, which would
// stop every member.
func (p *Prepared) readsUnnamed() bool {
	return p.hasPart(func(s *Spec, _ [][]byte) bool { return command.ReadsUnnamed(s) })
}

// OnlyReads reports whether the command changes nothing, even if it goes through the log as an operation of a session. It is not
// meant for embedding.
func (p *Prepared) OnlyReads() bool {
	if p.transaction != nil {
		return p.transaction.LastWrite() < 0
	}
	return p.spec != nil && !p.spec.IsWrite()
}

// Footprint is [Store.Footprint] for a command that is not encoded. It is not meant for embedding.
func (p *Prepared) Footprint(visit func(key []byte)) (named bool) {
	if p.spec == nil || len(p.Command.Args) > maxFootprint {
		return false
	}
	return visitRead(p.spec, p.transaction, p.Command.Args, visit)
}

package migrate

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/shard"
)

// freeze is a batch of shards that another group has asked for.
type freeze struct {
	config uint64
	to     shard.GroupID
	batch  uint32
	at     time.Duration // earliest time of the next proposal
	level  release.Level // of the asking group
	chunk  int           // the bytes that it asks for at a time; 0: unknown
	offer  *kv.ShardSize // its free memory; nil: unknown
	misfit Misfit

	renewed  bool          // the group has asked since the last step
	wantedAt time.Duration // time of the step after its last question

	proposal *freezeProposal // the last one, until its effect shows
	latency  latency         // of the proposals
}

// freezeProposal is what the pace needs to know of a proposal when it has had its effect.
type freezeProposal struct {
	at     time.Duration
	bytes  int64        // the size that it names
	before kv.Departure // the state at that time
}

// Wanted records that a group of a feature level has asked for a batch that is not
// frozen yet. The asking group is at that config and has all earlier batches. So the batch
// may be frozen, unless the level is too low to install it. The asking group differs from
// the target if that was forfeited.
//
// It asks for chunks of a number of bytes. A busy group, or one with little memory, asks for small chunks, and gets small batches.
func (m *Mover) Wanted(level release.Level, config uint64, to shard.GroupID, batch uint32, chunkBytes int) {
	i := m.findFreeze(config, to)
	if i < 0 {
		i = len(m.freezes)
		m.freezes = append(m.freezes, &freeze{config: config, to: to, batch: batch})
	}
	f := m.freezes[i]
	f.level = level
	f.chunk = chunkBytes
	f.batch = batch
	f.offer = nil
	f.renewed = true
}

func (m *Mover) findFreeze(config uint64, to shard.GroupID) int {
	return slices.IndexFunc(m.freezes, func(f *freeze) bool { return f.config == config && f.to == to })
}

// maxHold limits a hold whose end is lost.
const maxHold = 2 * time.Second

// Hold suspends or resumes the freezing of batches, so that a mark finds the
// group at rest. The group serves the waiting shards meanwhile.
func (m *Mover) Hold(hold bool) {
	m.heldUntil = 0
	if hold {
		m.heldUntil = m.now + maxHold
	}
}

// wantTimeout ends the effect of a question for a batch. A target repeats it much sooner, unless it has died or filled
// up while the cap delayed the freeze. Nobody would serve that batch.
const wantTimeout = 3 * time.Second

// stepFreezes proposes to freeze each wanted batch. It repeats a proposal
// without effect.
func (m *Mover) stepFreezes() {
	m.freezes = slices.DeleteFunc(m.freezes, func(f *freeze) bool {
		i := slices.IndexFunc(m.state.Outgoing, func(d kv.Departure) bool {
			return d.Config == f.config && d.To.ID == f.to
		})
		if i < 0 {
			return true
		}
		d := m.state.Outgoing[i]
		if f.proposal != nil && d.Batches > f.proposal.before.Batches {
			m.frozen(f, d)
		}
		if d.Waiting == 0 {
			return true
		}
		if f.renewed {
			f.renewed = false
			f.wantedAt = m.now
		}
		wanted := f.level >= m.level && kv.BatchIndex(f.batch) == d.Batches && m.now < f.wantedAt+wantTimeout
		if wanted && m.now >= max(f.at, m.heldUntil) && !m.pace.sent.overdrawn() {
			m.proposeFreeze(f, d)
		}
		return false
	})
}

func (m *Mover) proposeFreeze(f *freeze, d kv.Departure) {
	bytes := m.fit(f, d, m.pace.batchBytes(m.opts.BatchBytes, f.chunk, f.latency))
	if bytes == 0 {
		f.at = m.now + pullBackoffMax
		return
	}
	m.propose(kv.MigrationFormat.AppendFreeze(nil, f.config, f.to, f.batch, bytes))
	m.pace.sent.spend(bytes)
	f.proposal = &freezeProposal{at: m.now, bytes: bytes, before: d}
	f.at = m.now + effectTimeout
}

// frozen charges the real size of a batch, and schedules the next one.
func (m *Mover) frozen(f *freeze, d kv.Departure) {
	p := f.proposal
	f.proposal = nil
	bytes := cmp.Or(d.Bytes-p.before.Bytes, p.bytes) // empty shards are work too
	m.pace.sent.spend(bytes - p.bytes)
	f.latency.add(m.now - p.at)
	f.at = m.pace.restUntil(m.now, p.at, m.now-p.at, bytes)
}

// SetLevel records the feature level of the group.
func (m *Mover) SetLevel(l release.Level) { m.level = l }

// lowTarget returns a message if shards wait for the upgrade of their target.
func (m *Mover) lowTarget() string {
	for _, f := range m.freezes {
		if f.level < m.level {
			return fmt.Sprintf("the shards for group %d stay here, because they are wanted at feature level %v and this group has %v: upgrade all members of the cluster",
				f.to, f.level, m.level)
		}
	}
	return ""
}

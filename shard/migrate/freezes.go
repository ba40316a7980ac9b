package migrate

import (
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
}

// Wanted is [Mover.WantedAt] for a group of the first feature level.
func (m *Mover) Wanted(config uint64, to shard.GroupID, batch uint32) {
	m.WantedAt(release.First, config, to, batch)
}

// WantedAt records that a group of a feature level has asked for a batch that is not
// frozen yet. The asking group is at that config and has all earlier batches. So the batch
// may be frozen, unless the level is too low to install it. The asking group differs from
// the target if that was forfeited.
func (m *Mover) WantedAt(level release.Level, config uint64, to shard.GroupID, batch uint32) {
	i := slices.IndexFunc(m.freezes, func(f *freeze) bool { return f.config == config && f.to == to })
	if i < 0 {
		i = len(m.freezes)
		m.freezes = append(m.freezes, &freeze{config: config, to: to, batch: batch})
	}
	f := m.freezes[i]
	f.level = level
	if f.batch != batch {
		f.batch, f.at = batch, 0
	}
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

// stepFreezes proposes to freeze each wanted batch. It repeats a proposal
// without effect.
func (m *Mover) stepFreezes() {
	m.freezes = slices.DeleteFunc(m.freezes, func(f *freeze) bool {
		i := slices.IndexFunc(m.state.Outgoing, func(d kv.Departure) bool {
			return d.Config == f.config && d.To.ID == f.to && d.Waiting > 0
		})
		if i < 0 {
			return true
		}
		if f.level >= m.level && kv.BatchIndex(f.batch) == m.state.Outgoing[i].Batches && m.now >= max(f.at, m.nextFreeze, m.heldUntil) {
			m.pace()
			m.propose(kv.AppendFreeze(nil, f.config, f.to, f.batch, m.opts.BatchBytes))
			f.at = m.now + effectTimeout
		}
		return false
	})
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

// burst is the time of unused rate that remains available after a pause: 4 MiB
// at the default rate.
const burst = 500 * time.Millisecond

// pace charges one batch of the usual size to the rate. A large shard or many
// sessions can make a batch larger. The excess does not count, because those
// shards are frozen already.
func (m *Mover) pace() {
	took := time.Duration(float64(m.opts.BatchBytes) / float64(m.opts.Rate) * float64(time.Second))
	m.nextFreeze = max(m.nextFreeze, m.now-burst) + took
}

package migrate

import (
	"fmt"
	"slices"
	"time"

	"diskv/internal/release"
	"diskv/internal/resp"
	"diskv/kv"
	"diskv/shard"
)

// freeze is a batch of shards that another group has asked for.
type freeze struct {
	config uint64
	to     shard.GroupID
	batch  uint32
	at     time.Duration // earliest time of the next proposal

	level    release.Level // the highest that a member of the target has reported
	levelAsk ask
	asked    int // questions for the level so far
}

// Wanted records that a group has asked for a batch that is not frozen yet. The
// asking group is at that config and has all earlier batches, so the batch may
// be frozen.
func (m *Mover) Wanted(config uint64, to shard.GroupID, batch uint32) {
	i := slices.IndexFunc(m.freezes, func(f *freeze) bool { return f.config == config && f.to == to })
	if i < 0 {
		i = len(m.freezes)
		m.freezes = append(m.freezes, &freeze{config: config, to: to, batch: batch})
	}
	if f := m.freezes[i]; f.batch != batch {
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
			m.forget(&f.levelAsk)
			return true
		}
		if m.outranks(f) {
			m.askLevel(f, m.state.Outgoing[i].To.Servers)
			return false
		}
		if kv.BatchIndex(f.batch) == m.state.Outgoing[i].Batches && m.now >= max(f.at, m.nextFreeze, m.heldUntil) {
			m.pace()
			m.propose(kv.AppendFreeze(nil, f.config, f.to, f.batch, m.opts.BatchBytes))
			f.at = m.now + effectTimeout
		}
		return false
	})
}

// SetLevel records the feature level of the group.
func (m *Mover) SetLevel(l release.Level) { m.level = l }

// outranks reports whether the target of a batch may have a lower feature level than this
// group. It could not install the batch, and nobody would serve the frozen shards.
func (m *Mover) outranks(f *freeze) bool { return max(f.level, release.First) < m.level }

// askLevel asks the members of the target in turn, because any of them may lag.
func (m *Mover) askLevel(f *freeze, servers []string) {
	if !m.due(&f.levelAsk) {
		return
	}
	i := f.asked % len(servers)
	f.asked++
	m.send(&f.levelAsk, servers[i:i+1], func(v resp.Value, err error) {
		if err == nil && len(v.Elems) == 2 {
			f.level = max(f.level, release.Level(v.Elems[0].Int))
		}
		m.backOff(&f.levelAsk, pullBackoffMin, pullBackoffMax)
	}, word("DISKV.UPGRADE"))
}

// lowTarget returns a message if shards wait for the upgrade of their target.
func (m *Mover) lowTarget() string {
	for _, f := range m.freezes {
		if f.level != 0 && m.outranks(f) {
			return fmt.Sprintf("shards stay here, because group %d has feature level %v and this group %v: upgrade all its members",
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

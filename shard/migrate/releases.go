package migrate

import (
	"math"
	"slices"
	"time"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/shard"
)

// pendingRelease tracks shards that the group keeps until their new owner has them.
type pendingRelease struct {
	config     uint64
	to         shard.GroupID
	ask        ask
	unanswered int // consecutive questions without an answer
}

// Limits of the pause between two questions to the new owner. The answer only
// frees memory, so it is not urgent.
const (
	releaseBackoffMin = 20 * time.Millisecond
	releaseBackoffMax = 500 * time.Millisecond
	// maxUnanswered is the number of unanswered questions after which the mover
	// asks the shardmasters instead. The group may have left and stopped.
	maxUnanswered = 3
)

// stepReleases asks the new owners whether they have received their shards.
func (m *Mover) stepReleases() {
	m.releases = slices.DeleteFunc(m.releases, func(r *pendingRelease) bool {
		ended := !slices.ContainsFunc(m.state.Outgoing, r.is)
		if ended {
			m.forget(&r.ask)
		}
		return ended
	})
	for _, l := range m.state.Outgoing {
		if l.Waiting > 0 && !m.blocked {
			continue // some shards have not left yet
		}
		i := slices.IndexFunc(m.releases, func(r *pendingRelease) bool { return r.is(l) })
		if i < 0 {
			i = len(m.releases)
			m.releases = append(m.releases, &pendingRelease{config: l.Config, to: l.To.ID})
		}
		r := m.releases[i]
		switch {
		case !m.due(&r.ask):
		case l.Waiting > 0:
			m.freezeForfeited(r, l.Batches)
		case r.unanswered >= maxUnanswered && m.trusted():
			m.askShardmasters(r)
		default:
			m.askTarget(r, m.addressesOf(l.To))
		}
	}
}

func (r *pendingRelease) is(l kv.Departure) bool { return r.config == l.Config && r.to == l.To.ID }

// askTarget asks the new owner for its settled config.
func (m *Mover) askTarget(r *pendingRelease, servers []string) {
	m.send(&r.ask, servers, func(v resp.Value, err error) {
		settled, _, ok := ReadReport(v)
		if err != nil || !ok || !settled.describes(r.to, m.state.Config.Lineage) {
			r.unanswered++
			m.backOff(&r.ask, releaseBackoffMin, releaseBackoffMax)
			return
		}
		r.unanswered = 0
		if settled.Settled < r.config && !settled.Detached {
			m.settledAt(r, settled.Settled)
			return
		}
		m.askStanding(&r.ask, r.to, 0, func(st standing, ok bool) {
			switch {
			case !ok:
				settled.Settled = 0
			case st.state == standingForfeited:
				settled.Settled = st.settled
			}
			m.settledAt(r, settled.Settled)
		})
	}, word("DISKV.SETTLED"))
}

// askShardmasters asks the shardmasters for the group's standing. An unknown
// group proves nothing.
func (m *Mover) askShardmasters(r *pendingRelease) {
	m.askStanding(&r.ask, r.to, 0, func(st standing, _ bool) {
		r.unanswered = 0
		m.settledAt(r, st.settled)
	})
}

// freezeForfeited freezes all remaining shards for a group that was forfeited.
// The next config may return some of them, and the group can adopt it only
// after they have left.
func (m *Mover) freezeForfeited(r *pendingRelease, batch int) {
	m.askStanding(&r.ask, r.to, 0, func(st standing, _ bool) {
		m.repeatAfter(&r.ask, standingInterval)
		if m.trusted() && st.state == standingForfeited {
			m.propose(kv.MigrationFormat.AppendFreeze(nil, r.config, r.to, uint32(batch), math.MaxInt64))
		}
	})
}

// settledAt handles the settled config of the new owner.
func (m *Mover) settledAt(r *pendingRelease, settled uint64) {
	if settled < r.config {
		m.backOff(&r.ask, releaseBackoffMin, releaseBackoffMax)
		return
	}
	m.propose(kv.MigrationFormat.AppendRelease(nil, r.config, r.to))
	m.repeatAfter(&r.ask, effectTimeout)
}

package migrate

import (
	"fmt"
	"time"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/shard"
)

// setupCopy is the copy of a source's users and settings, which precedes its first shard.
type setupCopy struct {
	done      bool
	received  []byte // nil: not yet
	proposeAt time.Duration
	fault     error // of the last received one
}

// CopySetups gives the mover the group's store before a step. With it, a group without shards
// copies the users and settings of each group from which it pulls.
func (m *Mover) CopySetups(store *kv.Store) { m.heir = store }

// hasSetup advances the copy from the source of a stream, and reports whether it is complete.
func (m *Mover) hasSetup(s *stream, servers []string) bool {
	c := &s.setup
	switch {
	case c.done:
	case m.heir == nil || !m.heir.TakesSetup():
		return true
	case c.received != nil:
		m.proposeSetup(s)
	case m.due(&s.ask):
		m.askSetup(s, servers)
	}
	return c.done
}

func (m *Mover) askSetup(s *stream, servers []string) {
	m.send(&s.ask, servers, func(v resp.Value, err error) {
		if err != nil {
			m.backOff(&s.ask, pullBackoffMin, pullBackoffMax)
			return
		}
		s.setup.received = v.Str
		m.repeatAfter(&s.ask, 0)
	}, word("DISKV.CLUSTER"), word("SETUP"), number(s.from), number(m.state.Config.Lineage), number(s.config))
}

// proposeSetup proposes a received setup until the group has it.
func (m *Mover) proposeSetup(s *stream) {
	c := &s.setup
	command, err := m.heir.SetupCommand(c.received)
	c.fault = err
	switch {
	case err != nil:
		c.received = nil
		m.repeatAfter(&s.ask, effectTimeout)
	case command == nil:
		*c = setupCopy{done: true}
	case m.now >= c.proposeAt:
		m.propose(command)
		c.proposeAt = m.now + effectTimeout
	}
}

// refusedSetup describes a source whose users and settings the group cannot take, or returns "".
func (m *Mover) refusedSetup() string {
	for _, s := range m.streams {
		if s.setup.fault != nil && m.heir.TakesSetup() {
			return fmt.Sprintf("the shards of config %d wait for the users and settings of group %d: %v", s.config, s.from, s.setup.fault)
		}
	}
	return ""
}

// AppendSetup appends the reply to DISKV.CLUSTER SETUP group lineage config. A member that has
// applied the config has every edit from before the caller's join.
func AppendSetup(dst []byte, store *kv.Store, id shard.GroupID, lineage, config uint64) []byte {
	switch h := store.Migration(); {
	case h.Group != id || store.Shards().Foreign(lineage):
		return resp.AppendError(dst, fmt.Sprintf("ERR this member does not belong to group %d of the caller's cluster", id))
	case h.Config == nil || h.Config.Num < config:
		return resp.AppendError(dst, fmt.Sprintf("%s config %d has not been applied here", CodeNotYet, config))
	}
	return resp.AppendBulk(dst, store.Setup())
}

package migrate

import (
	"bytes"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/kv"
	"diskv/shard"
	"diskv/shard/master"
)

// stepConfig asks for the next config if the group can adopt one.
func (m *Mover) stepConfig() {
	own := m.state.Config
	switch {
	case len(m.state.Incoming) > 0, !m.due(&m.config):
	case m.state.Detached:
		m.catchUp()
	case m.forgotten():
		m.followFromOutside(own)
	case own == nil, own.Num+1 == m.missed:
		m.stepFirst()
	case !m.trusted():
	case m.own != own.Num:
		m.compareOwn(own)
	default:
		m.queryConfig(own.Num+1, func(c *shard.Config) { m.takeNext(own, c) })
	}
}

// takeNext takes the config after the group's own one. If that brings the group back, other machines may have joined under its
// number, and both would serve the same shards. So the shardmasters must have confirmed this incarnation since that config exists.
func (m *Mover) takeNext(own, next *shard.Config) {
	_, was := own.Group(m.opts.Group)
	_, is := next.Group(m.opts.Group)
	if is && !was && (m.standing.newest < next.Num || !m.trusted()) {
		m.repeatAfter(&m.standAsk, 0)
		m.repeatAfter(&m.config, m.opts.PollInterval)
		return
	}
	m.takeConfig(next, nil)
}

// compareOwn compares the group's config with the shardmasters' config of the
// same number. The shardmasters keep it while the group may need it. Only
// shardmasters that started anew from a survivor may have lost it, or have
// another config of that number.
func (m *Mover) compareOwn(own *shard.Config) {
	m.send(&m.config, nil, func(v resp.Value, err error) {
		m.repeatAfter(&m.config, m.opts.PollInterval)
		switch {
		case err == nil && bytes.Equal(v.Str, own.Append(nil)):
			m.own, m.differs = own.Num, false
			m.repeatAfter(&m.config, 0)
		case verdict.CodeOf(err) == master.CodeCompacted && own.Held(m.opts.Group) == 0:
			m.missed = own.Num + 1 // the group left and was forgotten
		case err == nil, verdict.CodeOf(err) == master.CodeNotYet, verdict.CodeOf(err) == master.CodeCompacted:
			m.differs = true
		}
		m.problem = m.diagnose()
	}, word("DISKV.SHARDS"), word("QUERY"), number(own.Num))
}

// stepFirst adopts the config in which the group joined. The previous config
// shows the former owners of its shards. A returning group does the same if the
// shardmasters no longer keep the config after its own.
func (m *Mover) stepFirst() {
	joined := m.standing.joined
	switch {
	case joined == 0 || m.standing.incarnation == otherIncarnation:
	case m.state.Config != nil && !m.trusted(): // other machines may have joined under its number
	case m.previous != nil && m.previous.Num+1 == joined:
		m.queryConfig(joined, func(c *shard.Config) { m.takeConfig(c, m.previous) })
	case joined == 1:
		m.previous = &shard.Config{}
	default:
		m.queryConfig(joined-1, func(c *shard.Config) {
			m.previous = c
			m.repeatAfter(&m.config, 0)
		})
	}
}

// catchUp guides a group that started anew through all configs. The group
// serves its shards again at the newest one.
func (m *Mover) catchUp() {
	at := uint64(0)
	if m.state.Config != nil {
		at = m.state.Config.Num
	}
	switch {
	case !m.trusted():
	case at == m.standing.newest:
		m.propose(kv.MigrationFormat.AppendAttach(nil, at))
		m.repeatAfter(&m.config, m.opts.PollInterval)
	case at+1 < m.standing.oldest:
		m.queryConfig(m.standing.oldest, func(c *shard.Config) {
			m.propose(kv.MigrationFormat.AppendJump(nil, c))
			m.repeatAfter(&m.config, m.opts.PollInterval)
		})
	default:
		m.queryConfig(at+1, func(c *shard.Config) { m.takeConfig(c, nil) })
	}
}

// queryConfig asks the shardmasters for a config.
func (m *Mover) queryConfig(num uint64, use func(*shard.Config)) {
	m.send(&m.config, nil, func(v resp.Value, err error) {
		if c := readConfig(v, err, num); c != nil {
			use(c)
			return
		}
		if verdict.CodeOf(err) == master.CodeCompacted && m.state.Config != nil && m.state.Config.Held(m.opts.Group) == 0 {
			m.missed = num
		}
		m.repeatAfter(&m.config, m.opts.PollInterval)
	}, word("DISKV.SHARDS"), word("QUERY"), number(num))
}

// readConfig returns the config with number num from a reply, or nil.
func readConfig(v resp.Value, err error, num uint64) *shard.Config {
	if err != nil {
		return nil
	}
	if c, err := shard.DecodeConfig(v.Str); err == nil && c.Num == num {
		return c
	}
	return nil
}

// takeConfig proposes the next config to the group. The group's state shows
// whether the proposal took effect. The pause leaves time for that.
func (m *Mover) takeConfig(c, previous *shard.Config) {
	m.repeatAfter(&m.config, m.opts.PollInterval)
	m.blocked = !m.state.CanTake(c)
	if !m.blocked {
		m.propose(kv.MigrationFormat.AppendTakeConfig(nil, c, previous))
	}
}

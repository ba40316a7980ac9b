package sharding

import (
	"fmt"
	"slices"

	"diskv/kv/internal/keyspace"
	"diskv/shard"
)

// take adopts a config, or returns a refusal.
func (s *State) take(config, previous *shard.Config, logTime int64) (refusal string) {
	previous, refusal = s.before(config, previous)
	if refusal != "" {
		return refusal
	}
	for id, owner := range config.Owner {
		if owner == 0 && previous.Owner[id] != 0 {
			return fmt.Sprintf("ERR config %d leaves shard %d of group %d unassigned", config.Num, id, previous.Owner[id])
		}
	}
	if id, found := s.allLeaving().returning(config, s.group); found {
		return fmt.Sprintf("%s shard %d, which config %d returns to this group, has not migrated away yet", CodeStaleConfig, id, config.Num)
	}
	s.config = config
	for i, owner := range config.Owner {
		id, was := shard.ID(i), previous.Owner[i]
		switch {
		case was == owner:
		case was == s.group:
			to, _ := config.Group(owner)
			s.leave(to, id)
		case owner != s.group:
		case was == 0:
			s.states[id] = s.owned()
		default:
			s.await(previous, was, id)
		}
	}
	if s.detached {
		s.freezeAll(logTime)
	}
	s.changed()
	return ""
}

// before returns the config that precedes the new one, or a refusal. A group
// that owns nothing may skip configs: it may have left the cluster, and
// returned after the configs in between were dropped. None of them gave it a
// shard.
func (s *State) before(config, previous *shard.Config) (*shard.Config, string) {
	switch own := s.config; {
	case own != nil && own.Lineage != config.Lineage:
		return nil, fmt.Sprintf("%s config %d belongs to another copy of this cluster", CodeStaleConfig, config.Num)
	case len(s.incoming) > 0:
		return nil, fmt.Sprintf("%s this group still awaits shards of config %d", CodeStaleConfig, own.Num)
	case own != nil && config.Num == own.Num+1:
		return own, ""
	case own != nil && (config.Num <= own.Num || previous == nil):
		return nil, fmt.Sprintf("%s this group has config %d; the next one is not %d", CodeStaleConfig, own.Num, config.Num)
	case own != nil && own.Held(s.group) > 0:
		return nil, fmt.Sprintf("%s this group owns shards in config %d; it must adopt the next config, not %d", CodeStaleConfig, own.Num, config.Num)
	case previous == nil && config.Num == 1:
		return &shard.Config{}, ""
	case previous == nil:
		return nil, fmt.Sprintf("%s this group has no config; its first config, %d, must come with its predecessor", CodeStaleConfig, config.Num)
	case config.Num == 0 || previous.Num != config.Num-1:
		return nil, fmt.Sprintf("%s config %d is not the one before %d", CodeStaleConfig, previous.Num, config.Num)
	case previous.Held(s.group) > 0:
		return nil, fmt.Sprintf("%s this group owned shards in config %d; it must start from an older config", CodeStaleConfig, previous.Num)
	}
	return previous, ""
}

// takeOut ends the service of a shard and returns its data, which does not
// change any more. It returns nil for an empty shard.
func (s *State) takeOut(id shard.ID) *keyspace.ShardData {
	if s.states[id] != Leaving {
		panic(fmt.Sprintf("sharding: shard %d of group %d is %s and is to be frozen", id, s.group, s.states[id]))
	}
	db := s.space.DBs[0].Allocate()
	d := db.Shards[id]
	db.Shards[id] = nil
	s.space.SetRemoved(db, id, 0)
	s.host.ShardLeft(id, d)
	s.states[id] = Elsewhere
	if s.AwaitedFrom(id) != 0 {
		s.states[id] = Awaited
	}
	if d == nil {
		return nil
	}
	s.space.CountIn(db, id, -d.Items.Len(), -d.Deadlines.Len())
	s.space.CountDated(db, -d.Deadlines.Dated())
	if d.Earliest != 0 {
		db.Unindex(id, d)
	}
	if d.Items.Len() == 0 {
		return nil
	}
	frozen := *d                               // views may share d
	frozen.Deadlines, frozen.Earliest = nil, 0 // a frozen shard expires no keys
	return &frozen
}

// serve starts the service of a shard with the data d, which is nil for an
// empty shard. The space's bytes already include it.
func (s *State) serve(id shard.ID, d *keyspace.ShardData) {
	if s.states[id] != Awaited || s.dataOf(id) != nil {
		panic(fmt.Sprintf("sharding: shard %d of group %d is %s and has been installed", id, s.group, s.states[id]))
	}
	s.states[id] = s.owned()
	s.putIn(id, d)
}

// putIn adds the data of a shard to the live state.
func (s *State) putIn(id shard.ID, d *keyspace.ShardData) {
	db := s.space.DBs[0].Allocate()
	s.host.ShardArrived(d)
	s.space.MarkInstalled(db, id) // invalidates watches from an earlier time of the shard in this group
	if d == nil {
		return
	}
	db.Shards[id] = d
	s.space.CountIn(db, id, d.Items.Len(), d.Deadlines.Len())
	s.space.CountDated(db, d.Deadlines.Dated())
	db.Index(id, d)
	if d.Earliest != 0 {
		s.space.Due = min(s.space.Due, d.Earliest)
	}
}

// await marks a shard as awaited from its owner in the previous config.
func (s *State) await(previous *shard.Config, from shard.GroupID, id shard.ID) {
	way := way{config: s.config.Num, from: from, to: s.group}
	i, ok := s.findIncoming(way)
	if !ok {
		group, _ := previous.Group(from)
		s.incoming = slices.Insert(s.incoming, i, incoming{way: way, giver: group})
	}
	s.incoming[i].awaited.add(id)
	s.states[id] = Awaited
}

func (s *State) setShardmasters(addresses []string) (refusal string) {
	if s.shardmasters == nil {
		return "ERR this group takes its shardmasters from --shardmasters"
	}
	s.shardmasters = addresses
	s.changed()
	return ""
}

// Convert executes the command of [Format.AppendConvert]: it gives a plain group the ownership of all shards. The
// keys stay where they are. obstacles are the reasons why the rest of the state does not allow that.
// converted is false after a refusal, and for a repetition.
func (s *State) Convert(c *Command, obstacles []string) (converted bool, refusal string) {
	group := c.first.Groups[0].ID
	switch {
	case s.group == group && slices.Equal(s.shardmasters, c.shardmasters):
		return false, ""
	case s.group != 0:
		return false, fmt.Sprintf("ERR this is group %d of a sharded cluster already", s.group)
	case len(obstacles) > 0:
		return false, "ERR " + obstacles[0]
	}
	s.group, s.config, s.shardmasters = group, c.first, c.shardmasters // all watches end, because their tokens name group 0
	s.space.ForgetOtherDatabases()
	s.space.AddEffect(uint64(group))
	s.changed()
	return true, ""
}

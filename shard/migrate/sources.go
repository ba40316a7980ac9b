package migrate

import (
	"slices"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/shard"
)

// search finds the shards of a stream after its source was forfeited. The source
// may not have fetched them yet from their former owners. The facts in a search
// are immutable.
type search struct {
	ask       ask
	standings map[shard.GroupID]standing
	configs   map[uint64]*shard.Config
}

// stepSearch asks for a missing fact, or redirects the stream to the current
// holders of the shards.
func (m *Mover) stepSearch(s *stream, in *kv.Incoming) {
	if !m.trusted() || !m.due(&s.search.ask) {
		return
	}
	if s.search.standings == nil {
		if m.now < s.movedAt+sourceInterval {
			return
		}
		s.search = search{standings: make(map[shard.GroupID]standing), configs: make(map[uint64]*shard.Config)}
	}
	sources, group, config := s.search.trace(in)
	switch {
	case group != 0:
		m.askGroup(&s.search, group)
	case config != 0:
		m.askConfig(&s.search, config)
	default:
		m.propose(kv.MigrationFormat.AppendRedirect(nil, in.Config, in.From.ID, in.To, sources))
		m.repeatAfter(&s.search.ask, effectTimeout)
	}
}

func (m *Mover) askGroup(s *search, id shard.GroupID) {
	first := len(s.standings) == 0
	m.askStanding(&s.ask, id, 0, func(st standing, ok bool) {
		m.repeatAfter(&s.ask, 0)
		switch {
		case !ok:
			m.repeatAfter(&s.ask, m.opts.PollInterval)
		case first && st.state != standingForfeited:
			s.standings = nil // the source should answer eventually
			m.repeatAfter(&s.ask, sourceInterval)
		default:
			s.standings[id] = st
		}
	})
}

func (m *Mover) askConfig(s *search, num uint64) {
	m.send(&s.ask, nil, func(v resp.Value, err error) {
		m.repeatAfter(&s.ask, 0)
		s.configs[num] = readConfig(v, err, num)
		if s.configs[num] == nil {
			delete(s.configs, num)
			m.repeatAfter(&s.ask, m.opts.PollInterval)
		}
	}, word("DISKV.SHARDS"), word("QUERY"), number(num))
}

// trace returns the groups that may still have the shards of a stream's source.
// If it lacks a fact for that, it returns the group or the config to ask for.
//
// A shard that a forfeited group had settled is lost. Otherwise the previous
// owner may still serve or keep it, unless that group was forfeited too.
func (s *search) trace(in *kv.Incoming) (sources []kv.Source, group shard.GroupID, config uint64) {
	before := in.Config - 1
	switch _, known := s.standings[in.From.ID]; {
	case !known:
		return nil, in.From.ID, 0
	case s.configs[before] == nil:
		return nil, 0, before
	}
	for id, owner := range s.configs[before].Owner {
		if owner != in.From.ID {
			continue
		}
		src, group, config := s.source(shard.ID(id), owner, before)
		if group != 0 || config != 0 {
			return nil, group, config
		}
		if src.To != 0 {
			sources = addSource(sources, src, shard.ID(id))
		}
	}
	return sources, 0, 0
}

// source traces a shard back from a forfeited group that owned it in config
// num.
func (s *search) source(id shard.ID, owner shard.GroupID, num uint64) (src kv.Source, group shard.GroupID, config uint64) {
	for {
		st, known := s.standings[owner]
		if !known {
			return src, owner, 0
		}
		if st.state != standingForfeited {
			src.From, _ = s.configs[num].Group(owner)
			return src, 0, 0
		}
		for ; num > st.settled && s.configs[num].Owner[id] == owner; num-- {
			switch {
			case num == 1:
				return kv.Source{}, 0, 0 // the group was the first owner of the shard
			case s.configs[num-1] == nil:
				return src, 0, num - 1
			}
		}
		if next := s.configs[num].Owner[id]; next == owner || next == 0 {
			return kv.Source{}, 0, 0
		}
		src.Config, src.To, owner = num+1, owner, s.configs[num].Owner[id]
	}
}

// addSource adds a shard to the entry of its source.
func addSource(sources []kv.Source, src kv.Source, id shard.ID) []kv.Source {
	i := slices.IndexFunc(sources, func(o kv.Source) bool {
		return o.Config == src.Config && o.From.ID == src.From.ID && o.To == src.To
	})
	if i < 0 {
		i = len(sources)
		sources = append(sources, src)
	}
	ranges := sources[i].Shards
	if n := len(ranges); n > 0 && ranges[n-1].Last+1 == id {
		ranges[n-1].Last = id
		return sources
	}
	sources[i].Shards = append(ranges, shard.Range{First: id, Last: id})
	return sources
}

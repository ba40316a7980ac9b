package legacy

import (
	"cmp"
	"maps"
	"slices"

	"diskv/internal/ordered"
	"diskv/internal/wire"
	"diskv/shard"
)

// A migration command has the version, its kind and two zeros. On disk. The fields are:
//
//	take config  config u32 + bytes, previous config u32 + bytes (empty: none)
//	install      config u64, source u64, chunk u32 + bytes
//	release      config u64, target u64
//	freeze       config u64, target u64, batch u32, bytes i64
const (
	migrationVersion = 0x81

	migrationTake    = 1
	migrationInstall = 2
	migrationRelease = 3
	migrationFreeze  = 4
)

// shardSet is a set of shards.
type shardSet map[shard.ID]bool

func (t shardSet) sorted() []shard.ID { return slices.Sorted(maps.Keys(t)) }

// migration is the progress of a sharded group. A refused command changes nothing.
type migration struct {
	group    shard.GroupID // 0 for a plain group
	config   *shard.Config // nil before the first
	serves   [shard.Count]bool
	incoming map[shard.GroupID]*incoming // by source
	leaving  map[shard.GroupID]shardSet  // by target: served shards that the config takes away
	outgoing []*outgoing
}

// outgoing is a batch of frozen shards, which the group keeps for their new owner.
type outgoing struct {
	config   uint64
	to       shard.Group
	batch    uint32
	logTime  int64 // of the freeze
	sessions sessions
	shards   map[shard.ID]*keys
}

func (s *store) migrate(command []byte) error {
	r := wire.NewReader(command[1:])
	kind := r.Uint8()
	if r.Uint16() != 0 {
		r.Fail(wire.ErrReserved)
	}
	var run func()
	switch kind {
	case migrationTake:
		config, previous := readConfig(r), readConfig(r)
		if config == nil {
			r.Fail(errMalformed)
		}
		run = func() { s.takeConfig(config, previous) }
	case migrationInstall:
		config, from, chunk := r.Uint64(), shard.GroupID(r.Uint64()), r.Bytes(r.Len())
		run = func() { s.install(config, from, chunk) }
	case migrationRelease:
		config, to := r.Uint64(), shard.GroupID(r.Uint64())
		run = func() { s.release(config, to) }
	case migrationFreeze:
		config, to, batch, bytes := r.Uint64(), shard.GroupID(r.Uint64()), r.Uint32(), r.Int64()
		run = func() { s.freezeBatch(config, to, batch, bytes) }
	default:
		r.Fail(errKind)
	}
	err := r.Close()
	if err == nil && s.group != 0 {
		run()
	}
	return err
}

// readConfig reads a config after its length. An empty one is nil.
func readConfig(r *wire.Reader) *shard.Config {
	encoded := r.Bytes(r.Len())
	if len(encoded) == 0 {
		return nil
	}
	config, err := shard.DecodeConfig(encoded)
	if err != nil {
		r.Fail(err)
	}
	return config
}

// predecessor returns the config before next, or nil if the group cannot take next now. A
// group without shards may skip configs, if the command brings the previous one.
func (s *store) predecessor(next, previous *shard.Config) *shard.Config {
	switch own := s.config; {
	case len(s.incoming) > 0:
		return nil
	case own != nil && next.Num == own.Num+1:
		return own
	case own != nil && (next.Num <= own.Num || previous == nil || own.Held(s.group) > 0):
		return nil
	case previous == nil && next.Num == 1:
		return &shard.Config{}
	case previous == nil, next.Num == 0, previous.Num != next.Num-1, previous.Held(s.group) > 0:
		return nil
	}
	return previous
}

func (s *store) takeConfig(next, previous *shard.Config) {
	previous = s.predecessor(next, previous)
	if previous == nil {
		return
	}
	for id, owner := range &next.Owner {
		if owner == 0 && previous.Owner[id] != 0 {
			return
		}
	}
	for to, waiting := range s.leaving {
		s.freeze(to, waiting.sorted())
	}
	s.config, s.incoming, s.leaving = next, map[shard.GroupID]*incoming{}, map[shard.GroupID]shardSet{}
	for id := range shard.ID(shard.Count) {
		switch was, owner := previous.Owner[id], next.Owner[id]; {
		case was == owner:
		case was == s.group:
			if s.leaving[owner] == nil {
				s.leaving[owner] = shardSet{}
			}
			s.leaving[owner][id] = true
		case owner != s.group:
		case was == 0:
			s.serves[id] = true
		default:
			if s.incoming[was] == nil {
				source, _ := previous.Group(was)
				s.incoming[was] = &incoming{source: source, awaited: shardSet{}}
			}
			s.incoming[was].awaited[id] = true
		}
	}
}

// nextBatch returns the number of the next batch for a group in the present config.
func (s *store) nextBatch(to shard.GroupID) (n uint32) {
	for _, o := range s.outgoing {
		if o.config == s.config.Num && o.to.ID == to {
			n++
		}
	}
	return n
}

// freezeBatch freezes the smallest leaving shards, at least one, up to a number of bytes. The
// sessions go with every batch, so a batch may be as large as they are.
func (s *store) freezeBatch(config uint64, to shard.GroupID, batch uint32, bytes int64) {
	if s.leaving[to] == nil || config != s.config.Num || batch != s.nextBatch(to) {
		return
	}
	ids := s.leaving[to].sorted()
	slices.SortStableFunc(ids, func(a, b shard.ID) int { return cmp.Compare(s.shards[a].size(), s.shards[b].size()) })
	room := max(bytes, s.sessions.bytes)
	for i, id := range ids {
		room -= s.shards[id].size()
		if room < 0 && i > 0 {
			ids = ids[:i]
			break
		}
	}
	s.freeze(to, ids)
}

// freeze ends the service of leaving shards, and keeps them as the next batch for a group.
func (s *store) freeze(to shard.GroupID, ids []shard.ID) {
	o := &outgoing{
		config: s.config.Num, batch: s.nextBatch(to), logTime: s.logTime,
		sessions: sessions{tree: ordered.Clone(s.sessions.tree)}, shards: map[shard.ID]*keys{},
	}
	o.to, _ = s.config.Group(to)
	for _, id := range ids {
		o.shards[id] = s.takeOut(id)
		s.serves[id], s.removed[id] = false, 0
		delete(s.leaving[to], id)
	}
	if len(s.leaving[to]) == 0 {
		delete(s.leaving, to)
	}
	s.outgoing = append(s.outgoing, o)
}

// release drops the batches of a config for a group, unless shards still have to follow them.
func (s *store) release(config uint64, to shard.GroupID) {
	if s.leaving[to] == nil || config != s.config.Num {
		s.outgoing = slices.DeleteFunc(s.outgoing, func(o *outgoing) bool { return o.config == config && o.to.ID == to })
	}
}

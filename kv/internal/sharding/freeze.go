package sharding

import (
	"cmp"
	"fmt"
	"slices"

	"diskv/internal/release"
	"diskv/shard"
)

// leaving holds shards that a config takes from this group for another one.
// They are not frozen yet: the group serves them as before, whatever configs
// follow.
type leaving struct {
	config  uint64
	to      shard.Group
	waiting shardSet // never empty
}

// leave marks a shard that the present config gives to another group.
func (s *State) leave(to shard.Group, id shard.ID) {
	if s.states[id] != s.owned() {
		panic(fmt.Sprintf("sharding: shard %d of group %d is %s and has to leave", id, s.group, s.states[id]))
	}
	i, ok := s.findLeaving(s.config.Num, to.ID)
	if !ok {
		s.leaving = slices.Insert(s.leaving, i, leaving{config: s.config.Num, to: to})
	}
	s.leaving[i].waiting.add(id)
	s.states[id] = Leaving
}

func (s *State) findLeaving(config uint64, to shard.GroupID) (int, bool) {
	return slices.BinarySearchFunc(s.leaving, to, func(l leaving, to shard.GroupID) int {
		return cmp.Or(cmp.Compare(l.config, config), cmp.Compare(l.to.ID, to))
	})
}

// allLeaving returns the leaving shards of all target groups, or nil.
func (s *State) allLeaving() *shardSet {
	if len(s.leaving) == 0 {
		return nil
	}
	all := s.leaving[0].waiting
	for i := range s.leaving[1:] {
		for id := range s.leaving[1+i].waiting.all {
			all.add(id)
		}
	}
	return &all
}

// freeze freezes the next batch of shards for a config and a target group.
func (s *State) freeze(config uint64, to shard.GroupID, batch uint32, target int64, f Facts) (refusal string) {
	i, ok := s.findLeaving(config, to)
	if !ok {
		return fmt.Sprintf("%s no shards are waiting to migrate to group %d in config %d", CodeStaleFreeze, to, config)
	}
	l := &s.leaving[i]
	if next := s.nextBatch(config, to); BatchIndex(batch) != BatchIndex(next) {
		return fmt.Sprintf("%s the next batch for group %d is %d, not %d", CodeStaleFreeze, to, next, batch)
	}
	s.freezeShards(l, s.choose(l, target, f.Level), f.LogTime)
	if l.waiting == (shardSet{}) {
		s.leaving = slices.Delete(s.leaving, i, i+1)
	}
	s.changed()
	return ""
}

// nextBatch returns the number of the next batch for a config and a target
// group.
func (s *State) nextBatch(config uint64, to shard.GroupID) uint32 {
	if first, end := s.batches(config, to); first < end {
		return s.outgoing[end-1].batch + 1
	}
	return s.firstBatch()
}

// A shard is large if it exceeds its batch, largeBytes, and largeFactor times the mean of the waiting ones. The numbers belong
// to the log format.
const largeBytes, largeFactor = 1 << 20, 4

// choose returns the shards of the next batch. Together they have at most target bytes, or those of the sessions, but there
// is always at least one. Large shards wait for the others, because their clients feel their move.
func (s *State) choose(l *leaving, target int64, level release.Level) (chosen []shard.ID) {
	target = max(target, s.sessions.Bytes())
	if level < release.NeighbouringShards {
		return s.chooseSmallest(l, target)
	}
	var total int64
	for id := range l.waiting.all {
		total += s.bytesOf(id)
	}
	large := max(target, largeBytes, largeFactor*total/int64(l.waiting.len()))
	for id := range l.waiting.all {
		bytes := s.bytesOf(id)
		if bytes > large {
			continue
		}
		if bytes > target && len(chosen) > 0 {
			break
		}
		chosen = append(chosen, id)
		target -= bytes
	}
	return chosen
}

func (s *State) bytesOf(id shard.ID) int64 {
	if d := s.dataOf(id); d != nil {
		return d.Bytes
	}
	return 0
}

// freezeAll freezes all leaving shards, in one last batch for each target
// group.
func (s *State) freezeAll(logTime int64) {
	for i := range s.leaving {
		s.freezeShards(&s.leaving[i], slices.Collect(s.leaving[i].waiting.all), logTime)
	}
	s.leaving = nil
}

// freezeShards moves shards from the live state into the next batch for their
// target group. The batch also keeps all present sessions.
func (s *State) freezeShards(l *leaving, ids []shard.ID, logTime int64) {
	o := &Outgoing{
		config: l.config, from: s.group, to: l.to, batch: s.nextBatch(l.config, l.to.ID),
		logTime: logTime, sessions: s.sessions.Snapshot(),
	}
	s.space.Bytes += s.sessions.Bytes()
	for _, id := range ids {
		l.waiting.remove(id)
		o.add(id, s.takeOut(id))
	}
	o.final = l.waiting == shardSet{}
	o.sort()
	i, _ := s.findOutgoing(o.config, l.to.ID, o.batch)
	s.outgoing = slices.Insert(slices.Clone(s.outgoing), i, o) // images share the slice
}

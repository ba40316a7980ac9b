package kv

import (
	"fmt"

	"diskv/internal/quoted"
	"diskv/internal/release"
	"diskv/kv/internal/audit"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/program"
	"diskv/kv/internal/replication"
	"diskv/kv/internal/setup"
	"diskv/kv/internal/sharding"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// Package sharding has the state and the rules of shard migration. This file runs its commands on the store,
// together with those that carry programs, users and settings between groups. sharding_api.go has its public names.

// shardHost is the [sharding.Host] of a store.
type shardHost struct {
	observers *observers
	feed      *replication.Feed
	tracer    *audit.Tracer
}

func (h shardHost) ShardLeft(id shard.ID, d *keyspace.ShardData) {
	h.observers.shardLeft(id, d)
	h.tracer.ShardLeft(d)
	h.feed.End()
}

func (h shardHost) ShardArrived(d *keyspace.ShardData) {
	h.tracer.ShardArrived(d)
	h.observers.waiters.reviewAll()
	h.feed.End()
}

func (h shardHost) ServiceChanged() {
	h.observers.changedAll(Observer.ChangedAll)
	h.feed.End()
}

func (shardHost) CheckValues(level release.Level, partial *keyspace.ShardData, entries []byte) (int64, error) {
	return checkerAfter(partial, level).entries(entries)
}

// arrivalReserve is the divisor of the memory limit that gives the reserve above it. Only shards from other
// groups may fill the reserve: no group serves a moving shard until it has arrived.
const arrivalReserve = 4

// applyMigration executes a command of package sharding, and returns its refusal or nothing.
func (s *Store) applyMigration(encoded []byte) (refusal string) {
	s.work += work.Shard * shard.Count
	defer s.commitFeed() // it may have merged libraries
	s.updateTracer()     // for the shards that leave or arrive
	defer s.updateTracer()
	c, err := sharding.Decode(encoded, s.level)
	before := s.shards.ConfigNum()
	switch {
	case err != nil:
		return "ERR malformed migration command in the log: " + err.Error()
	case c.Kind == sharding.KindConvert:
		refusal = s.convert(c)
	case !s.Sharded():
		return "ERR this group has no configs: it serves every shard"
	case c.Kind == sharding.KindPrograms:
		return s.mergePrograms(c.Payload)
	case c.Kind == sharding.KindSetup:
		return s.copySetup(c.Payload)
	case c.Kind == sharding.KindSetupChanges:
		return s.mergeSetup(c.Payload)
	default:
		var cost int64
		refusal, cost = s.shards.Apply(c, sharding.Facts{Level: s.level, LogTime: s.logTime, Full: s.memory().Full(s.limit() / arrivalReserve)})
		s.work += cost
	}
	if before == 0 && c.Founds() && s.shards.ConfigNum() == 1 && s.shards.Config().Held(s.shards.Group()) > 0 {
		s.work += s.setup.FoundCluster(s.setupFacts())
	}
	s.sharePrograms() // at the first config
	s.shareForward()
	return refusal
}

// convert makes a plain group the first one of a sharded cluster.
func (s *Store) convert(c *sharding.Command) (refusal string) {
	converted, refusal := s.shards.Convert(c, s.Obstacles())
	if converted {
		s.stats.clusterCheck = audit.ClusterCheck{}
		if s.has(release.KeyspaceScope) && !s.has(release.ClusterForward) {
			s.setup.Settings.KeyspaceScope = setup.ScopeCluster // its clients know of no groups
		}
		s.observers.waiters.reviewAll() // some are refused now
	}
	return refusal
}

// Obstacles returns the reasons why a plain group cannot become a sharded one, with their remedies.
func (s *Store) Obstacles() (obstacles []string) {
	if s.Sharded() {
		return nil
	}
	if obstacle := s.replicaOf.Obstacle(); obstacle != "" {
		obstacles = append(obstacles, obstacle)
	}
	for _, db := range s.Databases() {
		if db.Number != 0 {
			obstacles = append(obstacles, fmt.Sprintf("database %d holds keys (%d), and a sharded cluster has only database 0: MOVE them there, or run FLUSHDB in it", db.Number, db.Keys))
		}
	}
	for l := range s.programs.Libraries {
		if !program.Sharable(l.Source, l.Weight) {
			obstacles = append(obstacles, "library "+l.Name+" is too large to copy to other groups: split it up, or remove it with FUNCTION DELETE")
		}
	}
	for k, kind := range s.programs.Scripts {
		if kind == program.Loaded && !program.Sharable(k.Source, k.Weight) {
			obstacles = append(obstacles, "script "+k.SHA+" is too large to copy to other groups: run SCRIPT FLUSH, and send it with EVAL")
		}
	}
	for _, index := range s.Indexes() {
		obstacles = append(obstacles, quoted.At(s.level, quoted.Errorf("database %d has the index %.200q, and a sharded cluster has no search: remove it with FT.DROPINDEX", index.Database, index.Name)))
	}
	if s.indexes.Dropping() {
		obstacles = append(obstacles, "FT.DROPINDEX is still deleting the keys of an index: wait for its reply")
	}
	return obstacles
}

// OnAllKeys reports whether the command, or a part of the transaction, covers all keys of a group.
func (p *Prepared) OnAllKeys() bool {
	return p.hasPart(func(s *Spec, _ [][]byte) bool { return s.Flags&command.AllKeys != 0 })
}

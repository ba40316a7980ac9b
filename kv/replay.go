package kv

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"

	"diskv/internal/redis/acl"
	"diskv/internal/redis/rdb"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// Before [release.LoggedVictims] every member also evicts by itself when a write meets the limit. It goes by
// the last change of each key, because the members know different reads.

// Limits of that eviction. They belong to the log format.
const (
	evictionPool  = 128     // keys that are compared
	poolShare     = 8       // divisor of the pool for its victims
	maxPools      = 128     // before a command
	maxVictimKeys = 1 << 20 // bytes, likewise
)

// sweep is a position in an endless round over all candidates.
type sweep struct {
	space  *keyspace.Space
	policy command.Policy
	work   int64 // so far

	db    int
	shard shard.ID
	from  *keyspace.Item // has the key and expiry of the next candidate; nil: the start of the shard
}

type candidate struct {
	keyspace.Item
	db    *keyspace.Database
	worth int64
}

// next returns the next n candidates. The space must have that many.
func (w *sweep) next(n int) []candidate {
	pool := make([]candidate, 0, n)
	for ; ; w.db, w.shard, w.from = (w.db+1)%MaxDatabases, 0, nil {
		db := &w.space.DBs[w.db]
		for ; w.shard < shard.Count && w.policy.Candidates(db.Keys, db.Expires) > 0; w.shard, w.from = w.shard+1, nil {
			w.work += work.Skip
			if db.Shards[w.shard] == nil {
				continue
			}
			w.work += work.Shard
			for it := range db.Shards[w.shard].From(w.from, w.policy.Volatile()) {
				if len(pool) == n {
					w.from = it.Bookmark()
					return pool
				}
				w.work += work.Visit
				pool = append(pool, candidate{Item: it, db: db})
			}
		}
	}
}

// victims returns the least valuable keys of the next pool, the least first.
func (w *sweep) victims() []candidate {
	pool := w.next(min(evictionPool, w.policy.Candidates(w.space.Keys, w.space.Expires)))
	chance := rand.NewPCG(w.space.Slot, uint64(w.space.Bytes))
	for i := range pool {
		if c := &pool[i]; w.policy.Random() {
			c.worth = int64(chance.Uint64())
		} else if w.policy == command.VolatileTTL {
			c.worth = c.Expiry()
		}
	}
	slices.SortStableFunc(pool, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.worth, b.worth), cmp.Compare(a.Changed(), b.Changed()))
	})
	return pool[:(len(pool)+poolShare-1)/poolShare]
}

// evictAtLimit makes room for a growing command.
func (s *Store) evictAtLimit() {
	if s.has(release.LoggedVictims) || !s.CanEvict() || !s.memory().Full(0) {
		return
	}
	chance := rand.New(rand.NewPCG(s.space.Slot, uint64(s.space.Bytes)))
	w := sweep{space: &s.space, policy: s.setup.settings.Policy, db: -1, shard: shard.ID(chance.IntN(shard.Count))}
	for n := chance.IntN(s.space.Keys); n >= 0; n -= s.space.DBs[w.db].Keys {
		w.db++
	}
	for pools, size := 0, 0; pools < maxPools && size < maxVictimKeys && s.CanEvict() && s.memory().Full(0); pools++ {
		for _, v := range w.victims() {
			if s.excess(s.memoryLimit) > 0 {
				s.evict(v.db, v.Key())
				s.work += int64(work.Key + work.Hash*len(v.Key()))
				size += len(v.Key())
			}
		}
	}
	s.work += w.work
	s.reaping = true
	s.tracer.removals(ByEviction, 0)
	s.commit()
	s.reaping = false
}

// narrowSyntax is the syntax of a setting below a feature level.
type narrowSyntax struct {
	below release.Level
	parse func(text []byte) (value int64, refusal string)
}

// earlierSyntax has the settings that once took fewer values, each with its oldest syntax first.
var earlierSyntax = map[string][]narrowSyntax{
	"maxmemory-policy":       {{release.Redis8Values, ChoiceSyntax(policyNames[:command.NoEviction+1]...).Parse}},
	"notify-keyspace-events": {{release.Redis8Values, eventParser(command.EventLetters[:command.Redis7Letters], "Ag$lshzxeKEtmdn")}},
	"rdb-dialect": {
		{release.ReplicaDialects, ChoiceSyntax(rdb.DialectNames[:rdb.Redis62]...).Parse},
		{release.ShortBackSizes, ChoiceSyntax(rdb.DialectNames[:rdb.Redis88]...).Parse},
	},
}

// parseAt is Parse at a feature level.
func (g *GroupSetting) parseAt(l release.Level, text []byte) (value int64, refusal string) {
	for _, earlier := range earlierSyntax[g.Name] {
		if l < earlier.below {
			return earlier.parse(text)
		}
	}
	return g.Parse(text)
}

func limitsDatabases(u *acl.User) bool {
	return slices.ContainsFunc(strings.Fields(u.Line())[2:], func(rule string) bool { return acl.IsDatabaseRule(strings.Trim(rule, "()")) })
}

// replySlack is the number of bytes by which the reply of a script may exceed the largest value at feature level 0.1.
const replySlack = 64 << 10

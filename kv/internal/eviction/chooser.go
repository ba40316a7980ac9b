package eviction

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// Redis draws keys uniformly, and evicts the least valuable ones. A B-tree has no uniform draw, and neighbours
// are no fair sample: they share a database, a tag or a prefix, and so their use. A single sweep would
// evict an eighth of every run of hot keys. So many hands circle over all keys, each at its own speed.
// Together they meet every key equally often, and in different places at any moment. The choice is local
// to one member, and no part of the state.

const (
	hands = 24
	// drawsPerVictim keys are compared for each victim. Redis compares five by default.
	drawsPerVictim = 8
	// Below fewKeys candidates the hands would mostly pass empty shards, so one pass compares all.
	fewKeys = 1024
	// The limits of one choice, which delays the leader's other work.
	maxVictims  = 4096
	maxKeyBytes = 256 << 10
)

// victim is a chosen key.
type victim struct {
	keyspace.Item
	DB    uint8
	worth int64
}

func compareWorth(a, b victim) int {
	return cmp.Or(cmp.Compare(a.worth, b.worth), cmp.Compare(a.Changed(), b.Changed()))
}

// chooser holds the hands. The zero value is ready.
type chooser struct {
	hands  []hand
	chance *rand.Rand
	drawn  []victim
}

// hand is a place in the endless round over all candidates.
type hand struct {
	db    int
	shard shard.ID
	from  *keyspace.Item // nil: the start of the shard
	work  int64          // so far. It belongs to the log format, because [Sweep] counts it.
}

// choose returns keys of about a number of bytes, at least one, and their size. The policy must have a candidate.
// worth ranks the keys, unless the policy is random. The keys are valid until the space changes.
func (c *chooser) choose(s *keyspace.Space, p command.Policy, bytes int64, worth func(keyspace.Item) int64) (chosen []victim, freed int64) {
	if c.chance == nil {
		c.chance = rand.New(rand.NewPCG(s.Slot, 0))
	}
	type name struct {
		db  uint8
		key *byte
	}
	taken, keyBytes := make(map[name]bool), 0
	candidates := p.Candidates(s.Keys, s.Expires)
	wanted := func() bool { return freed < bytes && len(chosen) < maxVictims && keyBytes < maxKeyBytes }
	for seen := 0; seen < candidates && wanted(); seen += len(c.drawn) {
		c.draw(s, p, candidates)
		for i := range c.drawn {
			if v := &c.drawn[i]; p.Random() {
				v.worth = c.chance.Int64()
			} else {
				v.worth = worth(v.Item)
			}
		}
		slices.SortFunc(c.drawn, compareWorth)
		share := c.drawn
		if candidates > fewKeys && !p.Random() {
			share = share[:len(share)/drawsPerVictim]
		}
		for _, v := range share {
			if n := (name{v.DB, &v.Piece.Access()[0]}); wanted() && !taken[n] {
				taken[n], chosen = true, append(chosen, v)
				freed, keyBytes = freed+v.Size()+keyspace.ItemMemory-keyspace.EntryOverhead, keyBytes+len(v.Key())
			}
		}
	}
	clear(c.drawn[:cap(c.drawn)]) // the items would keep their memory
	return chosen, freed
}

// draw replaces the drawn keys by the next ones of each hand.
func (c *chooser) draw(s *keyspace.Space, p command.Policy, candidates int) {
	c.drawn = c.drawn[:0]
	if candidates <= fewKeys {
		c.drawn = new(hand).take(c.drawn, s, p, candidates)
		return
	}
	for len(c.hands) < hands {
		c.hands = append(c.hands, c.place(s))
	}
	for i := range c.hands {
		c.drawn = c.hands[i].take(c.drawn, s, p, 4+i)
	}
}

// place returns a hand at a random key.
func (c *chooser) place(s *keyspace.Space) hand {
	db := -1
	for n := c.chance.IntN(s.Keys); n >= 0; n -= s.DBs[db].Keys {
		db++
	}
	it, _ := s.DBs[db].Random(c.chance)
	return hand{db: db, shard: shard.Of(it.Key()), from: it.Bookmark()}
}

// take appends the next n candidates. The space must have that many.
func (h *hand) take(dst []victim, s *keyspace.Space, p command.Policy, n int) []victim {
	for ; ; h.db, h.shard, h.from = (h.db+1)%keyspace.MaxDatabases, 0, nil {
		db := &s.DBs[h.db]
		for ; h.shard < shard.Count && p.Candidates(db.Keys, db.Expires) > 0; h.shard, h.from = h.shard+1, nil {
			h.work += work.Skip
			if db.Shards[h.shard] == nil {
				continue
			}
			h.work += work.Shard
			for it := range db.Shards[h.shard].From(h.from, p.Volatile()) {
				if n == 0 {
					h.from = it.Bookmark()
					return dst
				}
				h.work += work.Visit
				dst, n = append(dst, victim{Item: it, DB: db.Number}), n-1
			}
		}
	}
}

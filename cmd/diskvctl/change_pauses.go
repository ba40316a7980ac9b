package main

import (
	"context"
	"fmt"
	"time"

	"diskv/cmd/internal/cli"
	"diskv/internal/bytesize"
	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/shard"
	"diskv/shard/migrate"
)

// Nobody serves a shard while it moves, and shards that do not fit into their receiver hold up all later changes. So the
// plan of a change asks the groups for the sizes of their shards.

const (
	// moveThroughput in bytes per second is about that of a network with 1 Gbit/s.
	moveThroughput = 100 << 20
	// The receiver of a shard needs about so much CPU time for each key, and for each entry of a collection.
	keyTime, entryTime = 2 * time.Microsecond, time.Microsecond
	// longPause is the shortest time away that a plan names.
	longPause = time.Second
	// leastLargeShard in bytes keeps the plan for a full receiver from naming every shard.
	leastLargeShard = 1 << 20
)

// largeShard is a moving shard that does not fit into its receiver, or would be away for long.
type largeShard struct {
	Shard   shard.ID      `json:"shard"`
	To      shard.GroupID `json:"to"`
	Bytes   int64         `json:"bytes"`
	Keys    int64         `json:"keys,omitempty"`
	Seconds float64       `json:"seconds_away"`
	Lacking int64         `json:"lacking_bytes,omitempty"`
}

// shortage describes a receiver that lacks memory or disk space for the sum of its new shards.
type shortage struct {
	Group   shard.GroupID `json:"group"`
	Bytes   int64         `json:"bytes"`
	Earlier int64         `json:"earlier_bytes,omitempty"` // the part of Bytes that earlier changes still send
	Lacking int64         `json:"lacking_bytes"`
	Evicts  bool          `json:"evicts,omitempty"`
	Heavy   bool          `json:"heavy,omitempty"`   // Lacking allows for data that takes more memory than it counts
	Members []string      `json:"members,omitempty"` // the addresses of those whose disks lack the space
}

// describe returns the warning about a lack of memory or disk space.
func (s shortage) describe(resource string) string {
	size := bytesize.Format(s.Bytes)
	if s.Earlier > 0 {
		size += fmt.Sprintf(" with the %s that are still on their way", bytesize.Format(s.Earlier))
	}
	return fmt.Sprintf("the shards for group %d have %s, and it lacks %s of %s for them", s.Group, size, bytesize.AtLeast(s.Lacking), resource)
}

// groupSizes is the reply of DISKV.SHARDSIZES, and what INFO adds to it.
type groupSizes struct {
	intake     kv.ShardIntake
	ofNewGroup kv.ShardIntake // which takes over the settings of this one
	disk       migrate.Disk
	volatile   bool                  // it evicts only keys with deadlines
	capped     bool                  // it has a maxmemory, and so takes over none
	shards     map[shard.ID]contents // the served ones, and those of [countFrozen]
	frozen     map[shard.ID]contents
	awaited    map[shard.ID]awaitedShard
	disks      []memberDisk
	heap       heapUse
}

// contents describes a shard. Only a large one has the numbers of its elements.
type contents struct {
	kv.ShardSize
	keys, entries int64
	expiring      int64 // the part of Whole that has deadlines
}

// evictable returns the memory that a volatile policy can free in the shard.
func (c contents) evictable() kv.ShardSize {
	share := float64(c.expiring) / float64(max(c.Whole, 1))
	return kv.ShardSize{Whole: c.expiring, Resident: int64(share * float64(c.Resident))}
}

// secondsAway estimates the time of the shard's move. Its chunks travel while earlier ones are installed.
func (c contents) secondsAway() float64 {
	installing := time.Duration(c.keys)*keyTime + time.Duration(c.entries)*entryTime
	return max(float64(c.Whole)/moveThroughput, installing.Seconds())
}

// askSizes returns the sizes that a member tells, or nil.
func (a *app) askSizes(ctx context.Context, address string) *groupSizes {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	v, err := a.client.Ask(ctx, address, "DISKV.SHARDSIZES")
	if err != nil || len(v.Elems) < 2 {
		return nil
	}
	return readSizes(v.Elems)
}

func readSizes(rows []resp.Value) *groupSizes {
	numbers := func(row resp.Value) (n [11]int64) {
		for i := range min(len(row.Elems), len(n)) {
			n[i] = row.Elems[i].Int
		}
		return n
	}
	intake := func(row resp.Value) kv.ShardIntake {
		n := numbers(row)
		return kv.ShardIntake{Batch: kv.ShardSize{Whole: n[0], Resident: n[1]}, Spare: kv.ShardSize{Whole: n[2], Resident: n[3]}, Evicts: n[4] != 0}
	}
	sizes := &groupSizes{
		intake: intake(rows[0]), ofNewGroup: intake(rows[1]),
		shards: map[shard.ID]contents{}, frozen: map[shard.ID]contents{}, awaited: map[shard.ID]awaitedShard{},
	}
	first := numbers(rows[0])
	sizes.disk = migrate.Disk{Known: first[5] != 0, Spare: first[6], Low: first[7] != 0}
	sizes.volatile = first[8] != 0
	sizes.intake.Batch.Heap = first[9]
	sizes.capped = first[10] != 0
	for _, row := range rows[2:] {
		n := numbers(row)
		id, frozen, from := shard.ID(n[0]), n[6] != 0, shard.GroupID(n[7])
		c := contents{ShardSize: kv.ShardSize{Whole: n[1], Resident: n[2], Heap: n[8]}, keys: n[3], entries: n[4], expiring: n[5]}
		switch {
		case frozen:
			sizes.frozen[id] = c
		case from != 0:
			sizes.awaited[id] = awaitedShard{from: from, received: c.ShardSize}
		default:
			sizes.shards[id] = c
		}
	}
	return sizes
}

// sizesOf returns the sizes of some groups in a change. Those of a group that does not answer are nil.
func (a *app) sizesOf(ctx context.Context, groups []probedGroup, moves []move, before *shard.Config) map[shard.GroupID]*groupSizes {
	all := map[shard.GroupID]*groupSizes{}
	answers := parallel(len(groups), func(i int) *groupSizes { return a.measure(ctx, groups[i]) })
	for i, g := range groups {
		all[g.id] = answers[i]
	}
	countFrozen(all)
	for _, m := range moves {
		if before.Held(m.To) == 0 && all[m.To] != nil && all[m.From] != nil {
			all[m.To].inherit(all[m.From].ofNewGroup)
			all[m.To].volatile = all[m.From].volatile
		}
	}
	return all
}

// inherit adds the bounds that a group without shards gets with the settings of its cluster.
func (g *groupSizes) inherit(bounds kv.ShardIntake) {
	in := &g.intake
	if !g.capped {
		in.Batch.Whole = min(in.Batch.Whole, bounds.Batch.Whole)
		in.Spare.Whole = min(in.Spare.Whole, bounds.Spare.Whole)
	}
	in.Evicts = in.Evicts || bounds.Evicts
	if in.Evicts {
		in.Batch.Heap = 0
	}
}

// weigh returns the large shards of a change, and the receivers that are short of memory, both by their numbers.
func weigh(sizes map[shard.GroupID]*groupSizes, before, after *shard.Config) (large []largeShard, short []shortage) {
	held := holders(sizes, before)
	for id := range shard.ID(shard.Count) {
		from, to := held[id], after.Owner[id]
		if before.Owner[id] == to || from == to || sizes[from] == nil {
			continue
		}
		size := sizes[from].shards[id]
		one := largeShard{Shard: id, To: to, Bytes: size.Whole, Keys: size.keys, Seconds: size.secondsAway()}
		if sizes[to] != nil && size.Whole >= leastLargeShard {
			one.Lacking = missingMemory(size.ShardSize, sizes[to].intake.Batch)
		}
		if one.Lacking > 0 || one.Seconds > longPause.Seconds() {
			large = append(large, one)
		}
	}
	sums := arrivals(sizes, before, after)
	for _, g := range after.Groups {
		sum := sums[g.ID]
		if sum == nil {
			continue
		}
		in := sizes[g.ID].intake
		s := shortage{Group: g.ID, Bytes: sum.Whole, Earlier: sum.earlier, Lacking: missingMemory(sum.ShardSize, in.Spare), Evicts: in.Evicts}
		if lacking := sizes[g.ID].heap.lacking(sum); lacking > s.Lacking {
			s.Lacking = lacking
			s.Heavy = true
		}
		if s.Lacking == 0 {
			continue
		}
		if in.Evicts && sizes[g.ID].volatile {
			if lacking := missingMemory(sum.ShardSize, spareAfterEvictions(g.ID, sizes, before, after)); lacking > 0 {
				s.Lacking = lacking
				s.Evicts = false
				s.Heavy = false
			}
		}
		short = append(short, s)
	}
	return large, short
}

// spareAfterEvictions returns the free memory of a receiver with a volatile policy, plus all that it can evict of its own and its
// new shards. Such a group takes shards beyond its limit, and would then refuse writes if too few keys have deadlines.
func spareAfterEvictions(to shard.GroupID, sizes map[shard.GroupID]*groupSizes, before, after *shard.Config) kv.ShardSize {
	spare := sizes[to].intake.Spare
	held := holders(sizes, before)
	for id := range shard.ID(shard.Count) {
		from := held[id]
		if sizes[from] != nil && (before.Owner[id] == to || after.Owner[id] == to) {
			freed := sizes[from].shards[id].evictable()
			spare.Whole += freed.Whole
			spare.Resident += freed.Resident
		}
	}
	return spare
}

// missingMemory returns the bytes by which the limit of a receiver must rise for some shards, or 0 if they fit.
func missingMemory(size, free kv.ShardSize) int64 {
	if size.Lacking(free) == 0 {
		return 0
	}
	return kv.LimitForShards(max(size.Whole-free.Whole, size.Resident-free.Resident, size.LackingHeap(free)))
}

// warnOfShortages lists some receivers. It returns an error if one of them cannot make room.
func (a *app) warnOfShortages(all []shortage) (misfit error) {
	for _, s := range all {
		text := s.describe("memory")
		if s.Heavy {
			text += ", because their data takes more memory than it counts"
		}
		if s.Evicts {
			a.Warnf("%s, so it may evict keys", text)
			continue
		}
		a.Warnf("%s", text)
		misfit = fmt.Errorf("nothing was changed, because the shards do not fit into group %d: %s", s.Group, misfitRemedy)
	}
	return misfit
}

const misfitRemedy = "raise its maxmemory or --max-memory, set values-on-disk there, or delete keys (--force overrides)"

// warnOfPauses lists some large shards. It returns an error if one of them does not fit.
func (a *app) warnOfPauses(all []largeShard) (misfit error) {
	for _, s := range all {
		if s.Lacking == 0 {
			a.Warnf("shard %d has %s in %s, so its commands wait for about %.1f s, or longer on slow or busy machines", s.Shard, bytesize.Format(s.Bytes), cli.Count(int(s.Keys), "key"), s.Seconds)
			continue
		}
		a.Warnf("shard %d has %s, and group %d lacks %s of memory for it", s.Shard, bytesize.Format(s.Bytes), s.To, bytesize.AtLeast(s.Lacking))
		misfit = fmt.Errorf("nothing was changed, because shard %d does not fit into group %d: %s", s.Shard, s.To, misfitRemedy)
	}
	return misfit
}

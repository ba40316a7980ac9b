package undo

import (
	"context"
	"fmt"
	"slices"

	"diskv/cmd/diskvctl/internal/importer"
	"diskv/internal/bytesize"
	"diskv/internal/health"
	"diskv/kv"
	"diskv/shard"
)

// A cache takes every write, and evicts live keys for it. So the plan estimates the most memory that the undo needs at any
// time. Clients and indexes take memory too, so the writer also measures a cache between its transactions.

const (
	// evictionHeadroom is the divisor of the memory limit for the part that a group with eviction keeps free.
	evictionHeadroom = 32
	// marginShare is that divisor for what no estimate has, such as sessions and the names of drafts. mostMargin limits it.
	marginShare, mostMargin = 128, 1 << 20
	// keyMemory bounds the memory of a key and its deadlines, beside its name and value.
	keyMemory = 128
	// Between two measurements, a cache gets at most this share of its free memory, and all groups at most these bytes.
	stepShare, stepBytes = 8, Connections * batchBytes

	memoryRemedy = "raise --max-memory or maxmemory, or select fewer keys with --prefix or --db"
)

func memoryOf(v kv.Value) int64 {
	bytes, _ := v.Memory()
	return bytes
}

// demand is the memory that some writes add to one group.
type demand struct {
	net      int64 // in the end
	peak     int64 // on the way; never below net or 0
	sparable int64 // by values-on-disk
}

// demands calls add with the demand of a part on each of its groups.
func (w *writer) demands(live *survey, part []*entry, add func(*liveGroup, demand)) {
	atOnce := !slices.ContainsFunc(part, w.isSolo) && w.fitsTransaction(part)
	owner := live.owners[part[0].shard]
	if !slices.ContainsFunc(part, func(e *entry) bool { return live.owners[e.shard] != owner }) {
		add(owner, w.demandOf(owner, part, atOnce))
		return
	}
	byOwner := map[*liveGroup][]*entry{}
	for _, e := range part {
		byOwner[live.owners[e.shard]] = append(byOwner[live.owners[e.shard]], e)
	}
	for g, keys := range byOwner {
		add(g, w.demandOf(g, keys, false))
	}
}

// demandOf returns the demand of some keys. Unless they return at once, all drafts and restores precede whatever frees memory.
func (w *writer) demandOf(g *liveGroup, keys []*entry, atOnce bool) (d demand) {
	for _, e := range keys {
		bytes, sparable := e.growth(w.listSpillBytes)
		var replaced int64
		if e.isLarge(w.drafts.limits) {
			replaced = memoryOf(e.now)
		}
		if w.drafts.begun[e].complete {
			bytes = -replaced
			sparable = min(sparable, 0)
		} else {
			bytes -= e.drafted
		}
		if !e.copies || w.protects(g) { // an index may cover a copy too
			bytes += max(e.unindexed, 0)
		}
		d.net += bytes
		d.peak += max(bytes+replaced, 0)
		d.sparable += sparable
	}
	if atOnce {
		d.peak = max(d.net, 0)
	}
	return d
}

// protects reports whether a group would evict for the undo, and must not.
func (w *writer) protects(g *liveGroup) bool {
	return g != nil && !w.force && g.facts.Memory.Evicts && g.facts.Memory.Limit > 0
}

// need follows the memory that an undo adds to one group, phase by phase. The parts of a phase may come in any order.
type need struct {
	demand
	grown, freed int64 // in the present phase
	overlap      int64 // the most by which one of its parts exceeds its growth for a while
}

func (n *need) add(d demand) {
	n.grown += max(d.net, 0)
	n.freed -= min(d.net, 0)
	n.overlap = max(n.overlap, d.peak-max(d.net, 0))
	n.sparable += d.sparable
}

func (n *need) endPhase() {
	n.peak = max(n.peak, n.net+n.grown+n.overlap)
	n.net += n.grown - n.freed
	*n = need{demand: n.demand}
}

// checkMemory refuses data that does not fit into its group, or would evict other keys.
func (u *Undo) checkMemory(live *survey) error {
	needs := map[*liveGroup]*need{nil: {}}
	for _, g := range live.groups {
		needs[g] = new(need)
	}
	for _, d := range u.plan.definitions.pending {
		needs[live.groups[0]].net += d.memory // only a plain group has indexes
	}
	for _, e := range u.pending {
		if u.writer.hasDraft(e) {
			e.drafted = 0
			for _, bytes := range u.plan.drafts.of(e) {
				e.drafted += bytes
			}
		}
	}
	add := func(g *liveGroup, d demand) { needs[g].add(d) }
	for _, parts := range u.writer.schedule(u.pending) {
		for _, part := range parts {
			u.writer.demands(live, part, add)
		}
		for _, n := range needs {
			n.endPhase()
		}
	}
	for _, g := range live.groups {
		if err := u.writer.checkDemand(g, needs[g].demand); err != nil {
			return u.adviseSealing(g, err)
		}
	}
	return nil
}

// adviseSealing adds the cause to a refusal for memory, if the group no longer seals a list that is to return.
func (u *Undo) adviseSealing(g *liveGroup, refusal error) error {
	if g.facts.Values.On && u.writer.listSpillBytes > 0 {
		return refusal
	}
	for _, e := range u.pending {
		if _, found := e.sealedLoss(); found {
			return fmt.Errorf("%w; the middle of %v was on disk, and goes there again after %s", refusal, e, importer.TurnOnSealing)
		}
	}
	return refusal
}

// recheckMemory repeats the check of the plan for a cache, which clients may have filled since. It returns the newest survey.
func (u *Undo) recheckMemory(ctx context.Context) (*survey, error) {
	if !slices.ContainsFunc(u.view.groups, u.writer.protects) {
		return u.view.survey, nil
	}
	live, err := u.target.survey(ctx)
	if err != nil {
		return nil, err
	}
	return live, u.checkMemory(live)
}

func groupName(id shard.GroupID) string {
	if id == 0 {
		return "the group"
	}
	return fmt.Sprint("group ", id)
}

// data returns a demand in the terms of an import. The draft of a killed run lowers only the peak, and no value is spared whole.
func (d demand) data() *importer.Report {
	const leastResidentShare = 256
	return &importer.Report{Memory: d.peak, Sparable: min(max(d.sparable, 0), d.peak-d.peak/leastResidentShare)}
}

// unevicted returns the bytes of such data that a cache takes before it evicts.
func unevicted(g *liveGroup, d demand) int64 {
	data, limit := d.data(), g.facts.Memory.Limit
	return max(g.facts.FreeFor(data.Memory, data.Sparable)-limit/evictionHeadroom-min(limit/marginShare, mostMargin), 0)
}

func (w *writer) checkDemand(g *liveGroup, d demand) error {
	limits, name := &g.facts.Memory, groupName(g.id)
	if d.peak <= 0 || limits.Limit == 0 {
		return nil
	}
	if free := unevicted(g, d); w.protects(g) && d.peak > free {
		return fmt.Errorf("the former values need %s, and %s would evict other keys after %s: allow that with --force, or %s", bytesize.Format(d.peak), name, bytesize.Format(free), memoryRemedy)
	}
	memory := importer.Memory{Groups: []*health.Facts{g.facts}}
	free := memory.Free(d.data())
	if limits.Evicts && w.force {
		free = limits.Limit
	}
	if d.peak > free {
		return fmt.Errorf("the former values need %s, and %s has only %s of free memory: %s", bytesize.Format(d.peak), name, bytesize.Format(free), memoryRemedy)
	}
	if lacking := memory.LackingDisk(d.data()); lacking > 0 {
		return fmt.Errorf("%s lacks %s of disk space for the former values: free some, or enlarge its disks", name, bytesize.Format(lacking))
	}
	return nil
}

// writeWithinMemory writes parts in steps, and measures the caches before each one.
func (w *writer) writeWithinMemory(ctx context.Context, parts [][]*entry) error {
	if !slices.ContainsFunc(w.view.groups, w.protects) {
		return w.write(ctx, parts)
	}
	for len(parts) > 0 {
		live, err := w.target.survey(ctx)
		if err != nil {
			return err
		}
		n, err := w.nextStep(live, parts)
		if err != nil {
			return err
		}
		if err := w.write(ctx, parts[:n]); err != nil {
			return err
		}
		parts = parts[n:]
	}
	return nil
}

// nextStep returns how many of some parts may be written before the next measurement. That is at least one, or else an error.
func (w *writer) nextStep(live *survey, parts [][]*entry) (n int, refusal error) {
	taken := map[*liveGroup]int64{}
	var total int64
	var full bool
	add := func(g *liveGroup, d demand) {
		if !w.protects(g) || d.peak == 0 {
			return
		}
		taken[g] += d.peak
		total += d.peak
		free := unevicted(g, d)
		full = full || taken[g] > free/stepShare || total > stepBytes
		if n == 0 && d.peak > free {
			refusal = fmt.Errorf("%s has filled up during the undo, and would evict other keys: allow that with --force, or %s", groupName(g.id), memoryRemedy)
		}
	}
	for ; n < len(parts); n++ {
		w.demands(live, parts[n], add)
		if full {
			break
		}
	}
	return max(n, 1), refusal
}

package archive

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"time"

	"diskv/datadir"
	"diskv/paxos"
	"diskv/shard"
	"diskv/shard/mark"
)

// Cluster is a listing of the histories of a sharded cluster.
type Cluster struct {
	masters   *History
	histories map[ID]*History
	spans     map[ID][]Span
}

// newCluster lists each history at its first use. An earlier listing could lack the slots of
// the newest marks.
func newCluster(masters *History) *Cluster {
	return &Cluster{masters, make(map[ID]*History), make(map[ID][]Span)}
}

// FindCluster returns the only cluster at a location: an archive, or the history of shardmasters.
func FindCluster(ctx context.Context, location string) (*Cluster, error) {
	store, prefix, err := openLocation(location)
	if err != nil {
		return nil, err
	}
	ids, err := histories(ctx, store, prefix)
	if err != nil {
		return nil, err
	}
	if len(ids) == 0 {
		return nil, noBackup(location)
	}
	var masters *History
	var choices []string
	for _, id := range ids {
		h := &History{ID: id, store: store}
		newest, err := h.markBefore(ctx, afterAllMarks)
		if err != nil {
			return nil, err
		}
		if newest != 0 {
			masters, choices = h, append(choices, fmt.Sprintf("%s (until %s)", h.Location(), newest.Time().Format(shownTime)))
		}
	}
	switch len(choices) {
	case 0:
		return nil, fmt.Errorf("%s holds no mark of a sharded cluster: name the whole archive; the shardmasters and all groups need the same --archive", location)
	case 1:
		return newCluster(masters), nil
	}
	return nil, fmt.Errorf("%s holds %d clusters: name one of %s", location, len(choices), strings.Join(choices, ", "))
}

// SetScratch is [History.SetScratch] for all groups.
func (c *Cluster) SetScratch(dir string) { c.masters.scratch = dir }

var errIncomplete = errors.New("is incomplete")

// complete reads a mark, and checks that all its slots can be restored.
func (c *Cluster) complete(ctx context.Context, n MarkNumber) (Mark, error) {
	m, err := c.masters.readMark(ctx, n)
	if err != nil {
		return nil, err
	}
	if err := c.checkSlots(ctx, n, m); err != nil {
		return nil, err
	}
	return m, nil
}

// checkSlots returns errIncomplete if a history lacks its slot of a mark.
func (c *Cluster) checkSlots(ctx context.Context, n MarkNumber, m Mark) error {
	for _, p := range m {
		id, slot := historyOf(p), paxos.Slot(p.Slot)
		if known := c.histories[id]; known == nil || slot < known.from {
			h, err := outlineFrom(ctx, c.masters.store, id, Target{Slot: max(slot, 1)})
			if err != nil {
				return err
			}
			c.histories[id], c.spans[id] = h, h.Spans()
		}
		if !slices.ContainsFunc(c.spans[id], func(s Span) bool { return s.From.Slot <= slot && slot <= s.To.Slot }) {
			return fmt.Errorf("%v %w: %s lacks slot %d: see diskvctl backup list", n, errIncomplete, c.histories[id].Location(), slot)
		}
	}
	return nil
}

// staleAfter is the age within a mark from which a position deserves a note.
const staleAfter = 10 * time.Second

// Choose returns the mark with a number, or else the newest complete one up to a time. Both
// may be zero, and then only the newest mark will do. The notes are for the operator.
func (c *Cluster) Choose(ctx context.Context, number MarkNumber, until time.Time) (m Mark, notes []string, err error) {
	var skipped error
	end := afterAllMarks
	if number != 0 {
		end = number + 1
	}
	if !until.IsZero() {
		end = min(end, MarkNumber(until.UnixMilli()+1))
	}
	for n, err := range c.masters.marksBackward(ctx, end) {
		if err != nil {
			return nil, nil, err
		}
		if n < number {
			break
		}
		m, err = c.complete(ctx, n)
		if errors.Is(err, errIncomplete) || errors.As(err, new(*Damage)) {
			skipped = cmp.Or(skipped, err)
			continue
		} else if err != nil {
			return nil, nil, err
		}
		if skipped != nil && until.IsZero() {
			return nil, nil, fmt.Errorf("%w; to restore %v without the later writes, give --at %d", skipped, n, int64(n))
		}
		if skipped != nil {
			notes = append(notes, "a newer mark was not used: "+skipped.Error())
		}
		for _, p := range m {
			if date := MarkNumber(p.Date).Time(); n.Time().Sub(date) > staleAfter {
				notes = append(notes, fmt.Sprintf("the state of %s is from %s, because a part of the cluster was down", mark.Name(p.ID), date.Format(shownTime)))
			}
		}
		return m, notes, nil
	}
	if skipped != nil {
		return nil, nil, skipped
	}
	return nil, nil, c.masters.noSuchMark(ctx)
}

// noSuchMark returns an error with the range of the marks.
func (h *History) noSuchMark(ctx context.Context) error {
	oldest := afterAllMarks
	if _, err := h.eachMark(ctx, 0, afterAllMarks, 1, func(n MarkNumber) { oldest = min(oldest, n) }); err != nil {
		return err
	}
	newest, err := h.markBefore(ctx, afterAllMarks)
	return cmp.Or(err, fmt.Errorf("%s has no such mark: choose a time from %v to %v", h.Location(), oldest, newest))
}

// verifyMarks keeps only the marks that can be restored, which must include the newest one. Older
// ones may lie in gaps or before the retention of a group, or the leader has pruned them since the listing.
func (h *History) verifyMarks(ctx context.Context) error {
	if len(h.Marks) == 0 {
		return nil
	}
	older, newest := h.Marks[:len(h.Marks)-1], h.Marks[len(h.Marks)-1]
	marks, err := h.readMarks(ctx, older)
	if err != nil {
		return err
	}
	c := newCluster(h)
	var kept, holes []MarkNumber
	for i, n := range older { // ascending, so that one listing of a history serves all marks
		if marks[i] == nil {
			continue
		}
		switch err := c.checkSlots(ctx, n, marks[i]); {
		case err == nil:
			kept = append(kept, n)
		case !errors.Is(err, errIncomplete):
			return err
		case len(kept) > 0:
			holes = append(holes, n)
		}
	}
	if _, err := c.complete(ctx, newest); err != nil {
		return err
	}
	h.Marks = append(kept, newest)
	h.holes = holes
	return nil
}

// readMarks returns the mark of each number, or nil for one that is gone.
func (h *History) readMarks(ctx context.Context, numbers []MarkNumber) ([]Mark, error) {
	marks := make([]Mark, len(numbers))
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var readers sync.WaitGroup
	for first := range markReaders {
		readers.Go(func() {
			for i := first; i < len(numbers) && ctx.Err() == nil; i += markReaders {
				m, err := h.readMark(ctx, numbers[i])
				if err == nil {
					marks[i] = m
				} else if !errors.Is(err, fs.ErrNotExist) {
					fail(err)
				}
			}
		})
	}
	readers.Wait()
	return marks, context.Cause(ctx)
}

// markReaders is the number of marks that a verification fetches at once. They are tiny, so only the latency of the store counts.
const markReaders = 16

// Addresses returns the original addresses of the groups.
func (m Mark) Addresses() map[shard.GroupID][]string {
	servers := make(map[shard.GroupID][]string)
	for _, p := range m[1:] {
		servers[p.ID] = p.Servers
	}
	return servers
}

// Relocation describes the copy of the cluster with these addresses and this label.
func (m Mark) Relocation(servers map[shard.GroupID][]string, label string) (shard.Relocation, error) {
	var ids []shard.GroupID
	all := shard.Config{Num: 1}
	for _, p := range m[1:] {
		ids = append(ids, p.ID)
		if servers[p.ID] != nil {
			all.Groups = append(all.Groups, shard.Group{ID: p.ID, Servers: servers[p.ID]})
		}
	}
	if len(all.Groups) != len(ids) || len(servers) != len(ids) {
		return shard.Relocation{}, fmt.Errorf("%v has the groups %v: give addresses for exactly these", m.Number(), ids)
	}
	return shard.Relocation{Lineage: derive("%s %v %q", m.encode(), all.Groups, label), Servers: servers}, all.Check()
}

// derive returns a hash that is not 0.
func derive(format string, args ...any) uint64 {
	sum := sha256.Sum256(fmt.Appendf(nil, format, args...))
	return max(binary.LittleEndian.Uint64(sum[:]), 1)
}

// HistoryOf returns the history of one group as [OutlinesFrom] does, and its moment at a mark from Choose. Group 0 is the shardmasters.
func (c *Cluster) HistoryOf(m Mark, group shard.GroupID) (*History, Target, error) {
	i := m.index(group)
	if i < 0 {
		return nil, Target{}, fmt.Errorf("%v has no group %d: start that group empty, and let it join", m.Number(), group)
	}
	h := c.histories[historyOf(m[i])]
	h.readLike(c.masters)
	return h, Target{Slot: paxos.Slot(m[i].Slot)}, nil
}

func (m Mark) index(group shard.GroupID) int {
	return slices.IndexFunc(m, func(p mark.Position) bool { return p.ID == group })
}

// Replay rebuilds the state of one group at a mark from Choose, for a copy of the cluster.
// Group 0 is the shardmasters.
func (c *Cluster) Replay(ctx context.Context, m Mark, group shard.GroupID, to shard.Relocation, progress Progress) (*State, error) {
	h, moment, err := c.HistoryOf(m, group)
	if err != nil {
		return nil, err
	}
	i := m.index(group)
	s, err := h.Replay(ctx, moment, progress)
	if err != nil {
		return nil, err
	}
	// The shardmasters must know the ids of the groups without loading their states.
	incarnation := func(id shard.GroupID) uint64 { return derive("%d %d", to.Lineage, id) }
	if slices.ContainsFunc(m[1:], func(p mark.Position) bool { return !slices.Equal(to.Servers[p.ID], p.Servers) }) {
		s.membership = nil // a copy must never get the addresses of the original
	} else if group != 0 {
		s.shardmasters = m[0].Servers
	}
	switch machine := s.Machine.(type) {
	case datadir.Configs:
		machine.Relocate(to, incarnation)
	case datadir.Store:
		machine.Shards().Relocate(to)
		s.Service, s.successor = paxos.ServiceSharded, paxos.ClusterID(incarnation(group))
		if _, stored := machine.ClusterForward(); m[i].Converted && !stored {
			s.Notes = append(s.Notes, "this group was a plain one at first: start it with --forward if its clients have no cluster mode")
		}
		if servers := to.Servers[group]; !slices.Equal(servers, m[i].Servers) {
			s.Members = len(servers)
		}
	}
	return s, nil
}

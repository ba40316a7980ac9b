package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"diskv/datadir"
	"diskv/paxos"
	"diskv/replica"
)

// Target is a moment in a history. The zero Target is the newest restorable one.
type Target struct {
	Slot paxos.Slot // the last one to apply
	Time time.Time  // without a Slot: excludes all entries from the first one with a later date
}

func (t Target) excludes(slot paxos.Slot, date time.Time) bool {
	if t.Slot != 0 {
		return slot > t.Slot
	}
	return date.After(t.Time)
}

// after reports whether the target lies after a point.
func (t Target) after(p Point) bool { return t.Slot > p.Slot || t.Slot == 0 && t.Time.After(p.Time) }

// State is the state of a group at a moment of its history.
type State struct {
	ID
	Members int
	Machine datadir.Machine
	Header  replica.SnapshotHeader // without a hard state
	// Base is the snapshot from which the replay started, and BaseSlot its slot. Both are zero without one.
	Base     string
	BaseSlot paxos.Slot
	Notes    []string // for the operator

	history   *History
	player    *replica.Player
	successor paxos.ClusterID // of the restored group; 0: a hash of the state
}

// Location returns the place of the state's history.
func (s *State) Location() string { return s.history.Location() }

// Point returns the moment of the state.
func (s *State) Point() Point { return pointOf(s.Header.Position()) }

// Replay rebuilds the state at a moment, in memory. It checks each slot against the digest of
// the group's state. If a snapshot is damaged, it starts from an older one.
func (h *History) Replay(ctx context.Context, to Target, progress Progress) (*State, error) {
	var notes []string
	if h.missing != "" {
		notes = append(notes, h.missing)
	}
	if to.Slot == 0 && to.Time.IsZero() {
		if to.Slot = h.End().Slot; to.Slot < h.Newest().Slot {
			notes = append(notes, fmt.Sprintf("the group went on until %v, but that part of the archive follows a gap", h.Newest()))
		}
	}
	span, err := h.spanOf(to)
	if err != nil {
		return nil, err
	}
	var damage error
	for _, base := range slices.Backward(h.bases()) {
		if base.Last.Slot > span.To.Slot || to.excludes(base.Last.Slot, base.Last.Time) {
			continue
		}
		chain, reached := h.chainTo(base, to)
		if !reached {
			break
		}
		m := &meter{total: base.Size + sizeOf(chain), progress: progress}
		s, err := h.load(ctx, base, m)
		if d, ok := errors.AsType[*Damage](err); ok {
			damage, notes = cmp.Or(damage, err), append(notes, d.File+" is damaged, and was not used")
			continue
		} else if err != nil {
			return nil, err
		}
		s.Notes = notes
		return s, s.play(ctx, chain, to, m)
	}
	return nil, cmp.Or(damage, fmt.Errorf("%s: the dates of the group went back: give a slot", h.Location()))
}

// spanOf returns the span of a target, or an error with the nearest restorable moments.
func (h *History) spanOf(to Target) (Span, error) {
	spans := h.Spans()
	var problem string
	switch i := slices.IndexFunc(spans, func(s Span) bool { return !to.after(s.To) }); {
	case len(spans) == 0:
		problem = "has no snapshot yet: wait until the leader has written one"
	case i < 0:
		problem = fmt.Sprintf("ends at %v, so the group was idle or not archived since: choose that moment or an earlier one", spans[len(spans)-1].To)
	case !to.excludes(spans[i].From.Slot, spans[i].From.Time):
		return spans[i], nil
	case i == 0:
		problem = fmt.Sprintf("begins at %v: choose that moment or a later one", spans[0].From)
	default:
		problem = fmt.Sprintf("has a gap between %v and %v: choose one of these moments", spans[i-1].To, spans[i].From)
	}
	return Span{}, fmt.Errorf("%s %s", h.Location(), problem)
}

// chainTo returns the segments that lead from a base to a target.
func (h *History) chainTo(base Object, to Target) (chain []Object, reached bool) {
	end := base.Last
	for s := range h.chain(end.Slot) {
		// The date in a name is up to a millisecond late.
		if to.excludes(end.Slot+1, s.First.Time.Add(1-time.Millisecond)) {
			return chain, true
		}
		chain, end = append(chain, s), s.Last
	}
	return chain, !to.after(end)
}

// load returns the state of a base.
func (h *History) load(ctx context.Context, base Object, m *meter) (s *State, err error) {
	s = &State{ID: h.ID, history: h}
	if base.Last.Slot == 0 {
		s.Machine = datadir.NewMachine(h.Service, uint64(h.Group))
	} else if err := s.loadSnapshot(ctx, base, m); err != nil {
		return nil, asDamage(fmt.Errorf("load %s: %w", h.file(base), err))
	}
	s.player, err = replica.NewPlayer(s.Machine, s.Header)
	s.Header = s.player.Header()
	return s, err
}

func (s *State) loadSnapshot(ctx context.Context, o Object, m *meter) error {
	r, err := s.history.open(ctx, o, m)
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }()
	s.Header, s.Base, s.BaseSlot = datadir.ReplicaHeader(r.Header()), r.Info().Path, o.Last.Slot
	hard, err := paxos.DecodeHardState(s.Header.State)
	if err != nil {
		return err
	}
	s.Members = datadir.Members(hard)
	s.Machine, err = datadir.RestoreMachine(s.Service, uint64(s.Group), r.Next)
	return err
}

// play applies a chain up to a target.
func (s *State) play(ctx context.Context, chain []Object, to Target, m *meter) error {
	for d := range s.history.fetch(ctx, chain, m) {
		if d.err != nil {
			return d.err
		}
		s.Members = d.members
		for _, e := range d.entries {
			if e.Slot > s.Header.Slot {
				if to.excludes(e.Slot, time.Unix(0, e.After.Date)) {
					return nil
				}
				if err := s.player.Apply(e.Entry); err != nil {
					return fmt.Errorf("%s, slot %d: %w", s.history.file(d.Object), e.Slot, err)
				}
				s.Header = s.player.Header()
			}
			if err := s.agrees(e.After, d.Object); err != nil {
				return err
			}
		}
	}
	return nil
}

// agrees compares the state with a position from an object.
func (s *State) agrees(p replica.Position, from Object) error {
	if p.Contradicts(s.Header.Position()) {
		return &Damage{File: s.history.file(from), Reason: fmt.Sprintf("its state at slot %d does not follow from the earlier objects", p.Slot)}
	}
	return nil
}

// Verify proves that every moment of every span can be restored. It loads each snapshot, and
// replays the entries up to the next one.
func (h *History) Verify(ctx context.Context, progress Progress) error {
	if _, err := h.spanOf(Target{Slot: h.End().Slot}); err != nil {
		return err
	}
	m, bases := &meter{total: h.Bytes(), progress: progress}, h.bases()
	for i, base := range bases {
		next := Object{Last: h.Newest()}
		if i+1 < len(bases) {
			next = bases[i+1]
		}
		s, err := h.load(ctx, base, m)
		if err != nil {
			return err
		}
		to := Target{Slot: next.Last.Slot}
		chain, _ := h.chainTo(base, to)
		if err := s.play(ctx, chain, to, m); err != nil {
			return err
		}
		if err := s.agrees(replica.Position{Slot: to.Slot, Digest: next.digest}, next); err != nil {
			return err
		}
	}
	return h.verifyMarks(ctx)
}

// Install turns a directory into that of a member of a new group, and returns its cluster id.
// Members with equal states and labels form one group.
func (s *State) Install(ctx context.Context, dir *datadir.Dir, index int, label string) (paxos.ClusterID, error) {
	const again = "to restore the same moment again, give every member a new --label"
	genesis := datadir.DeriveGenesis(s.Identity(s.Members), &replica.SnapshotTask{Header: s.Header, Image: s.Machine.Image()}, label)
	if s.successor != 0 {
		genesis.SetCluster(s.successor)
	}
	// A second group with this id would count the votes of the first one.
	successor, err := Open(ctx, s.history.store, ID{s.Service, s.Group, genesis.Cluster()})
	if err != nil {
		return 0, err
	}
	if successor.Bytes() > 0 {
		return 0, fmt.Errorf("the restored group has already run, see %s: to join it, start this member with an empty directory; %s", successor.Location(), again)
	}
	if err = dir.Install(genesis, index); errors.Is(err, datadir.ErrInstalled) {
		err = fmt.Errorf("%s is or was a member of the restored group: %s", dir.Path(), again)
	}
	return genesis.Cluster(), err
}

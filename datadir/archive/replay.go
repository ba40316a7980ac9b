package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"diskv/datadir"
	"diskv/internal/state/groupopt"
	"diskv/internal/sys/envelope"
	"diskv/internal/sys/memneed"
	"diskv/paxos"
	"diskv/replica"
)

// Target is a moment in a history. The zero Target is the newest one.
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

func (t Target) isNewest() bool { return t.Slot == 0 && t.Time.IsZero() }

// precedes reports whether the target needs nothing of a segment, whose first new slot is next. The date in a name is up to a millisecond late.
func (t Target) precedes(next paxos.Slot, s Object) bool {
	return t.excludes(next, s.First.Time.Add(1-time.Millisecond))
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
	// Addresses has those of the new members after Install, if the backup tells them.
	Addresses []string

	history      *History
	membership   *paxos.Membership // nil before the first change
	shardmasters []string          // of a restored group of a cluster
	player       *replica.Player
	successor    paxos.ClusterID // of the restored group; 0: a hash of the state
	edited       bool            // by Keep
	mismatch     error           // the first contradiction since the archive last confirmed the state
	confirmed    Point           // the last moment without a mismatch
	names        *names          // built at the first mismatch
}

// Location returns the place of the state's history.
func (s *State) Location() string { return s.history.Location() }

// Point returns the moment of the state.
func (s *State) Point() Point { return pointOf(s.Header.Position()) }

// Replay rebuilds the state at a moment. It checks each slot against the digest of
// the group's state. If a snapshot is damaged, it starts from an older one.
func (h *History) Replay(ctx context.Context, to Target, progress Progress) (*State, error) {
	return widely(ctx, h, to, func() (*State, error) { return h.replay(ctx, to, progress) })
}

func (h *History) replay(ctx context.Context, to Target, progress Progress) (*State, error) {
	span, err := h.resolve(&to)
	if err != nil {
		return nil, err
	}
	var notes []string
	if h.missing != "" {
		notes = append(notes, h.missing)
	}
	var damage error
	for base, chain := range h.ways(span, to) {
		m := &meter{total: base.Size + sizeOf(chain), progress: progress}
		s, err := h.load(ctx, base, m)
		if d, ok := errors.AsType[*Damage](err); ok {
			damage, notes = cmp.Or(damage, err), append(notes, d.File+" is damaged, and was not used")
			continue
		} else if err != nil {
			return nil, err
		}
		if err := s.playTo(ctx, chain, to, m); err != nil {
			return nil, withWayOut(err, s.confirmed)
		}
		if s.mismatch != nil {
			// Only later entries can confirm the state. It is then built once more.
			if err := s.settle(ctx); err != nil {
				return nil, withWayOut(err, s.confirmed)
			}
			notes = append(notes, "a member with a wrong state archived this moment: the restore has the right state, which later digests confirm")
			s, err = h.replayFrom(ctx, base, chain, to, &meter{})
			if err != nil {
				return nil, err
			}
		}
		s.Notes = notes
		return s, nil
	}
	return nil, cmp.Or(damage, h.datesWentBack())
}

// resolve gives the zero target the newest slot, and returns the span of a target.
func (h *History) resolve(to *Target) (Span, error) {
	newest := to.isNewest()
	if err := h.checkNewest(); err != nil && (newest || to.after(h.End())) {
		return Span{}, err
	}
	if newest {
		to.Slot = h.End().Slot
	}
	return h.spanOf(*to)
}

// ways yields the bases from which a target can be reached, the newest first, each with its chain.
func (h *History) ways(span Span, to Target) iter.Seq2[Object, []Object] {
	return func(yield func(Object, []Object) bool) {
		for _, base := range slices.Backward(h.bases()) {
			if base.Last.Slot > span.To.Slot || to.excludes(base.Last.Slot, base.Last.Time) {
				continue
			}
			chain, reached := h.chainTo(base, to)
			if !reached || !yield(base, chain) {
				return
			}
		}
	}
}

func (h *History) datesWentBack() error {
	return fmt.Errorf("%s: the dates of the group went back: give a slot", h.Location())
}

// brokenLog is a damage in the log, with the last moment before it.
type brokenLog struct {
	damage error
	sound  Point
}

func (b *brokenLog) Error() string { return b.damage.Error() + "; " + onPurpose(b.sound) }
func (b *brokenLog) Unwrap() error { return b.damage }

// withWayOut adds the last sound moment to the error of a damage.
func withWayOut(err error, sound Point) error {
	if errors.As(err, new(*Damage)) && sound.Slot != 0 {
		return &brokenLog{err, sound}
	}
	return err
}

// soundAfter returns the last slot before the damage that an error reports, if that lies after a moment.
func soundAfter(err error, moment Target) (_ paxos.Slot, ok bool) {
	b, ok := errors.AsType[*brokenLog](err)
	if !ok {
		return 0, false
	}
	return b.sound.Slot, moment.excludes(b.sound.Slot, b.sound.Time.Add(-time.Millisecond))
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
		if to.precedes(end.Slot+1, s) {
			return chain, true
		}
		chain, end = append(chain, s), s.Last
		if last := s.lastSegment(); to.precedes(last.First.Slot, last) { // it lies within a run
			return chain, true
		}
	}
	return chain, !to.after(end)
}

// load returns the state of a base.
func (h *History) load(ctx context.Context, base Object, m *meter) (s *State, err error) {
	s = &State{ID: h.ID, history: h}
	if base.Last.Slot == 0 {
		s.Machine = datadir.NewWorkspace(h.scratch).NewMachine(h.Service, uint64(h.Group))
	} else if err := s.loadSnapshot(ctx, base, m); errors.As(err, new(*envelope.KeyError)) {
		return nil, err
	} else if err != nil {
		return nil, asDamage(fmt.Errorf("load %s: %w", h.file(base), err))
	}
	s.player, err = replica.NewPlayer(s.Machine, s.Header)
	s.Header, s.confirmed = s.player.Header(), base.Last
	return s, err
}

func (s *State) loadSnapshot(ctx context.Context, o Object, m *meter) error {
	grow, read := memneed.Step(o.Size), int64(0)
	r, err := s.history.open(ctx, o, &meter{total: o.Size, progress: func(done, _ int64) {
		grow(done - read)
		m.add(int(done - read))
		read = done
	}})
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }()
	s.Header, s.Base, s.BaseSlot = datadir.ReplicaHeader(r.Header()), r.Info().Path, o.Last.Slot
	hard, err := paxos.DecodeHardState(s.Header.State)
	if err != nil {
		return err
	}
	s.Members, s.membership = datadir.Members(hard), hard.Members
	s.Machine, err = datadir.NewWorkspace(s.history.scratch).RestoreMachine(s.Service, uint64(s.Group), func() ([]byte, error) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		return r.Next()
	})
	return err
}

// replayFrom returns the state that a chain leads to from a base. It may have a mismatch.
func (h *History) replayFrom(ctx context.Context, base Object, chain []Object, to Target, m *meter) (*State, error) {
	s, err := h.load(ctx, base, m)
	if err != nil {
		return nil, err
	}
	return s, s.playTo(ctx, chain, to, m)
}

// playTo applies a chain up to a target.
func (s *State) playTo(ctx context.Context, chain []Object, to Target, m *meter) error {
	return s.play(ctx, chain, to, m, func(e Entry) bool { return to.excludes(e.Slot, time.Unix(0, e.After.Date)) })
}

// play applies the segments of a chain that a target needs, until stop reports true for the next entry.
func (s *State) play(ctx context.Context, chain []Object, to Target, m *meter, stop func(Entry) bool) error {
	grow := memneed.Step(sizeOf(chain))
	for d := range s.history.fetch(ctx, chain, toward(s.Header.Slot, to), m) {
		if d.err != nil {
			return d.err
		}
		grow(d.Size)
		if s.membership == nil {
			s.Members = d.members
		}
		for _, e := range d.entries {
			if e.Slot > s.Header.Slot {
				if stop(e) {
					return nil
				}
				if err := ctx.Err(); err != nil {
					return err
				}
				if s.mismatch != nil && e.Kind == paxos.KindLevel { // the digest starts again, so no later one can confirm the state
					return s.mismatch
				}
				if err := s.player.Apply(e.Entry); err != nil {
					return cmp.Or(s.mismatch, fmt.Errorf("%s, slot %d: %w", s.history.file(d.Object), e.Slot, err))
				}
				if err := datadir.Relieve(s.Machine); err != nil {
					return err
				}
				s.Header = s.player.Header()
				s.followMembers(&e.Entry)
			}
			if err := s.compare(ctx, e.After, d.Object); err != nil {
				return err
			}
		}
	}
	return nil
}

// followMembers counts the voters after an applied entry. A segment only names the founders.
func (s *State) followMembers(e *paxos.Entry) {
	if e.Kind != paxos.KindChange {
		return
	}
	if ch, err := paxos.DecodeChange(e.Value); err == nil { // the segment's decoder has checked it
		s.membership = datadir.AfterChange(s.membership, &ch)
	}
	if s.membership != nil {
		s.Members = s.membership.Voters.Size()
	}
}

// compare compares the state with a position from an object.
//
// A mismatch is no damage yet, because a member with a wrong state archives the right
// entries with wrong digests. A digest covers all earlier slots, so an equal one ends the mismatch.
func (s *State) compare(ctx context.Context, p replica.Position, from Object) error {
	own := s.Header.Position()
	switch {
	case p.Slot != own.Slot:
		return nil
	case p.Digest == own.Digest:
		s.mismatch = nil
	case s.mismatch == nil && p.Contradicts(own):
		s.mismatch = &Damage{File: s.history.file(from), Reason: fmt.Sprintf("its state at slot %d does not follow from the earlier objects", p.Slot)}
	}
	if s.mismatch != nil {
		if s.names == nil {
			s.names = newNames(s.history)
		}
		if named, err := s.names.has(ctx, own); !named {
			return err
		}
		s.mismatch = nil
	}
	s.confirmed = pointOf(own)
	return nil
}

// settle applies further entries until the archive confirms the state. It returns the mismatch that remains.
func (s *State) settle(ctx context.Context) error {
	if s.mismatch == nil {
		return nil
	}
	err := s.play(ctx, slices.Collect(s.history.chain(s.Header.Slot)), endless, &meter{}, func(Entry) bool { return s.mismatch == nil })
	if s.mismatch == nil {
		return nil
	}
	return cmp.Or(err, s.mismatch)
}

// Install turns a directory into that of a member of a new group, and returns its cluster id.
// Members with equal states and labels form one group.
func (s *State) Install(ctx context.Context, dir *datadir.Dir, index int, label string) (paxos.ClusterID, error) {
	const again = "to restore the same moment again, give every member a new --label"
	if keys, ok := s.Machine.(datadir.Store); ok {
		if keys.Converted() {
			return 0, fmt.Errorf("at %v the group belongs to a sharded cluster, whose groups cannot go back alone:"+
				" name the whole archive and give --group and --addresses, or give --at with a moment before diskvctl cluster create", s.Point())
		}
		if keys.Source().Copies.Awaited {
			return 0, fmt.Errorf("at %v the group had dropped its keys for a full copy of its source: give --at with a moment before that copy, or after it", s.Point())
		}
		keys.ForgetOrigins()
		keys.ForgetSource()
	}
	if location := s.options().ForgetArchive(); location != "" {
		s.Notes = append(s.Notes, "the restored group has no archive until you run diskvctl option set archive, or a member starts with --archive; the old group had "+groupopt.Show(location))
	}
	s.noteFormerKeys()
	genesis := datadir.DeriveGenesis(s.Identity(s.Members), &replica.SnapshotTask{Header: s.Header, Image: s.Machine.Image()}, label)
	if s.successor != 0 && s.edited {
		genesis.DigestState()
	}
	if s.successor != 0 {
		genesis.SetCluster(s.successor)
	}
	if m := s.membership; m != nil && s.Members > 1 && s.Members == m.Voters.Size() {
		s.Addresses = genesis.KeepAddresses(m, s.shardmasters)
		if index < 0 || index >= s.Members {
			return 0, fmt.Errorf("--index %d: the restored members have the ids from 0, in this order: %s", index, strings.Join(s.Addresses, ", "))
		}
	}
	// A second group with this id would write into the archive of the first one.
	successor, err := outlineFrom(ctx, s.history.store, ID{s.Service, s.Group, genesis.Cluster()}, Target{})
	if err != nil {
		return 0, err
	}
	if successor.Bytes() > 0 {
		return 0, fmt.Errorf("the restored group has already run, see %s: to join it, start this member with an empty directory; %s", successor.Location(), again)
	}
	if err := genesis.KeepValueFiles(s.Machine); err != nil {
		return 0, err
	}
	err = dir.Install(genesis, index)
	if errors.Is(err, datadir.ErrInstalled) {
		err = fmt.Errorf("%s is or was a member of the restored group: %s", dir.Path(), again)
	}
	return genesis.Cluster(), err
}

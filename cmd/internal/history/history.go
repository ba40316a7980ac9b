// Package history tells who has changed which key, and when. It serves diskvlog history and diskvctl undo.
//
// The arguments in the log cannot tell that: a flush names no key, a script may change any, and expiry has no command. So the
// package loads a snapshot, replays the log with the code of a member, and takes the effects from the journal of the store.
//
//	source, err := history.Open(ctx, location, access) // a directory, an archive, or diskv://HOST:PORT
//	for _, g := range source.Groups {
//		err = g.Replay(ctx, selection, func(w *history.Write) error {
//			for c := range w.Selected(selection) { ... }
//		})
//	}
//
// A replay needs memory for all keys of its group. It never changes the location.
//
// It finds the chosen entries in an archive or in a member's log. For a member on another machine, the same code reads the files
// through DISKV.BACKUP FILE. A flush is one record of the journal, which yields its keys on demand. The values are those of the
// trees, so keeping one copies nothing.
package history

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"diskv/client"
	"diskv/datadir/archive"
	"diskv/datadir/inspect"
	"diskv/internal/sys/envelope"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
)

// MemberScheme begins the location of a running member, whose address follows.
const MemberScheme = "diskv://"

// ErrGap reports that a location lacks the next slot, but has later ones.
var ErrGap = archive.ErrGap

// Access has the means to read a location.
type Access struct {
	KeyFiles []string // with the private keys of encrypted backups
	Scratch  string   // the directory for values that do not fit into memory; empty: that for temporary files
	// Ask sends a command to a running member. Only a location with [MemberScheme] needs it.
	Ask func(ctx context.Context, addr string, args ...string) (client.Value, error)
	// Applied returns the slot that the running member of a directory has applied, or 0 if that is unknown. It may be nil.
	Applied func(ctx context.Context, id replica.Identity) paxos.Slot
	// Progress receives the bytes that a step has read so far, and their total. It may be nil.
	Progress func(done, total int64)
	// Unconfirmed adds the last entries of a directory, which its member has accepted but not recorded as chosen. An
	// idle group has such entries. A [Reader] cannot continue after them.
	Unconfirmed bool
}

// AddFlags adds the flags for the access.
func (a *Access) AddFlags(f *pflag.FlagSet) {
	f.StringArrayVar(&a.KeyFiles, "private-key", nil, envelope.FlagUsage)
	f.StringVar(&a.Scratch, "scratch", "", "`directory` for values that do not fit into memory (default: TMPDIR)")
}

// Source is an open location.
type Source struct {
	Location string
	Archive  bool
	// Groups has each history with keys, by group and age. After a restore, an archive has several cluster ids.
	Groups []*Group
}

// Open lists a location.
func Open(ctx context.Context, location string, a Access) (*Source, error) {
	keys, err := envelope.ReadPrivateKeys(a.KeyFiles)
	if err != nil {
		return nil, err
	}
	s := &Source{Location: location}
	switch addr, remote := strings.CutPrefix(location, MemberScheme); {
	case remote:
		s.Groups, err = openRemote(ctx, addr, keys, a)
	case inspect.IsArchive(location):
		s.Archive = true
		s.Groups, err = openArchive(ctx, location, keys, a)
	default:
		s.Groups, err = openDirectory(ctx, location, a)
	}
	if err != nil {
		return nil, err
	}
	if len(s.Groups) == 0 {
		return nil, fmt.Errorf("%s belongs to the shardmasters, who hold no keys: name a member of a group, or the whole archive", location)
	}
	return s, nil
}

// Point is a slot with its date.
type Point struct {
	Slot uint64    `json:"slot"`
	Time time.Time `json:"time"`
}

// Span has the first and the last slot of a range whose writes a location has. From has the date of the state before
// it. A span without writes ends before its first slot.
type Span struct {
	From Point `json:"from"`
	To   Point `json:"to"`
}

// Group is the history of one group.
type Group struct {
	Cluster  paxos.ClusterID
	ID       uint64
	Sharded  bool // from its beginning
	Location string
	// Spans are those at the time of [Open], oldest first. Slots are missing between them.
	Spans []Span
	// Notes are remarks for the operator, such as damage that limits the spans.
	Notes []string
	// Replayed receives the slots that a replay has read, and the most that it will read. It may be nil.
	Replayed func(done, total int64)

	ofMember bool    // the location is no archive
	bases    []Point // of the snapshots, ascending; the zero Point is the empty state
	load     func(ctx context.Context, base Point) (replay, error)
}

// replay is a state that follows the log of a location.
type replay interface {
	store() *kv.Store
	last() Point
	// advance applies the further entries. It calls next before each one, and ends with its first error.
	advance(ctx context.Context, next func(entry) error) error
}

// entry describes the next slot of a replay.
type entry struct {
	date        time.Time
	unconfirmed bool
}

// Last returns the newest slot at the time of [Open], or zero.
func (g *Group) Last() Point {
	if len(g.Spans) == 0 {
		return Point{}
	}
	return g.Spans[len(g.Spans)-1].To
}

// Covers reports whether the start of a selection lies within a span, or after the last one.
func (g *Group) Covers(sel *Selection) bool {
	i := g.firstSpan(sel)
	return i >= 0 && (g.Spans[i].From.Slot == 1 || sel.startsAfter(g, Point{g.Spans[i].From.Slot - 1, g.Spans[i].From.Time}))
}

// firstSpan returns the first span that may have selected writes, or else the last one.
func (g *Group) firstSpan(sel *Selection) int {
	i := slices.IndexFunc(g.Spans, func(s Span) bool { return !sel.startsAfter(g, s.To) })
	if i < 0 {
		return len(g.Spans) - 1
	}
	return i
}

// Begin loads the newest snapshot before the start of a selection, or else the oldest one after it.
func (g *Group) Begin(ctx context.Context, sel *Selection) (*Reader, error) {
	if len(g.Spans) == 0 {
		return nil, fmt.Errorf("%s has no snapshot that its log continues: run diskvlog info on it", g.Location)
	}
	return g.begin(ctx, sel, g.Spans[g.firstSpan(sel)])
}

// begin passes over a snapshot that cannot be read if the span has an older one.
func (g *Group) begin(ctx context.Context, sel *Selection, span Span) (r *Reader, first error) {
	for _, base := range slices.Backward(g.bases) {
		within := base.Slot+1 > span.From.Slot && base.Slot <= span.To.Slot && sel.startsAfter(g, base)
		if !within && base.Slot+1 != span.From.Slot {
			continue
		}
		state, err := g.load(ctx, base)
		if err == nil {
			return newReader(g, state), nil
		}
		if first == nil {
			first = err
		}
	}
	return nil, first
}

// Replay visits all writes from the start of a selection to the end of the location, and some earlier ones. It passes over
// gaps. visit may return [Stop].
func (g *Group) Replay(ctx context.Context, sel *Selection, visit func(*Write) error) error {
	var first, read uint64
	for _, span := range g.Spans[max(g.firstSpan(sel), 0):] {
		if span.To.Slot <= read || span.To.Slot < span.From.Slot {
			continue
		}
		r, err := g.begin(ctx, sel, span)
		if err != nil {
			return err
		}
		if read == 0 {
			first = r.Last().Slot
		}
		r.Step = func() error {
			g.report(r.Last().Slot-first, max(g.endOf(sel), first)-first)
			return nil
		}
		err = r.Read(ctx, visit)
		read = r.Last().Slot
		expected := errors.Is(err, ErrGap) && read >= span.To.Slot
		if err != nil && !expected || r.stopped() {
			return g.explain(err, read)
		}
	}
	return nil
}

// explain returns the error of a replay that has ended early, after a slot. A member had the next slot at the time of
// [Open], so its log has no gap, but has been replaced since.
func (g *Group) explain(err error, last uint64) error {
	if !g.ofMember || !errors.Is(err, ErrGap) {
		return err
	}
	return fmt.Errorf("a snapshot has replaced the log of %s after slot %d while it was read: try again; if the selected writes are gone then, "+
		"try another member or the archive", g.Location, last)
}

func (g *Group) report(done, total uint64) {
	if g.Replayed != nil {
		g.Replayed(int64(done), int64(total))
	}
}

// endOf returns a slot by which a selection has ended.
func (g *Group) endOf(sel *Selection) uint64 {
	end := g.Last().Slot
	if last := sel.LastSlot(); last != 0 {
		end = min(end, last)
	}
	for _, base := range g.bases {
		if !sel.Until.IsZero() && base.Time.After(sel.Until) {
			return min(end, base.Slot)
		}
	}
	return end
}

// ReplayBackward visits the same writes as [Group.Replay], in parts that each begin at a snapshot, the newest part first.
// Within a part the writes have their order. It ends when enough, which follows each part, returns true.
func (g *Group) ReplayBackward(ctx context.Context, sel *Selection, visit func(*Write) error, enough func() bool) error {
	end, unread := g.endOf(sel), uint64(math.MaxUint64)
	for _, base := range slices.Backward(g.bases) {
		i := slices.IndexFunc(g.Spans, func(s Span) bool { return s.From.Slot <= base.Slot+1 && base.Slot < s.To.Slot })
		if i < 0 || base.Slot >= min(end, unread) {
			continue
		}
		r, err := g.begin(ctx, &Selection{First: Position{Slot: base.Slot + 1}}, g.Spans[i])
		if err != nil {
			return err
		}
		first := r.Last().Slot
		r.Step = func() error {
			if r.Last().Slot >= unread {
				return Stop
			}
			g.report(end-min(end, unread)+r.Last().Slot-first, end+1-min(end, max(g.Spans[0].From.Slot, sel.firstSlot())))
			return nil
		}
		err = r.Read(ctx, visit)
		if expected := errors.Is(err, ErrGap) && r.Last().Slot >= g.Spans[i].To.Slot; err != nil && !expected {
			return g.explain(err, r.Last().Slot)
		}
		unread = first
		if enough() || sel.startsAfter(g, base) {
			break
		}
	}
	return nil
}

package undo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/history"
	"diskv/kv"
	"diskv/shard"
)

// logs feeds a plan with the logs of the groups that have held its keys.
type logs struct {
	source  *history.Source
	target  *target
	plan    *plan
	options *Options
	readers map[shard.GroupID]*history.Reader
	// selectedFrom has the history of each group in which the selected writes were sought.
	selectedFrom map[shard.GroupID]*history.Group
	owners       owners
	archive      string // the advice to read the archive of the running groups; empty if they have none
	// copyReaders have looked for the copies of other runs, and lacksCopies means that they have missed a part of the log.
	copyReaders map[shard.GroupID]*history.Reader
	lacksCopies bool
	// away has the shards that a group has not served at some time since its first selected write.
	away map[shard.GroupID]*[shard.Count]bool
}

// view is the result of reading all logs up to the present.
type view struct {
	*survey
	// seen has, for each group, a slot up to which the plan knows all changes of the keys that the group serves.
	seen map[shard.GroupID]uint64
	// unsure has the shards whose changes may continue in a group that the survey lacks.
	unsure [shard.Count]bool
}

// selectWrites reads the logs for the first time, which fixes the selected writes.
func (l *logs) selectWrites(ctx context.Context) (*view, error) {
	live, err := l.target.survey(ctx)
	if err != nil {
		return nil, err
	}
	l.archive = live.archiveAdvice()
	groups, err := l.candidates(live)
	if err != nil {
		return nil, err
	}
	if len(groups) > 1 {
		live, err = l.endSelection(ctx, live)
	}
	if err != nil {
		return nil, err
	}
	l.readers = map[shard.GroupID]*history.Reader{}
	l.away = map[shard.GroupID]*[shard.Count]bool{}
	l.selectedFrom = map[shard.GroupID]*history.Group{}
	ends := map[shard.GroupID]uint64{}
	covered := slices.ContainsFunc(groups, func(g *history.Group) bool { return g.Covers(l.plan.selection) })
	for _, g := range groups {
		id := live.idOf(g)
		l.selectedFrom[id] = g
		l.readers[id], err = l.begin(ctx, g, covered)
		if err != nil {
			return nil, err
		}
		running := live.group(id)
		if running != nil && running.cluster != g.Cluster.String() {
			running = nil
		}
		if err := l.checkSlots(g, running); err != nil {
			return nil, err
		}
		if err := l.selectIn(ctx, id, running); err != nil {
			return nil, err
		}
		ends[id] = l.readers[id].Last().Slot
	}
	l.plan.ends = ends
	l.plan.settleMissed()
	if err := l.checkFormerGroups(live); err != nil {
		return nil, err
	}
	if l.plan.writes.count == 0 {
		return nil, l.nothingSelected(groups)
	}
	if hint := l.plan.selection.PatternHint(); hint != "" {
		l.plan.note(Note, "%s", hint)
	}
	if remark := l.plan.undos.remark(); remark != "" {
		l.plan.note(Note, "%s", remark)
	}
	if err := cmp.Or(l.plan.writes.checkBareSlot(), l.plan.writes.checkUndos()); err != nil {
		return nil, err
	}
	if !live.sharded() || l.options.Into != "" {
		return &view{survey: live, seen: ends}, nil
	}
	live, err = l.target.survey(ctx)
	if err != nil {
		return nil, err
	}
	// A group that was read first may have had a key later, and the plan has ignored those changes.
	if len(groups) > 1 && l.moved(live) {
		l.plan.forgetObservations()
		clear(l.readers)
		clear(l.away)
	}
	return l.catchUp(ctx)
}

// checkSlots refuses a number that is no slot of a group. running is nil if its history has ended.
func (l *logs) checkSlots(g *history.Group, running *liveGroup) error {
	last := g.Last().Slot
	if running != nil {
		last = max(last, running.chosen)
	}
	return l.plan.selection.CheckSlots(last, 0)
}

// endSelection ends the selection at the time of a survey, unless it ends earlier. The logs are read one after the other, so
// otherwise the time range of the exact command could include writes that the first log did not have yet. It returns a
// later survey, whose slots include the writes that were in flight.
func (l *logs) endSelection(ctx context.Context, live *survey) (*survey, error) {
	s, now := l.plan.selection, time.UnixMilli(live.now())
	if s.Until.IsZero() || s.Until.After(now) {
		s.Until = now
	}
	if err := pause(ctx); err != nil {
		return nil, err
	}
	return l.target.survey(ctx)
}

// idOf returns the id of a history's group, which is 0 unless the cluster is sharded.
func (s *survey) idOf(g *history.Group) shard.GroupID {
	if !s.sharded() {
		return 0
	}
	return shard.GroupID(g.ID)
}

// candidates returns the histories that can have selected writes.
func (l *logs) candidates(live *survey) (groups []*history.Group, _ error) {
	s := l.plan.selection
	var ids []shard.GroupID
	switch {
	case s.Group != 0 && !live.sharded():
		return nil, cli.Usage("--group %d: this is no sharded cluster", s.Group)
	case s.Group != 0:
		ids = append(ids, shard.GroupID(s.Group))
	case s.HasSlots() && len(live.groups) > 1:
		return nil, cli.Usage("each group of a sharded cluster has its own slots: add --group")
	case s.HasSlots():
		ids = append(ids, live.groups[0].id)
	default:
		ids = l.groupsSince(s.Since, live)
	}
	for _, id := range ids {
		g, err := l.selectedHistory(id, live)
		if err != nil {
			return nil, err
		}
		groups = append(groups, g)
	}
	return groups, nil
}

// selectedHistory returns the history of a group that has the selection. For Into, that may be one from before a restore.
func (l *logs) selectedHistory(id shard.GroupID, live *survey) (*history.Group, error) {
	present, err := l.historyOf(id, live)
	if l.options.Into == "" || err == nil && present.Covers(l.plan.selection) {
		return present, err
	}
	for _, g := range slices.Backward(l.source.Groups) {
		if live.idOf(g) == id && g.Covers(l.plan.selection) {
			return g, nil
		}
	}
	return present, err
}

// historyOf returns the newest history of a group. It refuses that of another cluster, or of the time before a restore.
func (l *logs) historyOf(id shard.GroupID, live *survey) (*history.Group, error) {
	running, other := live.group(id), ""
	for _, g := range slices.Backward(l.source.Groups) {
		switch {
		case live.idOf(g) != id:
		case running == nil || g.Cluster.String() == running.cluster:
			return g, nil
		default:
			other = g.Cluster.String()
		}
	}
	if other != "" {
		return nil, fmt.Errorf("%s has the cluster id %s, but the group at --addr has %s: the location belongs to another group, or to the time before a restore; "+
			"--into PREFIX restores its values under other names",
			l.source.Location, other, running.cluster)
	}
	if id == 0 {
		return nil, fmt.Errorf("%s has no history of the group at --addr, whose cluster id is %s", l.source.Location, live.groups[0].cluster)
	}
	return nil, fmt.Errorf("%s has no history of group %d, which may have changed the selected keys: use the archive of the cluster, or add --group if no shard has moved since",
		l.source.Location, id)
}

// begin loads the state before the selection, and refuses a history that begins too late. It excuses a group that has never
// had a key, and a new group of a cluster whose history covers the selection otherwise.
func (l *logs) begin(ctx context.Context, g *history.Group, covered bool) (*history.Reader, error) {
	r, err := g.Begin(ctx, l.plan.selection)
	if err != nil || g.Covers(l.plan.selection) {
		return r, err
	}
	unused := r.Store().Keys() == 0 && !r.Store().HasRemovals()
	if excused := len(g.Spans) == 1 && (covered || unused); !excused {
		return nil, fmt.Errorf("the selection begins before %s: %s", l.visible(g), l.earlier())
	}
	l.plan.note(Note, "the selection begins before %s; earlier writes there stay", l.visible(g))
	return r, nil
}

// selectIn reads the log of one group. running is nil if its history has ended.
func (l *logs) selectIn(ctx context.Context, id shard.GroupID, running *liveGroup) error {
	ds, s := &l.plan.definitions, l.plan.selection
	ds.sizes = l.readers[id].Store().Indexes()
	l.followShards(id)
	ended := false
	visit := func(w *history.Write) error {
		if l.options.Into != "" && s.EndsBefore(w) {
			ended = true
			return history.Stop
		}
		l.plan.visit(id, w)
		sizes := l.readers[id].Store().Indexes()
		l.plan.chargeIndexes(w, shrinkage(ds.sizes, sizes))
		ds.sizes = sizes
		return l.plan.err
	}
	return l.read(ctx, id, visit, func(r *history.Reader) string {
		switch {
		case ended:
			return ""
		case running != nil && ds.dropping(id, r.Store()):
			return "FT.DROPINDEX still deletes keys"
		case l.options.Into != "" && l.hasReadSelection(r):
			return ""
		}
		return lag(r, running)
	})
}

// hasReadSelection reports whether a reader has passed the end of the selection.
func (l *logs) hasReadSelection(r *history.Reader) bool {
	s := l.plan.selection
	return s.LastSlot() != 0 && r.Last().Slot >= s.LastSlot() || !s.Until.IsZero() && r.Last().Time.After(s.Until)
}

// followShards makes the reader of a sharded group record the shards that it lacks after its first selected write.
func (l *logs) followShards(id shard.GroupID) {
	if id == 0 {
		return
	}
	r, away := l.readers[id], new([shard.Count]bool)
	l.away[id] = away
	known, version := false, uint64(0)
	r.Step = func() error {
		if l.plan.writes.count == 0 || known && version == r.Store().Shards().Version() {
			return nil
		}
		known, version = true, r.Store().Shards().Version()
		for s := range shard.ID(shard.Count) {
			away[s] = away[s] || r.Store().Shards().ShardState(s) < kv.Held
		}
		return nil
	}
}

// visible names the beginning of the last part of a history that has no gap.
func (l *logs) visible(g *history.Group) string {
	if len(g.Spans) == 0 {
		return "the history in " + g.Location
	}
	from := g.Spans[len(g.Spans)-1].From
	return fmt.Sprintf("the history in %s, which reaches back to slot %d at %s", g.Location, from.Slot, Date(from.Time))
}

// earlier returns the advice for writes that the location no longer has.
func (l *logs) earlier() string {
	if l.source.Archive {
		return "select later writes, or see docs/backups.md#restore"
	}
	if l.archive != "" {
		return l.archive
	}
	return "select later writes, or try another member; diskvctl option set archive LOCATION keeps a week"
}

func (l *logs) nothingSelected(groups []*history.Group) error {
	for _, f := range l.plan.notes {
		if f.Kind == NeverUndone {
			return fmt.Errorf("the selection changed no key, and %s is never undone", f.Text)
		}
	}
	hint := "diskvlog history lists the writes"
	if len(l.plan.selection.Kinds) == 0 {
		hint += ", and only --kind selects an expiry or an eviction"
	} else if l.plan.selection.SeeksRemovals() {
		hint += ", and for removed elements, as by ZREM or LREM, leave out --kind"
	}
	parts := []string{cmp.Or(l.plan.undos.remark(), l.plan.selection.PatternHint(), hint)}
	for _, kind := range l.plan.inRange.list(kindsInError) {
		parts = append(parts, kind.String())
	}
	return fmt.Errorf("the selection matches no write that changed something in %s; %s", l.visible(groups[0]), strings.Join(parts, "; "))
}

// lag describes the slots of a running group that a reader lacks, or returns "".
func lag(r *history.Reader, running *liveGroup) string {
	if running == nil || r.Last().Slot >= running.chosen {
		return ""
	}
	return fmt.Sprintf("it ends at slot %d, and the group is at slot %d", r.Last().Slot, running.chosen)
}

// read reads the log of a group until it lacks nothing. An archive lags by seconds.
func (l *logs) read(ctx context.Context, id shard.GroupID, visit func(*history.Write) error, lacks func(*history.Reader) string) error {
	for advanced := time.Now(); ; {
		r := l.readers[id]
		before := r.Last().Slot
		r.FollowUnchanged(func(w *history.Write) { l.plan.observeUnchanged(id, w) })
		stop := l.owners.follow(r)
		err := r.Read(ctx, visit)
		stop()
		if errors.Is(err, history.ErrGap) {
			if l.options.Into != "" && l.hasReadSelection(r) {
				return nil
			}
			if err := l.passGap(ctx, id, err); err != nil {
				return err
			}
			continue
		}
		if err != nil || lacks(r) == "" {
			return err
		}
		if r.Last().Slot > before {
			advanced = time.Now()
		} else if time.Since(advanced) > l.target.timeout {
			return fmt.Errorf("%s has not reached the present within %v (--timeout): %s; "+
				"if nothing writes to it any more, name a running member with --from diskv://HOST:PORT, and otherwise see diskvctl status", l.source.Location, l.target.timeout, lacks(r))
		}
		if err := pause(ctx); err != nil {
			return err
		}
	}
}

// passGap continues after a gap in the log of a group, if the undo disregards later writes.
func (l *logs) passGap(ctx context.Context, id shard.GroupID, gap error) error {
	last := l.readers[id].Last().Slot
	r, err := l.readers[id].AfterGap(ctx)
	switch {
	case err == nil && r == nil && !l.source.Archive: // the gap is newer than the list of the files
		return fmt.Errorf("a snapshot has replaced the log of %s after slot %d while the undo read it: try again; if the selected writes are gone then, %s",
			l.source.Location, last, l.earlier())
	case !l.options.Overwrite && l.options.Into == "":
		return fmt.Errorf("%w, which may hide a later write of the selected keys: --into PREFIX restores their former values under other names, "+
			"and --overwrite in place", gap)
	case err != nil:
		return err
	case r == nil:
		return fmt.Errorf("%w: repeat the undo, or %s", gap, l.earlier())
	}
	l.readers[id] = r
	delete(l.away, id)
	l.plan.note(Note, "the log lacks the slots %d to %d, so the plan can neither undo nor count their writes", last+1, r.Last().Slot)
	late := l.plan.preview.missesSlot(id, r.Last().Slot)
	l.plan.definitions.unseen = true
	l.plan.definitions.lateGap = l.plan.definitions.lateGap || late
	unseen := &Write{Group: id, gap: true}
	for e := range l.plan.each {
		if id != 0 && r.Store().Shards().ShardState(e.shard) < kv.Held {
			continue
		}
		e.now = r.Store().Value(int(e.db), []byte(e.key))
		if e.now.Exists() {
			l.plan.noteUnseen(e, unseen, late)
		}
	}
	return nil
}

// catchUp reads on to the present, in every group that has held a key of the plan.
func (l *logs) catchUp(ctx context.Context) (*view, error) {
	stayed := l.stayed()
	v, err := l.readHolders(ctx)
	if err == nil && stayed && !l.stayed() { // a shard has left meanwhile, so more groups matter
		return l.readHolders(ctx)
	}
	return v, err
}

// stayed reports whether one group has the selected writes, and has kept the shards of their keys as far as its log is read.
func (l *logs) stayed() bool {
	away := l.away[l.plan.writes.last.Group]
	if l.plan.writes.severalGroups || away == nil {
		return false
	}
	for id, selected := range &l.plan.shards {
		if selected && away[id] {
			return false
		}
	}
	return true
}

func (l *logs) readHolders(ctx context.Context) (*view, error) {
	// A shard that has reached its group before the first survey has left its former group before the second one.
	earlier, err := l.target.survey(ctx)
	if err != nil {
		return nil, err
	}
	live := earlier
	if live.sharded() {
		live, err = l.target.survey(ctx)
	}
	if err != nil {
		return nil, err
	}
	holders := l.holders(live)
	maps.DeleteFunc(l.readers, func(id shard.GroupID, _ *history.Reader) bool { return !slices.Contains(holders, id) })
	v := &view{survey: live, seen: map[shard.GroupID]uint64{}}
	for _, id := range holders {
		if err := l.beginReader(ctx, id, live); err != nil {
			return nil, err
		}
		visit := func(w *history.Write) error {
			l.plan.visit(id, w)
			return l.plan.err
		}
		if err := l.read(ctx, id, visit, func(r *history.Reader) string { return lag(r, live.group(id)) }); err != nil {
			return nil, err
		}
		r := l.readers[id]
		switch g := earlier.group(id); {
		case live.group(id) == nil: // it joins or leaves, so nobody has told its present slot
			for s := range shard.ID(shard.Count) {
				v.unsure[s] = v.unsure[s] || r.Store().Shards().ShardState(s) != kv.Elsewhere
			}
		case g == nil:
		case configOf(r.Store()) == g.settled: // no shard has arrived since
			v.seen[id] = r.Last().Slot
		default:
			v.seen[id] = g.applied
		}
	}
	l.distrustUnread(holders)
	return v, nil
}

// configOf returns the number of the config of a state, or 0.
func configOf(s *kv.Store) uint64 {
	if c := s.Migration().Config; c != nil {
		return c.Num
	}
	return 0
}

// moved reports whether any shard may have moved since the first selected write.
func (l *logs) moved(live *survey) bool {
	return live.sharded() && slices.ContainsFunc(live.groups, func(g *liveGroup) bool { return g.config > l.plan.writes.tenure })
}

// holders returns the groups that may have held a key of the plan since the first selected write. The shardmasters forget
// old configs, so after a move of one of their shards that is every group.
func (l *logs) holders(live *survey) []shard.GroupID {
	owners := map[shard.GroupID]bool{}
	for id, selected := range &l.plan.shards {
		if owner := live.owners[id]; selected && owner != nil {
			owners[owner.id] = true
		}
	}
	if unmoved := l.stayed() && len(owners) == 1 && owners[l.plan.writes.last.Group]; !unmoved && l.moved(live) {
		return l.groupsSince(l.plan.writes.earliest.Add(-clockSkew), live)
	}
	return slices.Sorted(maps.Keys(owners))
}

// groupsSince returns the running groups, and those that have left the cluster after a time.
func (l *logs) groupsSince(since time.Time, live *survey) (ids []shard.GroupID) {
	for _, g := range live.groups {
		ids = append(ids, g.id)
	}
	for _, g := range l.source.Groups {
		if g.Sharded && !g.Last().Time.Before(since) {
			ids = append(ids, live.idOf(g))
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(ids)))
}

// clockSkew is the time before the first selected write from which the log of another group is read.
const clockSkew = time.Minute

// beginReader begins the reader of a group, unless it has one.
func (l *logs) beginReader(ctx context.Context, id shard.GroupID, live *survey) error {
	if l.readers[id] != nil {
		return nil
	}
	g, err := l.presentHistory(ctx, id, live)
	if err != nil {
		return err
	}
	r, err := g.Begin(ctx, &history.Selection{Since: l.plan.writes.earliest.Add(-clockSkew)})
	if err != nil {
		return err
	}
	l.readers[id] = r
	if id != 0 {
		l.distrustUnseen(id, r.Store())
	}
	return nil
}

// presentHistory returns the newest history of a group, and opens that of a member if the location has none.
func (l *logs) presentHistory(ctx context.Context, id shard.GroupID, live *survey) (*history.Group, error) {
	g, err := l.historyOf(id, live)
	if running := live.group(id); err != nil && running != nil && l.options.OpenMember != nil {
		return l.addMember(ctx, running, live)
	}
	return g, err
}

// addMember adds the log of a running group to the location, and returns it.
func (l *logs) addMember(ctx context.Context, running *liveGroup, live *survey) (*history.Group, error) {
	source, err := l.options.OpenMember(ctx, running.member)
	if err != nil {
		return nil, fmt.Errorf("read the log of group %d, which may have changed the selected keys: %w", running.id, err)
	}
	l.source.Groups = append(l.source.Groups, source.Groups...)
	return l.historyOf(running.id, live)
}

// distrustUnseen makes a conflict of each key that may have changed in a group before the first state of its history. A new
// group takes the archive of its cluster only seconds after its first shards.
func (l *logs) distrustUnseen(id shard.GroupID, first *kv.Store) {
	unseen, untouched, begun := &Write{Group: id}, first.Untouched(), configOf(first)
	for e := range l.plan.each {
		if begun > e.first.tenure && !untouched([]byte(e.key)) {
			l.plan.noteUnseen(e, unseen, l.plan.preview.missesConfig(begun))
		}
	}
}

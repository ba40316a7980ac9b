package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"diskv/internal/redis/backlog"
	"diskv/internal/state/switchover"
)

// Redis must be a primary before the group can follow it, and must take no write before the group does. So it is promoted
// behind a gate: it demands more replicas than anybody has. The gate outlasts a restart. A server that has it
// has taken no write, and may become a replica of the group again.
var gate = map[string]string{"min-replicas-to-write": "1000000", "min-replicas-max-lag": "10"}

func isGated(s *server) (bool, error) {
	const name = "min-replicas-to-write"
	values, err := s.settings(name)
	return values[name] == gate[name], err
}

// Back makes the old primary the primary again, with its own settings and Sentinels. The group then follows it.
func (m *Move) Back(ctx context.Context) (err error) {
	g := m.group
	if g.hasLeftLocks() {
		return m.unlockRest(ctx)
	}
	switch g.Phase {
	case switchover.None:
		return errNoMove
	case switchover.Switching, switchover.Undoing:
		err = m.settle(ctx)
	case switchover.Restoring:
		err = m.resumeBack(ctx)
	case switchover.Following:
		return fmt.Errorf("%s is the primary, and the group follows it: there is no switch to reverse", g.Source)
	case switchover.Switched, switchover.Returning, switchover.Returned:
	}
	for attempt := 1; err == nil && !g.Phase.Follows(); attempt++ {
		err = m.tryBack(ctx)
		if g.Phase == switchover.Returning && !errors.Is(err, errOvertaken) {
			if frozen := g.enter(context.WithoutCancel(ctx), switchover.Switched); frozen != nil {
				return fmt.Errorf("%w; the group may still refuse writes: %w", err, frozen)
			}
			m.Say("the group takes writes again")
		}
		if errors.Is(err, errMismatch) && attempt < attempts {
			m.Warn("the way back has failed: %v", err)
			err = nil
		}
	}
	if err != nil && g.Phase == switchover.Switched {
		return fmt.Errorf("the group is still the primary: %w", err)
	}
	return err
}

// tryBack makes one attempt. After an error the group may be frozen.
func (m *Move) tryBack(ctx context.Context) error {
	g := m.group
	old, i, err := m.visit(ctx, g.Source)
	if err != nil {
		return err
	}
	defer old.close()
	all := g.sentinels().survey(ctx, m.out)
	defer all.close()
	own, err := g.info(ctx)
	if err != nil {
		return err
	}
	gated, err := isGated(old)
	if err != nil {
		return err
	}
	last := i.fork()
	promoted := g.Phase == switchover.Returning && gated && i.isPrimary() && last == own.end()
	if !promoted {
		last, err = m.promote(ctx, old, all)
		if err != nil {
			return err
		}
	}
	g.notes.Run = i["run_id"]
	if err := g.record(context.WithoutCancel(ctx), switchover.Edit{Phase: switchover.Restoring, At: last}); err != nil {
		return err
	}
	m.Say("the group follows %s from %v on", old.address, last)
	if err := m.release(ctx, old, all); errors.Is(err, errSilent) {
		return m.resumeBack(ctx) // its Sentinels must be free to replace it
	} else if err != nil {
		return fmt.Errorf("%w; repeat diskvctl migrate back", err)
	}
	return nil
}

// promote freezes the group, and makes Redis a primary behind the gate when it has the last write.
func (m *Move) promote(ctx context.Context, old *server, all survey) (last backlog.Position, err error) {
	g := m.group
	if g.Phase == switchover.Returning { // the wait for Redis may be long
		if err := g.enter(ctx, switchover.Switched); err != nil {
			return last, err
		}
	}
	if err := m.requireDatabases(ctx, old); err != nil {
		return last, err
	}
	if err := m.attach(ctx, old); err != nil {
		return last, err
	}
	if err := m.awaitFile(ctx, old); err != nil {
		return last, err
	}
	if err := m.awaitNear(ctx, old); err != nil {
		return last, err
	}
	primary, err := old.info()
	if err != nil {
		return last, err
	}
	// The Sentinels may soon promote one of these, so they need the last write too. One that they still show as down may be back.
	var heirs []*server
	for _, address := range slices.Sorted(maps.Keys(candidates(all, primary))) {
		s, i, err := m.visit(ctx, address)
		if err == nil {
			defer s.close()
			if cmp.Or(g.notes.Priorities[address], i["slave_priority"]) == neverPromoted {
				continue
			}
			err = m.awaitNear(ctx, s)
		}
		if err == nil {
			heirs = append(heirs, s)
		} else {
			m.Warn("a failover to %s could lose writes: %v", address, err)
		}
	}
	if err := g.enter(ctx, switchover.Returning); err != nil {
		return last, err
	}
	m.Say("the group refuses writes")
	ctx = context.WithoutCancel(ctx) // the rest is short, and must not leave both sides closed
	own, err := g.info(ctx)
	if err != nil {
		return last, err
	}
	for _, s := range append(heirs, old) {
		if reached, err := m.feed(ctx, s, own.end(), lastWrites); !reached {
			return last, cmp.Or(err, fmt.Errorf("%w: %s has not reached %v within %v", errMismatch, s.address, own.end(), lastWrites))
		}
	}
	if err := m.change(old, append(configure(gate), promote)...); err != nil {
		return last, err
	}
	m.Say("%s has the last write, and is a primary", old.address)
	i, err := old.info()
	return i.fork(), err
}

// awaitNear waits until a replica is so close to the group that the freeze will be short.
func (m *Move) awaitNear(ctx context.Context, replica *server) error {
	near, err := m.out.poll(ctx, m.Timeout, func() (bool, error) {
		own, err := m.group.info(ctx)
		if err != nil {
			return false, err
		}
		return m.feed(ctx, replica, own.end(), nearly)
	})
	if !near && err == nil {
		return m.explain(ctx, fmt.Errorf("%s stays more than %v behind the group: see its log, and try again", replica.address, nearly))
	}
	return err
}

// feed waits until a replica has passed a position of the feed.
func (m *Move) feed(ctx context.Context, replica *server, p backlog.Position, limit time.Duration) (bool, error) {
	return m.out.poll(ctx, limit, func() (bool, error) {
		i, err := replica.info()
		return i.end().ID == p.ID && i.end().Offset >= p.Offset, err
	})
}

// awaitFile waits while a server rewrites its append-only file. After a full copy that file has the old data until then.
func (m *Move) awaitFile(ctx context.Context, s *server) error {
	reached := peaks{}
	written, err := m.out.pollWhileProgress(ctx, m.Timeout+retryTime, func(progressed func()) (bool, error) {
		i, err := s.info()
		reached.raise(i, progressed, "current_save_keys_processed")
		return i["aof_rewrite_in_progress"] != "1" && i["aof_rewrite_scheduled"] != "1" || i["aof_last_bgrewrite_status"] == "err", err
	})
	if !written && err == nil {
		return fmt.Errorf("the rewrite of the append-only file at %s has not advanced within --timeout: see its log, and repeat the command", s.address)
	}
	return err
}

// resumeBack goes on in the phase Restoring. If Redis has restarted before it took a write, it may have lost
// writes of the group. Then the group is frozen again, and the way back begins anew.
func (m *Move) resumeBack(ctx context.Context) error {
	g := m.group
	old, i, err := m.visit(ctx, g.notes.Server)
	if errors.Is(err, errSilent) {
		return m.abandon(ctx, err, false)
	}
	if err != nil {
		return err
	}
	defer old.close()
	all := g.sentinels().survey(ctx, m.out)
	defer all.close()
	gated, err := isGated(old)
	if err != nil {
		return err
	}
	again := i["run_id"] != g.notes.Run && g.Source == old.address && (gated || g.leads(i))
	var replicas []string
	if again {
		if err := cmp.Or(all.agree(g.Source), all.complete()); err != nil {
			return err
		}
		replicas, err = m.noteFailovers(ctx, all, i)
		if err != nil {
			return err
		}
	}
	if err := g.enter(ctx, switchover.Restoring); err != nil {
		return err
	}
	if !again {
		return m.release(ctx, old, all)
	}
	if err := m.suspend(ctx, all, replicas); err != nil {
		return err
	}
	return g.enter(ctx, switchover.Returning)
}

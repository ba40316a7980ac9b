package migrate

import (
	"context"
	"fmt"

	"diskv/internal/state/switchover"
)

// Finish ends a move for good: the group stays the primary, gets its own settings again, and forgets the source and its
// passwords. The old servers stay as they are, because as replicas with locked Sentinels they take no writes.
func (m *Move) Finish(ctx context.Context) error {
	g := m.group
	if g.Phase == switchover.None {
		m.Say("no move is under way")
		return nil
	}
	if g.Phase != switchover.Switched && !m.Force {
		return fmt.Errorf("the move is in the phase %v, so both sides could take writes: %s; if Redis is lost for good, add --force", g.Phase, nextSteps[g.Phase])
	}
	g.Guarded = false // it would refuse more under the group's own settings
	if err := g.enter(ctx, g.Phase); err != nil {
		return err
	}
	if g.notes.Dialect != "" {
		if _, err := g.ask(ctx, "CONFIG", "SET", dialectSetting, g.notes.Dialect, modulesSetting, g.notes.Modules); err != nil {
			return err
		}
	}
	if err := m.revokeLogin(ctx); err != nil {
		return err
	}
	if _, err := g.ask(ctx, promote...); err != nil {
		return err
	}
	m.Say("the move has ended, and the group has forgotten %s and its passwords", g.Source)
	switch i, err := m.inspect(ctx, g.Source); {
	case err != nil: // stopped, as it should be
	case i.isPrimary():
		m.Warn("%s is a second primary beside diskv: stop it now", g.Source)
	default:
		m.Warn("%s still runs, and gets no more writes from the group: stop it, its replicas and its Sentinels", g.Source)
	}
	return nil
}

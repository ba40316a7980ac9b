package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"diskv/cmd/diskvctl/internal/remote"
	"diskv/internal/redis/backlog"
	"diskv/internal/redis/resp"
	"diskv/internal/state/switchover"
)

const (
	// attempts bounds the swaps of one run. A swap fails if a PING is on its way, because no pause stops that.
	attempts = 5
	// lastWrites bounds the wait for the other side while no side takes writes.
	lastWrites = time.Second
	// pauseTime is the time after which Redis ends the pause of a tool that has died.
	pauseTime = 3 * lastWrites
	// nearly is the lag below which a side counts as current, so that the stop of writes is short.
	nearly = 200 * time.Millisecond
)

// Switch makes the group the primary, and the old one its replica.
func (m *Move) Switch(ctx context.Context) error {
	g := m.group
	switch g.Phase {
	case switchover.None:
		return errNoMove
	case switchover.Returning, switchover.Restoring:
		return fmt.Errorf("the move is in the phase %v: %s", g.Phase, nextSteps[g.Phase])
	case switchover.Switching, switchover.Undoing:
		if err := m.settle(ctx); err != nil {
			return err
		}
	case switchover.Switched:
		if err := g.enter(ctx, switchover.Switched); err != nil { // stores the options
			return err
		}
		unlocked := m.relock(ctx)
		if errors.Is(unlocked, errOvertaken) {
			return unlocked
		}
		return errors.Join(unlocked, m.afterSwitch(ctx)) // the old primary needs its link in any case
	case switchover.Following, switchover.Returned:
	}
	for attempt := 1; g.Phase != switchover.Switched; attempt++ {
		err := m.trySwitch(ctx)
		if err != nil && g.Phase == switchover.Switching && !errors.Is(err, errOvertaken) {
			m.Warn("the switch has failed: %v", err)
			if unsettled := m.settle(context.WithoutCancel(ctx)); unsettled != nil {
				return unsettled
			}
		}
		if err != nil && g.Phase != switchover.Switched && (attempt == attempts || !errors.Is(err, errMismatch)) {
			return fmt.Errorf("no switch: %w", err)
		}
	}
	return m.afterSwitch(ctx)
}

// trySwitch makes one attempt. An error in the phase Switching needs [Move.settle].
func (m *Move) trySwitch(ctx context.Context) error {
	g := m.group
	if err := m.load(ctx); err != nil {
		return err
	}
	if g.Phase != switchover.Following && g.Phase != switchover.Returned {
		return fmt.Errorf("%w: see diskvctl migrate status", errOvertaken)
	}
	old, i, err := m.visit(ctx, g.Source)
	if errors.Is(err, errSilent) {
		return fmt.Errorf("%w, so the group may lack writes: wait for it, or name its successor with diskvctl migrate start", err)
	}
	if err != nil {
		return err
	}
	defer old.close()
	all := g.sentinels().survey(ctx, m.out)
	defer all.close()
	if err := m.prepareSwitch(ctx, old, i, all); err != nil {
		return err
	}
	replicas, err := m.noteFailovers(ctx, all, i)
	if err != nil {
		return err
	}
	if err := g.enter(ctx, switchover.Switching); err != nil {
		return err
	}
	m.Say("the group has stored the settings of %s", old.address)
	if err := m.setDialect(ctx, old, i); err != nil {
		return err
	}
	if err := m.suspend(ctx, all, replicas); err != nil {
		return err
	}
	ctx = context.WithoutCancel(ctx) // the rest is short, and must not leave both sides closed
	last, err := m.demote(ctx, old)
	if err != nil {
		return err
	}
	return m.takeOver(ctx, last)
}

// prepareSwitch checks the conditions, and makes the notes. It changes nothing at the source.
func (m *Move) prepareSwitch(ctx context.Context, old *server, i info, all survey) (err error) {
	n := &m.group.notes
	if err := cmp.Or(requirePrimary(old, i, len(all) > 0), all.agree(old.address), all.complete()); err != nil {
		return err
	}
	if watching, err := old.sentinels(); err != nil || watching > len(all) {
		return cmp.Or(err, fmt.Errorf("%d Sentinels watch %s, and the move knows %d: name all with diskvctl migrate start", watching, old.address, len(all)))
	}
	n.Settings, err = old.settings(changedSettings...)
	if err != nil {
		return err
	}
	if err := m.requireDatabases(ctx, old); err != nil {
		return err
	}
	if err := m.requireLogins(ctx, old); err != nil {
		return err
	}
	if m.Login.TLS {
		if obstacle, remedy := remote.ReplicaTLSObstacle(old.ask); obstacle != "" {
			return fmt.Errorf("%s %s, and cannot follow the group: %s", old.address, obstacle, remedy)
		}
	}
	n.Server, n.Run = old.address, i["run_id"]
	dialect, err := m.group.ask(ctx, "CONFIG", "GET", dialectSetting, modulesSetting)
	if err != nil {
		return err
	}
	n.Dialect, n.Modules = fieldsOf(dialect)[dialectSetting], fieldsOf(dialect)[modulesSetting]
	if err := m.awaitCurrent(ctx); err != nil {
		return err
	}
	near, err := m.out.poll(ctx, m.Timeout, func() (bool, error) {
		_, reached, err := m.catchUp(ctx, old, nearly)
		return reached, err
	})
	if !near {
		return cmp.Or(err, fmt.Errorf("the group stays more than %v behind %s: try again under less load, and see diskvctl migrate status", nearly, old.address))
	}
	if err := m.chooseMember(ctx); err != nil {
		return err
	}
	return m.grantLogin(ctx)
}

// catchUp waits until the group has reached the present end of the primary.
func (m *Move) catchUp(ctx context.Context, primary *server, limit time.Duration) (end backlog.Position, reached bool, err error) {
	i, err := primary.info()
	if err == nil {
		err = requirePrimary(primary, i, true)
	}
	if err == nil {
		reached, err = m.reach(ctx, i.end(), limit)
	}
	return i.end(), reached, err
}

// reach waits until the group has passed a position of its source.
func (m *Move) reach(ctx context.Context, p backlog.Position, limit time.Duration) (bool, error) {
	return m.out.poll(ctx, limit, func() (bool, error) {
		i, err := m.group.info(ctx)
		return i.followed().ID == p.ID && i.followed().Offset >= p.Offset, err
	})
}

// demote stops the writes of the primary, makes it a replica of the group, and returns its last position.
func (m *Move) demote(ctx context.Context, old *server) (last backlog.Position, err error) {
	if _, err := old.ask("CLIENT", "PAUSE", strconv.FormatInt(pauseTime.Milliseconds(), 10), "WRITE"); err != nil {
		return last, err
	}
	m.Say("%s has paused its writes", old.address)
	if end, reached, err := m.catchUp(ctx, old, lastWrites); !reached {
		return last, cmp.Or(err, fmt.Errorf("%w: the group has not reached %v within %v", errMismatch, end, lastWrites))
	}
	if err := m.awaitReplies(ctx, old); err != nil {
		return last, err
	}
	// A pause ends by itself, and with the process. Only the offset of a replica stands still.
	ask := []string{"INFO", "replication"}
	commands := append(configure(m.asReplica()), ask, replicaOf(m.group.notes.Member), ask, killClients, unpause)
	replies, err := old.atomically(commands...)
	if err != nil {
		return last, err
	}
	at := len(commands) - 5
	before, after := info(resp.InfoFields(replies[at].Str)), info(resp.InfoFields(replies[at+2].Str))
	if !before.isPrimary() {
		_, err := old.ask(replicaOf(before.primary())...)
		return last, cmp.Or(err, requirePrimary(old, before, true))
	}
	if err := firstError(old, commands, replies); err != nil {
		return last, err
	}
	m.Say("%s is a replica of %s, and refuses writes", old.address, m.group.notes.Member)
	last = after.end()
	if reached, err := m.reach(ctx, last, nearly); !reached {
		return last, cmp.Or(err, fmt.Errorf("%w: the group has not reached %v", errMismatch, last))
	}
	// The file changes only now. So a server that restarts as a replica proves that the group has all its writes.
	if _, err := old.ask(rewrite...); errors.Is(err, errSilent) {
		return last, err
	} else if err != nil {
		m.warnOfFile(old, errors.Unwrap(err))
	}
	m.Say("the group has the last write, at %v", last)
	return last, nil
}

func (m *Move) takeOver(ctx context.Context, last backlog.Position) error {
	if err := m.group.record(ctx, switchover.Edit{Phase: switchover.Switched, At: last}); err != nil {
		return err
	}
	m.Say("the group takes writes")
	return nil
}

// settle ends a switch that was interrupted. It completes it if the old primary is a replica, and the group has its last
// write. Otherwise it undoes it.
func (m *Move) settle(ctx context.Context) error {
	g := m.group
	if err := m.load(ctx); err != nil || g.Phase != switchover.Switching && g.Phase != switchover.Undoing {
		return err
	}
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
	restarted := i["run_id"] != g.notes.Run
	if g.leads(i) && g.Source == old.address && (restarted || g.Phase == switchover.Switching) {
		// After a restart it may have lost its data. It must not become the primary then.
		if err := m.resumeSwitch(ctx, i, all, restarted); !errors.Is(err, errMismatch) || restarted {
			return err
		}
	}
	if err := g.enter(ctx, switchover.Undoing); err != nil {
		return err
	}
	return m.release(ctx, old, all)
}

// resumeSwitch takes over from an old primary that is a replica of the group already.
func (m *Move) resumeSwitch(ctx context.Context, old info, all survey, restarted bool) error {
	g := m.group
	if err := cmp.Or(all.agree(g.Source), all.complete()); err != nil {
		return err
	}
	replicas, err := m.noteFailovers(ctx, all, old)
	if err != nil {
		return err
	}
	if err := g.enter(ctx, switchover.Switching); err != nil {
		return err
	}
	if err := m.suspend(ctx, all, replicas); err != nil {
		return err
	}
	s, i, err := m.visit(ctx, g.Source) // another run may have promoted it before that edit
	if err != nil {
		return err
	}
	defer s.close()
	if !g.leads(i) || i["run_id"] != old["run_id"] {
		return fmt.Errorf("%w: repeat the command", errOvertaken)
	}
	if restarted {
		own, err := g.info(ctx)
		if err != nil {
			return err
		}
		return m.takeOver(ctx, own.followed())
	}
	if reached, err := m.reach(ctx, i.end(), nearly); !reached {
		return cmp.Or(err, errMismatch)
	}
	if err := m.change(s); err != nil {
		return err
	}
	return m.takeOver(ctx, i.end())
}

// afterSwitch sends the last applications away from the old primary, and waits until that follows the group.
func (m *Move) afterSwitch(ctx context.Context) error {
	old, i, err := m.visit(ctx, m.group.Source)
	if err == nil {
		defer old.close()
		if m.group.leads(i) { // as Sentinel does, for applications that hear no +switch-master
			_, _ = old.pipe(killClients, []string{"CLIENT", "KILL", "TYPE", "pubsub"})
		}
		err = m.attach(ctx, old)
	}
	if err != nil && !errors.Is(err, errDiverged) {
		m.Warn("the group is the primary, but the way back is not open: %v; repeat diskvctl migrate switch after fixing that", err)
		return nil
	}
	return err
}

var errDiverged = errors.New("does not follow the group, and may have writes of its own")

// attach returns when the old primary follows the group. It names another member if that is needed.
func (m *Move) attach(ctx context.Context, old *server) error {
	g := m.group
	i, err := old.info()
	if err != nil {
		return err
	}
	gated, err := isGated(old)
	switch {
	case err != nil:
		return err
	case !g.leads(i) && !gated && !m.Overwrite:
		return fmt.Errorf("%s %w: save what you need of them, and repeat the command with --overwrite", old.address, errDiverged)
	}
	if err := m.setDialect(ctx, old, i); err != nil { // either side may have been upgraded since the switch
		return err
	}
	otherLogin, err := hasOtherLogin(old)
	if err != nil {
		return err
	}
	if otherLogin || !g.leads(i) || i["master_link_status"] != "up" && i["master_sync_in_progress"] != "1" {
		if err := m.point(ctx, old, i); err != nil {
			return err
		}
	}
	if err := m.awaitLink(ctx, old); err != nil {
		return err
	}
	m.Say("%s follows the group", old.address)
	return nil
}

// retryTime covers a new attempt of a replica, which connects once a second.
const retryTime = 2 * time.Second

// awaitLink waits for the link of the old primary, as long as its full copy advances.
func (m *Move) awaitLink(ctx context.Context, old *server) error {
	draw, remove := m.Progress()
	defer remove()
	var i info
	reached, pointed := peaks{}, m.out.now()
	linked, err := m.out.pollWhileProgress(ctx, m.Timeout+retryTime, func(progressed func()) (_ bool, err error) {
		i, err = old.info()
		switch {
		case err != nil || i["master_link_status"] == "up":
			return true, err
		case i["master_sync_in_progress"] == "1":
			reached.raise(i, progressed, "master_sync_read_bytes", "loading_loaded_bytes")
			draw(i.number("master_sync_read_bytes"), i.number("master_sync_total_bytes"))
		case m.out.now()-pointed > retryTime: // the member may have died meanwhile
			pointed = m.out.now()
			return false, m.point(ctx, old, i)
		}
		return false, nil
	})
	switch {
	case linked || err != nil:
		return err
	case i["master_sync_in_progress"] == "1":
		return m.explain(ctx, fmt.Errorf("the full copy for %s has not advanced within --timeout: see its log, and repeat the command", old.address))
	}
	return m.explain(ctx, fmt.Errorf("%s gets no link to %s: its log has the cause, such as a tls-ca-cert-file without the CA of the members; --via names another address of the group", old.address, i.primary()))
}

// explain replaces the symptom of a link by its cause, if the group knows that.
func (m *Move) explain(ctx context.Context, symptom error) error {
	if reason := m.group.refusal(ctx); reason != "" {
		return fmt.Errorf("%s cannot follow: %s; after that, or once that data is deleted, repeat the command", m.group.Source, reason)
	}
	return symptom
}

// point makes the old primary a replica of a living member, unless it is one.
func (m *Move) point(ctx context.Context, old *server, i info) error {
	g := m.group
	settings, err := old.settings("masteruser", "masterauth", "tls-replication")
	if err == nil {
		err = m.chooseMember(ctx)
	}
	if err == nil {
		err = m.grantLogin(ctx)
	}
	user, password := g.notes.replicaLogin()
	sameLogin := settings["masteruser"] == user && settings["masterauth"] == password && (settings["tls-replication"] == "yes") == m.Login.TLS
	if err != nil || !i.isPrimary() && i.primary() == g.notes.Member && sameLogin {
		return err
	}
	if err := g.enter(ctx, switchover.Switched); err != nil {
		return err
	}
	return m.change(old, append(configure(m.asReplica()), replicaOf(g.notes.Member), killClients)...)
}

package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"diskv/cmd/diskvctl/internal/remote"
	"diskv/internal/redis/backlog"
	"diskv/internal/state/switchover"
)

// Start makes the group follow the source of the options, and returns when it is current. check refuses a source
// with obstacles, before any change; copied tells it that the group has the data already.
func (m *Move) Start(ctx context.Context, check func(ctx context.Context, site Site, copied bool) error) error {
	g := m.group
	if strings.HasPrefix(m.Source.Hosts[0], "unix:") {
		return errors.New("the group cannot follow a Unix socket: write redis://HOST:PORT")
	}
	if err := m.leaveUnfinished(ctx); err != nil {
		return err
	}
	site, err := m.Source.locate(ctx, m.out)
	if err != nil {
		return err
	}
	s, i, err := m.visit(ctx, site.Primary)
	if err != nil {
		return err
	}
	defer s.close()
	if err := requirePrimary(s, i, len(site.Sentinels.Addresses) > 0); err != nil {
		return err
	}
	if err := m.requireEmpty(ctx); err != nil {
		return err
	}
	own, err := g.info(ctx)
	if err != nil {
		return err
	}
	id := own.followed().ID
	if err := check(ctx, site, own["source_state"] != "stopped" && own["source_replid"] != "" && (id == i.end().ID || id == i.fork().ID)); err != nil {
		return err
	}
	if err := m.imitate(ctx, site.Sentinels); err != nil {
		return err
	}
	g.notes.SentinelLogin = site.Sentinels.Login
	if err := g.record(ctx, site.Start()); err != nil {
		return err
	}
	m.Say("the group follows %s", site.Primary)
	return m.awaitCurrent(ctx)
}

// Start returns the edit that makes a group follow the site.
func (s Site) Start() switchover.Edit {
	watch := switchover.Sentinels{Master: s.Sentinels.Master, Addresses: strings.Join(s.Sentinels.Addresses, " "), Login: s.Sentinels.Login.Login}
	return switchover.Edit{Phase: switchover.Following, Source: s.Primary, Login: s.Login.Login, Sentinels: watch}
}

// leaveUnfinished refuses a start in the middle of a move, unless the old primary is gone.
func (m *Move) leaveUnfinished(ctx context.Context) error {
	g := m.group
	switch {
	case g.Phase != switchover.None && !g.Phase.Follows():
		return errors.New("the group is the primary, and a start would replace its data: see diskvctl migrate status")
	case !g.Phase.Unfinished():
		return nil
	}
	s, _, err := m.visit(ctx, g.notes.Server)
	if errors.Is(err, errSilent) {
		return m.abandon(ctx, err, true)
	}
	if err == nil {
		s.close()
	}
	return fmt.Errorf("the move is in the phase %v: %s", g.Phase, nextSteps[g.Phase])
}

// requirePrimary refuses a server whose end is not that of all writes, or whose Sentinels the move does not know.
func requirePrimary(s *server, i info, watched bool) error {
	switch state := i["master_failover_state"]; {
	case cmp.Or(i["redis_mode"], i["server_mode"]) == "sentinel":
		return fmt.Errorf("%s is a Sentinel: write redis+sentinel://%[1]s/NAME with the name of its master", s.address)
	case cmp.Or(i["redis_mode"], i["server_mode"]) == "cluster":
		return fmt.Errorf("%s is a node of a Redis Cluster, which cannot follow diskv: stop the writes, and use diskvctl import", s.address)
	case i["diskv_version"] != "":
		return fmt.Errorf("%s is a member of a diskv group: use REPLICAOF, or move the members with diskvctl member", s.address)
	case !i.isPrimary() && watched:
		return fmt.Errorf("%s is a replica of %s: try again after the failover", s.address, i.primary())
	case !i.isPrimary():
		return fmt.Errorf("%s is a replica of %s: name the primary with diskvctl migrate start", s.address, i.primary())
	case state != "" && state != "no-failover":
		return fmt.Errorf("%s is in a FAILOVER: try again after it", s.address)
	case watched:
		return nil
	}
	n, err := s.sentinels()
	if n > 0 {
		return fmt.Errorf("%s has Sentinels, which would promote a replica beside diskv: name them with diskvctl migrate start %s", s.address, remote.SentinelForm)
	}
	return err
}

// requireEmpty protects the keys of a group that has followed nobody.
func (m *Move) requireEmpty(ctx context.Context) error {
	if m.group.Phase != switchover.None || m.Overwrite {
		return nil
	}
	v, err := m.group.ask(ctx, "INFO", "keyspace", "replication")
	if text := string(v.Str); strings.Contains(text, ":keys=") && !strings.Contains(text, "source_state:") {
		return errors.New("the group has keys, which the copy of the source would replace: use an empty group, or add --overwrite")
	}
	return err
}

// imitate lets the group answer the applications as their Sentinels do.
func (m *Move) imitate(ctx context.Context, s Sentinels) error {
	if s.Master == "" {
		return nil
	}
	i, err := m.group.info(ctx)
	if err == nil && i["option_sentinel_name"] != s.Master {
		_, err = m.group.ask(ctx, "DISKV.OPTION", "sentinel-name", s.Master)
		if err == nil {
			m.Say("the group has sentinel-name %s now", s.Master)
		}
	}
	if err == nil && s.Login.Password == "" && i["option_sentinel_open"] != "yes" {
		_, err = m.group.ask(ctx, "DISKV.OPTION", "sentinel-open", "yes")
		if err == nil {
			m.Say("the group has sentinel-open yes now: like the source's Sentinels, its Sentinel port names the primary without a login")
		}
	}
	return err
}

const (
	// syncDelay is the time for which Redis waits for further replicas before a full copy, by default.
	syncDelay = 5 * time.Second
	// maxCopies is the number of full copies that may begin during one wait.
	maxCopies = 3
)

// awaitCurrent returns when the group has all that its source had a moment ago. It goes on through failovers.
func (m *Move) awaitCurrent(ctx context.Context) error {
	first, err := m.group.info(ctx)
	if err != nil {
		return err
	}
	draw, remove := m.Progress()
	defer remove()
	w := catchingUp{move: m, draw: draw, copiesBefore: first.number(copiesBegun), reached: peaks{}}
	current, err := m.out.pollWhileProgress(ctx, m.Timeout+syncDelay, func(progressed func()) (bool, error) { return w.look(ctx, progressed) })
	switch {
	case current || err != nil:
		return err
	case w.problem != "":
		return fmt.Errorf("the group has no link to its source, and keeps trying: %s", w.problem)
	}
	return fmt.Errorf("the group is still %s, without progress within --timeout: it keeps trying; see the log of its source, and repeat the command", w.state)
}

const copiesBegun = "source_full_copies_begun"

// catchingUp is the state of [Move.awaitCurrent].
type catchingUp struct {
	move           *Move
	draw           func(done, total int64)
	goal           backlog.Position
	copiesBefore   int64
	reached        peaks
	state, problem string // at the last look
}

// look asks the group once, and returns whether it is current.
func (w *catchingUp) look(ctx context.Context, progressed func()) (bool, error) {
	i, err := w.move.group.info(ctx)
	if err != nil {
		return false, err
	}
	if i.number(copiesBegun) > w.copiesBefore+maxCopies {
		return false, fmt.Errorf("the full copy begins again and again, because %s; after fixing that, repeat the command", i["source_copy_cause"])
	}
	if i.number(copiesBegun) > w.reached[copiesBegun] {
		clear(w.reached)
	}
	w.reached.raise(i, progressed, copiesBegun, "master_sync_read_bytes")
	w.state, w.problem = i["source_state"], i["source_problem"]
	switch w.state {
	case "":
		w.problem = "it follows nobody"
	case "stopped":
		return false, fmt.Errorf("the group has stopped following: %s; after that, repeat diskvctl migrate start", w.problem)
	case "streaming":
		if w.goal.ID != i.followed().ID {
			w.goal, w.problem = w.move.endOf(ctx, i.primary(), i.followed())
		}
		if w.goal.ID == i.followed().ID {
			w.reached.raise(i, progressed, "slave_repl_offset")
			return w.goal.Offset <= i.followed().Offset, nil
		}
	case "copying":
		w.draw(i.number("master_sync_read_bytes"), cmp.Or(i.number("master_sync_total_bytes"), -1))
	}
	if w.problem == "" && i.number("master_sync_read_bytes") == 0 { // the source may still write its file
		source, _ := w.move.inspect(ctx, i.primary())
		w.reached.raise(source, progressed, "current_save_keys_processed")
	}
	return false, nil
}

// endOf returns the end of a server's stream, unless that is another one than the group's.
func (m *Move) endOf(ctx context.Context, address string, followed backlog.Position) (end backlog.Position, problem string) {
	s, i, err := m.visit(ctx, address)
	if err != nil {
		return end, err.Error()
	}
	defer s.close()
	if i.end().ID != followed.ID {
		return end, address + " has another history than the group"
	}
	return i.end(), ""
}

package admin

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"diskv/internal/state/settingdef"
	"diskv/replica"
	"diskv/server/route"
)

// A follower may acknowledge a write before another member has applied it, even the leader.
// So a command that reads the state of its own member first catches up with the group.

const (
	// briefly is the wait of a command that reports numbers. Monitors need it most when the
	// group is in trouble.
	briefly = 100 * time.Millisecond
	// patiently is the wait of a command that reads or saves the data.
	patiently = time.Second
)

// caughtUp returns a handler that sees all acknowledged writes, unless they take longer than
// limit to arrive.
func caughtUp(limit time.Duration, run Handler) Handler {
	return func(s *Service, c Conn, args [][]byte) {
		s.catchUp(limit)
		run(s, c, args)
	}
}

func (s *Service) catchUp(limit time.Duration) {
	if v := s.Router.View(); v.Known && (v.Leading || v.Serving) && !v.Alone() && !s.opts.Shardmaster() {
		s.Host.CatchUp(limit)
	}
}

// catchUpFully waits up to a request timeout, and reports whether this member is a follower that is still behind its leader.
func (s *Service) catchUpFully() (behind bool) {
	timeout := s.opts.Replica.RequestTimeout
	for end := s.Node.Uptime() + timeout; ; time.Sleep(briefly) {
		done := s.Host.CatchUp(timeout)
		v := s.Router.View()
		behind = !done && v.Known && !v.Leading
		if !behind || s.Node.Uptime() >= end {
			return behind
		}
	}
}

// withCurrentData makes INFO catch up before the sections about data.
func withCurrentData(info Command) []Command {
	run := info.Run
	info.Run = func(s *Service, c Conn, args [][]byte) {
		var sections []string
		for _, arg := range args[1:] {
			sections = append(sections, string(arg))
		}
		if selects(sections, "keyspace") || selects(sections, "memory") {
			s.catchUp(briefly)
		}
		run(s, c, args)
	}
	return []Command{info}
}

// leaderlessPause is the time for which CONFIG GET does not wait again, after a wait for a leader has failed.
const leaderlessPause = 5 * time.Second

// vainWait is such a wait.
type vainWait struct {
	endedAt time.Duration // uptime
	view    *route.View
}

// spares reports whether a further wait would be in vain too, because the same outage lasts. w may be nil.
func (w *vainWait) spares(now time.Duration, v *route.View) bool {
	return w != nil && now < w.endedAt+leaderlessPause && v.SameLeadership(w.view)
}

var errNoLeader = errors.New("no leader has answered")

// catchUpOnSettings prepares CONFIG GET to show each CONFIG SET that has returned at any member. A follower that lags
// cannot catch up, so it returns the leader's values by their names. It waits for an election, but without a leader
// the member has only its own values. The error is the reply for a follower whose leader refuses to tell.
func (s *Service) catchUpOnSettings(wanted map[string]*setting) (ofLeader map[string]string, _ error) {
	var shared []*setting
	for _, p := range wanted {
		if p.name == "read" { // its value follows from that setting
			p = findSetting("local-reads")
		}
		if p.def != nil && (p.def.Scope.Replicated() || p.def.Scope == settingdef.Option) {
			shared = append(shared, p)
		}
	}
	if len(shared) == 0 || s.opts.Shardmaster() {
		return nil, nil
	}
	ofLeader, err := s.awaitSettings(shared)
	if err == nil && s.mayLackSettingsOfCluster(shared) {
		s.Router.AwaitPrograms() // also copies the settings of the other groups
		ofLeader, err = s.awaitSettings(shared)
	}
	if errors.Is(err, errNoLeader) {
		return nil, nil
	}
	return ofLeader, err
}

// mayLackSettingsOfCluster reports whether the group may have missed a CONFIG SET at another group, which waits only
// briefly for a silent one.
func (s *Service) mayLackSettingsOfCluster(shared []*setting) bool {
	ofCluster := slices.ContainsFunc(shared, func(p *setting) bool { return p.def.Scope == settingdef.Cluster || p.name == "forward" })
	return ofCluster && s.Router.View().SharesPrograms() && !s.Router.HasPrograms()
}

// awaitSettings repeats askForSettings for the time of an election.
func (s *Service) awaitSettings(shared []*setting) (ofLeader map[string]string, err error) {
	if s.Router.View().Alone() {
		return nil, nil
	}
	for end := s.Node.Uptime() + patiently; ; time.Sleep(briefly / 5) {
		ofLeader, err = s.askForSettings(shared)
		now, v := s.Node.Uptime(), s.Router.View()
		switch {
		case err == nil:
			s.vainWait.Store(nil)
			return ofLeader, nil
		case s.vainWait.Load().spares(now, v):
			return nil, err
		case now >= end:
			s.vainWait.Store(&vainWait{endedAt: now, view: v})
			return nil, err
		}
	}
}

// askForSettings asks the own group once. It returns no values if the member's own are current.
func (s *Service) askForSettings(shared []*setting) (ofLeader map[string]string, _ error) {
	v := s.Router.View()
	if !v.Known {
		return nil, errNoLeader
	}
	var names []string
	for _, p := range shared {
		names = append(names, p.name)
	}
	limit := briefly
	if v.Leading {
		limit = patiently
	}
	if s.Host.CatchUp(limit) {
		_ = s.Node.Do(func(*replica.Replica) {}) // the users are published at the end of a round
		return nil, nil
	}
	// A leader within a long command answers only when its own wait has ended.
	reply := s.Router.QueryLeader(3*patiently, append(arguments("CONFIG", "GET"), arguments(names...)...))
	switch {
	case reply.Kind == 0:
		return nil, errNoLeader
	case reply.Err() != nil:
		return nil, fmt.Errorf("ERR this member lags, and its leader refuses to tell the settings of the group (%w): try again, or ask another member", reply.Err())
	}
	ofLeader = make(map[string]string)
	for pair := range slices.Chunk(reply.Elems, 2) {
		if len(pair) == 2 {
			ofLeader[string(pair[0].Str)] = string(pair[1].Str)
		}
	}
	return ofLeader, nil
}

package migrate

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"diskv/internal/state/switchover"
)

// Two locks keep the old Sentinels from promoting a replica beside diskv. The first is [unreachableQuorum]. But a Sentinel that
// restarts with a new config file has its quorum again, and the others still vote for it. So each replica also gets the
// priority that rules it out. The old primary needs none: to its Sentinels it is the failed master, and no candidate.
const prioritySetting, neverPromoted = "replica-priority", "0"

// candidates returns the replicas of the old primary as [survey.replicas] does, with those that the Sentinels have yet to find.
func candidates(all survey, primary info) map[string]bool {
	found := all.replicas()
	for n := 0; len(all) > 0 && primary[fmt.Sprint("slave", n)] != ""; n++ {
		fields := info{}
		for pair := range strings.SplitSeq(primary[fmt.Sprint("slave", n)], ",") {
			name, value, _ := strings.Cut(pair, "=")
			fields[name] = value
		}
		if address := net.JoinHostPort(fields["ip"], fields["port"]); fields["port"] != "0" && !found[address] {
			found[address] = false
		}
	}
	return found
}

// inspect returns the INFO of a replica, which may be loading.
func (m *Move) inspect(ctx context.Context, address string) (info, error) {
	s, err := m.out.dial(ctx, address, m.group.notes.Login)
	if err != nil {
		return nil, err
	}
	defer s.close()
	return s.info()
}

// noteFailovers notes the own quorums and priorities, and returns the replicas that need the second lock.
// It goes on after the first error.
func (m *Move) noteFailovers(ctx context.Context, all survey, primary info) (replicas []string, failed error) {
	m.noteQuorums(all)
	n := &m.group.notes
	if n.Priorities == nil {
		n.Priorities = map[string]string{}
	}
	alive := candidates(all, primary)
	for _, address := range slices.Sorted(maps.Keys(alive)) {
		switch i, err := m.inspect(ctx, address); {
		case err != nil && alive[address]:
			failed = cmp.Or(failed, fmt.Errorf("a Sentinel could promote a replica beside diskv: %w; make it reachable from here, or stop it", err))
		case err != nil:
			m.Warn("the replica %v: if it returns, repeat diskvctl migrate switch, so that no Sentinel promotes it", err)
		case i.isPrimary():
			failed = cmp.Or(failed, fmt.Errorf("%s is a second primary: stop it, or wait until its Sentinels have made it a replica", address))
		case i["slave_priority"] != neverPromoted:
			n.Priorities[address] = i["slave_priority"]
			replicas = append(replicas, address)
		}
	}
	return replicas, failed
}

// setPriority changes a replica and its config file.
func (m *Move) setPriority(ctx context.Context, address, priority string) error {
	s, err := m.out.dial(ctx, address, m.group.notes.Login)
	if err != nil {
		return err
	}
	defer s.close()
	replies, err := s.pipe([]string{"CONFIG", "SET", prioritySetting, priority}, rewrite)
	if err != nil && len(replies) == 1 {
		m.Warn("%v, so a restart undoes its %s %s", err, prioritySetting, priority)
		return nil
	}
	return err
}

// lock sets both locks wherever it can. The group must have the notes.
func (m *Move) lock(ctx context.Context, all survey, replicas []string) (failed error) {
	for _, s := range all {
		_ = s.setQuorum(unreachableQuorum) // the survey keeps the error
	}
	for _, address := range replicas {
		if err := m.setPriority(ctx, address, neverPromoted); err != nil {
			failed = cmp.Or(failed, fmt.Errorf("a Sentinel could promote a replica beside diskv: %w", err))
		}
	}
	return failed
}

// relock sets the locks again after a switch, for servers that have restarted or joined since.
func (m *Move) relock(ctx context.Context) error {
	g := m.group
	all := g.sentinels().survey(ctx, m.out)
	defer all.close()
	if len(all) == 0 {
		return nil
	}
	primary, _ := m.inspect(ctx, g.Source) // the Sentinels know the replicas too
	replicas, missed := m.noteFailovers(ctx, all, primary)
	if err := g.enter(ctx, switchover.Switched); err != nil {
		return err
	}
	err := m.lock(ctx, all, replicas)
	return cmp.Or(missed, err)
}

// rival describes a server that is or could become a primary beside the group, with the next step. Both are empty without one.
func (m *Move) rival(ctx context.Context, primary info) (problem, next string) {
	all := m.group.sentinels().survey(ctx, m.out)
	defer all.close()
	known := candidates(all, primary)
	for _, s := range all {
		if s.err == nil {
			known[s.primary()] = true
		}
	}
	delete(known, m.group.Source)
	for _, address := range slices.Sorted(maps.Keys(known)) {
		switch i, err := m.inspect(ctx, address); {
		case err != nil && known[address]:
			problem, next = "it is unknown whether a Sentinel could promote a replica: "+err.Error(), "make it reachable from here, or stop it"
		case err != nil:
		case i.isPrimary():
			return address + " is a second primary beside diskv", "save what you need of its writes, and stop it"
		case i["slave_priority"] != neverPromoted:
			problem, next = "a restarted Sentinel could promote "+address+" beside diskv", "repeat diskvctl migrate switch"
		}
	}
	return problem, next
}

// noteQuorums notes the own quorum of each Sentinel.
func (m *Move) noteQuorums(all survey) {
	n := &m.group.notes
	if n.Quorums == nil {
		n.Quorums = map[string]string{}
	}
	for _, s := range all {
		if s.err != nil {
			continue
		}
		if quorum := s.master["quorum"]; quorum != unreachableQuorum {
			n.Quorums[s.address] = quorum
		} else if n.Quorums[s.address] == "" { // an earlier move has ended without its way back
			n.Quorums[s.address] = strconv.Itoa(len(all)/2 + 1)
		}
	}
}

// suspend ends the failovers of all Sentinels. The group must have the notes.
func (m *Move) suspend(ctx context.Context, all survey, replicas []string) error {
	if err := m.lock(ctx, all, replicas); err != nil {
		return err
	}
	if err := cmp.Or(all.agree(m.group.Source), all.complete()); err != nil || len(all) == 0 {
		return err
	}
	m.Say("the Sentinels start no failover any more")
	return nil
}

// infoPeriod is the time in which a Sentinel notices a change of role.
const infoPeriod = 10 * time.Second

// resume opens both locks. If the primary is alive, it first waits until the Sentinels see that.
// The notes keep the value of a server that does not answer.
func (m *Move) resume(ctx context.Context, all survey, alive bool) error {
	quorums, priorities := m.group.notes.Quorums, m.group.notes.Priorities
	if len(quorums)+len(priorities) == 0 {
		return nil
	}
	if alive {
		if _, err := m.out.poll(ctx, infoPeriod+m.Timeout, func() (bool, error) { return all.calm(), nil }); err != nil {
			return err
		}
	}
	for _, address := range slices.Sorted(maps.Keys(priorities)) {
		if err := m.setPriority(ctx, address, priorities[address]); err != nil {
			m.Warn("%v: when it is back, repeat diskvctl migrate back, or send it CONFIG SET %s %s", err, prioritySetting, priorities[address])
			continue
		}
		delete(priorities, address)
	}
	for _, s := range all {
		quorum, noted := quorums[s.address]
		if !noted {
			continue
		}
		if err := s.setQuorum(quorum); err != nil {
			m.Warn("%v: when it is back, repeat diskvctl migrate back, or send it SENTINEL SET %s quorum %s", s.err, m.group.Sentinels.Master, quorum)
			continue
		}
		delete(quorums, s.address)
	}
	m.Say("the Sentinels have their quorum again")
	return nil
}

// hasLeftLocks reports whether Redis is the primary again, and [Move.resume] has missed a server.
func (g *group) hasLeftLocks() bool {
	return g.Phase.Follows() && !g.Phase.Unfinished() && len(g.notes.Quorums)+len(g.notes.Priorities) > 0
}

// unlockRest opens the locks of these servers.
func (m *Move) unlockRest(ctx context.Context) error {
	g := m.group
	all := g.sentinels().survey(ctx, m.out)
	defer all.close()
	if err := g.enter(ctx, g.Phase); err != nil { // proves that no switch has begun
		return err
	}
	if err := m.resume(ctx, all, false); err != nil {
		return err
	}
	return g.enter(ctx, g.Phase)
}

// stillLocked returns those among them that are not known to be unlocked.
func (m *Move) stillLocked(ctx context.Context) (addresses []string) {
	g := m.group
	if !g.hasLeftLocks() {
		return nil
	}
	for _, address := range slices.Sorted(maps.Keys(g.notes.Priorities)) {
		if i, err := m.inspect(ctx, address); err != nil || i["slave_priority"] == neverPromoted {
			addresses = append(addresses, address)
		}
	}
	all := g.sentinels().survey(ctx, m.out)
	defer all.close()
	for _, s := range all {
		if g.notes.Quorums[s.address] != "" && (s.err != nil || s.master["quorum"] == unreachableQuorum) {
			addresses = append(addresses, s.address)
		}
	}
	return addresses
}

package replay

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"diskv/paxos"
	"diskv/tests/support/process"
)

// Each of these faults ends with as many members as before. A new machine takes the position of the
// old one in the budget and the schedule, although its id may differ.

// order repeats a subcommand of DISKV.MEMBERS for a member until it succeeds. Other faults may make the
// group refuse it for a while.
func (in *injection) order(format string, m *process.Member) {
	words := strings.Fields(fmt.Sprintf(format, m.Index))
	in.must(process.Await(in.ctx, "the group's consent", func() error { return in.group.Order(in.ctx, words...) }))
}

// addThenRemove lets the group grow by a member, and then removes an old one.
func addThenRemove(in *injection) {
	if in.o.Members+minority(in.o.Members) > paxos.MaxReplicas { // overlapping faults could find no place
		removeThenAdd(in)
		return
	}
	in.describe("a member joins; this one is removed %v later", in.Lasts)
	m := in.join(nil)
	in.sleep(in.Lasts)
	in.remove()
	in.succeed(m)
}

func removeThenAdd(in *injection) {
	in.describe("removed; a member joins %v later", in.Lasts)
	in.remove()
	in.sleep(in.Lasts)
	in.succeed(in.join(nil))
}

// remove removes the member, which sometimes learns of that only at its next start.
func (in *injection) remove() {
	old := in.members[0]
	if in.random.IntN(3) == 0 {
		in.describe("killed before its removal")
		old.Kill()
	}
	ran := old.Running()
	in.order("REMOVE %d "+old.Public, old)
	if !ran {
		in.must(old.Start())
	}
	in.must(old.Retired(in.ctx))
}

// replaceMachine gives the place of a dead or paused member to a new machine. The old one returns.
func replaceMachine(in *injection) {
	old := in.members[0]
	comeBack := old.Resume
	if in.random.IntN(3) == 0 {
		in.describe("paused, and replaced after %v", in.Lasts)
		in.must(old.Pause())
	} else {
		in.describe("killed, and replaced after %v", in.Lasts)
		old.Kill()
		comeBack = func() error { return old.Start() }
	}
	in.sleep(in.Lasts)
	m := in.join(old)
	in.must(comeBack())
	in.must(old.Retired(in.ctx))
	in.succeed(m)
}

// passingRefusals end a start with --join because of other faults. An operator would repeat it.
var passingRefusals = []string{"fix that first", "still runs"}

// join starts a new machine, sometimes interrupts it, and waits until it counts.
func (in *injection) join(dead *process.Member) *process.Member {
	m, err := in.group.NewJoiner(dead)
	in.must(err)
	in.must(m.Start())
	switch after := in.millis(0, 1500); in.random.IntN(4) {
	case 0:
		in.describe("%s is killed %v after its start", m.Name, after)
		in.sleep(after)
		m.Kill()
		in.must(m.Start())
	case 1:
		in.describe("%s loses its disk %v after its start", m.Name, after)
		in.sleep(after)
		in.must(m.LoseDisk())
		in.must(in.sync(m))
		in.damaged.Store(m, true)
		in.must(m.Start())
	}
	in.must(process.Await(in.ctx, "a place for "+m.Name, func() error {
		err := m.Counted(in.ctx)
		for _, refusal := range passingRefusals {
			if errors.Is(err, process.ErrEnded) && strings.Contains(lastLine(m), refusal) {
				return errors.Join(errors.New(lastLine(m)), m.Start())
			}
		}
		return err
	}))
	in.describe("%s counts as member %d", m.Name, m.Index)
	return m
}

func lastLine(m *process.Member) string {
	out := strings.TrimSpace(m.Tail())
	return out[strings.LastIndexByte(out, '\n')+1:]
}

// succeed puts a new member into the position of the retired one, and deletes the disk of that.
func (in *injection) succeed(m *process.Member) {
	old := in.members[0]
	in.must(old.Alarm())
	in.group.Succeed(old, m)
	in.members[0] = m
	in.must(os.RemoveAll(old.Dir))
	// An unmount lasts as long as any container of this machine has a copy of the mount.
	in.discarding.Go(func() { in.violate("process", in.discardDisk(old)) })
}

func moveLeader(in *injection) {
	m := in.members[0]
	switch in.random.IntN(3) {
	case 0:
		in.describe("the leadership moves to it")
		in.order("LEADER TO %d", m)
	case 1:
		in.describe("gets FAILOVER")
		_, _ = m.Do("FAILOVER") // it is refused without a leader
	case 2:
		priority := 1 + in.random.IntN(3)
		in.describe("has priority %d for %v", priority, in.Lasts)
		in.order("PRIORITY %d "+strconv.Itoa(priority), m)
		in.sleep(in.Lasts)
		in.order("PRIORITY %d 0", m)
	}
}

// maintain drains and restarts a member, as an operator does.
func maintain(in *injection) {
	m := in.members[0]
	in.describe("drained and stopped; restart after %v", in.Lasts)
	in.order("DRAIN %d YES", m)
	if status, err := m.Stop(in.ctx); err != nil || status != 0 {
		in.must(errors.Join(err, m.Err()))
	}
	in.startAfter(in.Lasts)
	in.order("DRAIN %d NO", m)
}

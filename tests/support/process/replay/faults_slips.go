package replay

import (
	"fmt"
	"os"
	"strconv"

	"diskv/paxos"
	"diskv/tests/support/process"
)

// These faults are slips of an operator.

// rollBack returns a machine to a snapshot of its disk. The others must find that out.
func rollBack(in *injection) {
	m := in.members[0]
	in.describe("rolled back by %v", in.Lasts)
	in.must(m.CopyDisk(m.Dir + "-old"))
	in.must(m.Start())
	in.must(m.Ready(in.ctx))
	epoch, err := m.Number("epoch")
	in.must(err)
	in.sleep(in.Lasts)
	in.restore(m, epoch)
}

// misaddress moves a running member to an address at which nobody answers, and then back.
func misaddress(in *injection) {
	m := in.members[0]
	nowhere, err := process.FreePorts(1)
	in.must(err)
	in.describe("has the wrong address %s for %v", nowhere[0], in.Lasts)
	in.order("MOVE %d "+nowhere[0], m)
	in.sleep(in.Lasts)
	in.order("MOVE %d "+m.Public, m)
}

// repeatRemoval interrupts a removal, completes it, and repeats it after a new member has joined.
func repeatRemoval(in *injection) {
	old := in.members[0]
	in.describe("its removal is interrupted, and repeated after a member has joined")
	if c, err := old.Dial(); err == nil {
		_ = c.Send("DISKV.MEMBERS", "REMOVE", strconv.Itoa(old.Index), old.Public) // another fault may break the connection
		in.sleep(in.millis(0, 30))
		c.Close()
	}
	in.order("REMOVE %d "+old.Public, old)
	in.must(old.Retired(in.ctx))
	m := in.join(nil)
	if m.Index == old.Index && in.o.Members+minority(in.o.Members) <= paxos.MaxReplicas {
		in.must(fmt.Errorf("%s has the id of the removed member, so a repeated removal would hit it", m.Name))
	}
	in.order("REMOVE %d "+old.Public, old)
	in.succeed(m)
}

// restore replaces the disk of a member by its copy, and waits until the member has recovered from that.
func (in *injection) restore(m *process.Member, epoch uint64) {
	in.must(m.LoseDisk())
	in.must(os.Rename(m.Dir+"-old", m.Dir))
	in.must(in.sync(m))
	in.must(m.Start())
	in.Healed = in.load.Now()
	// The member looks healthy until another one recognises the copy.
	in.must(m.Readmitted(in.ctx, epoch))
}

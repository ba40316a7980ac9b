package node

import (
	"fmt"

	"diskv/internal/state/sizing"
	"diskv/paxos"
	"diskv/replica"
)

// watchResources measures the member's disk and memory each second. The members tell each other, so
// that the group refuses growing writes before a majority has no room, and resumes by
// itself. It also watches that the data directory is still there, and passes on the result of a scrub.
func (n *Node) watchResources() {
	known := true
	for n.holdsDirectory() {
		if err := n.dir.FreeUnread(); err != nil {
			n.logger.Warn("unused value files could not be removed; the next snapshot tries again", "error", err)
		}
		resources, err := n.measure()
		if err != nil && known {
			n.logger.Warn("free space is not known", "error", err)
		}
		known = err == nil
		n.RenewObstacle()
		n.dir.RecountLibraries()
		verified, values := n.guard.Verified()
		n.inbox.put(func(r *replica.Replica) {
			r.FilesVerified(verified, values)
			n.takeMeasurement(r, resources)
			n.judgeMemory(r)
		})
		if known {
			if err := n.dir.KeepReserve(int64(resources.FreeDisk)); err != nil {
				n.logger.Warn("the reserve of disk space cannot be kept", "error", err)
			}
		}
		select {
		case <-NextSecond():
		case <-n.headroom.due:
		case <-n.ended:
			return
		}
	}
}

// takeMeasurement passes a measurement to all who judge the disk. The loop calls it.
func (n *Node) takeMeasurement(r *replica.Replica, resources replica.Resources) {
	free := int64(resources.FreeDisk)
	n.setResources(r, resources)
	n.rules.Measured(free, n.MinFreeDisk())
	n.followDisk(free)
	n.headroom.measured(activeValues(r), free, n.MinFreeDisk())
}

// followHeadroom lets an estimate stand in for a measurement that is overdue.
func (n *Node) followHeadroom(r *replica.Replica) {
	if free := n.headroom.follow(activeValues(r)); free != 0 {
		estimate := n.resources
		estimate.FreeDisk = uint64(free)
		n.takeMeasurement(r, estimate)
	}
}

// neededDisks are the facts about other members on which the verdict about the disks depends.
type neededDisks struct {
	leader        paxos.ReplicaID
	known         bool
	leaderIsLow   bool
	majorityIsLow bool
}

// followMajority asks for a measurement when the leader or its disk changes, or the majority begins or ceases to need a low disk. Only a
// measurement renews the verdict.
func (n *Node) followMajority(r *replica.Replica) {
	var present neededDisks
	present.leader, present.known, _ = r.Leader()
	present.leaderIsLow = present.known && r.ReportsLowDisk(present.leader)
	_, present.majorityIsLow = r.LowDisk()
	if present != n.neededDisks {
		n.headroom.ask()
	}
	n.neededDisks = present
}

// measure measures the disk of the data directory.
func (n *Node) measure() (replica.Resources, error) {
	out := replica.Resources{LeastDisk: uint64(n.opts.MinFreeBytes), MemoryLimit: uint64(n.opts.MaxMemoryBytes), EarlierMemoryLimit: uint64(n.opts.EarlierMaxMemory())}
	if a := n.archiveStatus(); a != nil {
		out.CannotArchive = a.Unwritable
	}
	out.Quarantined = n.dir.Quarantined()
	free, err := n.dir.Free()
	n.freeDisk.Store(free)
	if err == nil {
		out.FreeDisk = uint64(max(free, 1))
	}
	if err == nil && free < n.MinFreeDisk() { // it looks at every file
		out.UsedDisk = uint64(n.dir.Replaceable())
	}
	return out, err
}

// followDisk publishes whether the node refuses growing writes, and logs each change. The
// loop calls it. free is the space on the member's own disk in bytes, or 0 if unknown.
func (n *Node) followDisk(free int64) {
	id, low := n.rules.LowDisk()
	member, least := int64(id), n.MinFreeDisk()
	n.lowMember.Store(member)
	if n.lowDisk.Swap(low) != low {
		if low {
			n.logger.Warn("disk space is low: commands that need more are refused until space is free",
				"low member", member, "dir", n.dir.Path(), "free", free, "min free", least)
		} else {
			n.logger.Info("disk space is sufficient again", "dir", n.dir.Path(), "free", free)
		}
	}
}

// outgrown is the error of a member that is too small for the data of its group.
type outgrown struct{ error }

// CapMemory lowers the limit of the state while this member leads; 0 ends that. It is the maxmemory of a shardmaster.
func (n *Node) CapMemory(bytes int64) {
	_ = n.Do(func(r *replica.Replica) {
		r.CapMemory(bytes)
		n.judgeMemory(r)
	})
}

// FullMemory reports whether the state is above its limit. It may notice that late, but
// never reports an outdated true.
func (n *Node) FullMemory() bool {
	if !n.fullMemory.Load() {
		return false
	}
	err := n.Do(n.judgeMemory)
	return err == nil && n.fullMemory.Load()
}

// judgeMemory logs when the state reaches its memory limit. The loop calls it.
func (n *Node) judgeMemory(r *replica.Replica) {
	used, limit := r.Memory()
	n.excess.observe(n.stopwatch.now, limit != 0 && used > limit)
	full := limit != 0 && used > limit && (n.opts.Shardmaster() || !StoreOf(r).CanEvict())
	wasFull := n.fullMemory.Swap(full)
	if full != wasFull {
		if full {
			text := "memory is full: commands that need more are refused until something is deleted"
			if gainsFromDisk(r) {
				text += ", or until CONFIG SET values-on-disk yes moves the values to the disk"
			}
			n.logger.Warn(text, "used", used, "limit", limit, "max memory", n.opts.MaxMemoryBytes)
		} else {
			n.logger.Info("memory is sufficient again", "used", used, "limit", limit)
		}
	}
	n.reportMemory(r)
}

// failOutgrown ends a member that is too small for the state.
func (n *Node) failOutgrown(r *replica.Replica) {
	used, limit := r.Memory()
	resident := ResidentBytes(r)
	needed := sizing.Needed(sizing.Resident(limit, used, resident), r.Level())
	n.Fail(outgrown{fmt.Errorf("the group's data takes %d bytes of memory and has outgrown --max-memory %d of this member; "+
		"the other members go on without it: start it with --max-memory %d", resident, n.opts.MaxMemoryBytes, needed)})
}

// holdsDirectory reports whether the directory is still the node's. Without it the node
// fails, because later acknowledged writes would be lost.
func (n *Node) holdsDirectory() bool {
	err := n.dir.Held()
	if err != nil {
		n.Fail(err)
	}
	return err == nil
}

// LowDisk reports whether the member refuses growing writes, and names the member that
// lacks disk space.
func (n *Node) LowDisk() (member int, low bool) {
	low = n.lowDisk.Load()
	return int(n.lowMember.Load()), low
}

// MinFreeDisk returns the free bytes below which the disk is low: --min-free-bytes, and the space for cleaning value files.
func (n *Node) MinFreeDisk() int64 { return n.opts.MinFreeBytes + n.cleaningSpace.Load() }

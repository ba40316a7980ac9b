package inspect

import (
	"cmp"
	"fmt"
	"math"

	"diskv/replica"
	"diskv/wal"
)

// Compare searches the logs of several members for chosen slots with different values. The
// checks must have no faults. A fault names both files. shared is the number of slots that
// at least two members had.
func Compare(checks []*Check, progress Progress) (fault *Fault, shared uint64, err error) {
	if f := sameGroup(checks); f != nil {
		return f, 0, nil
	}
	return compare(checks, progress, comparedSlots)
}

// comparedSlots is the number of slots per step, which takes about 110 MiB.
const comparedSlots = 1 << 20

func compare(checks []*Check, progress Progress, step int) (*Fault, uint64, error) {
	first, last, shared := uint64(math.MaxUint64), uint64(0), uint64(0)
	for _, c := range checks {
		first, last = min(first, cmp.Or(c.firstSlot, first)), max(last, c.Commit)
	}
	for from := first; from <= last; from += uint64(step) {
		progress.report(int64(from-first), int64(last-first+1))
		seen := make([]chosen, min(uint64(step), last-from+1)) // from the first member that has the slot
		for _, c := range checks {
			own, err := c.chosen(from, len(seen))
			if err != nil {
				return nil, shared, err
			}
			for i, v := range own {
				switch other := &seen[i]; {
				case v.dir == nil:
				case other.dir == nil:
					*other = v
				case other.digest != v.digest:
					return conflict(from+uint64(i), v, *other), shared, nil
				case !other.shared:
					other.shared = true
					shared++
				}
			}
		}
	}
	return nil, shared, nil
}

// sameGroup returns a fault unless the directories belong to different members of one
// group.
func sameGroup(checks []*Check) *Fault {
	for i, c := range checks {
		id := c.dir.Identity
		for _, o := range checks[:i] {
			other := o.dir.Identity
			f := &Fault{File: o.dir.file("IDENTITY"), Other: c.dir.file("IDENTITY"), Remedy: "pass directories of different members of one group"}
			switch {
			case id.Cluster != other.Cluster || id.Group != other.Group:
				f.Reason = fmt.Sprintf("the directories belong to group %d of cluster %v and group %d of cluster %v", other.Group, other.Cluster, id.Group, id.Cluster)
				return f
			case id.Index == other.Index:
				f.Reason = fmt.Sprintf("both directories belong to member %d", id.Index)
				return f
			}
		}
	}
	return nil
}

// chosen is a value that a member knows as chosen, and its position in the log.
type chosen struct {
	dir            *Directory // nil: the member does not have the slot
	digest         [16]byte
	segment, index uint64
	offset         int64
	shared         bool // another member has the same value
}

// chosen reads n consecutive slots. If a slot has several records, the last one counts.
func (c *Check) chosen(from uint64, n int) ([]chosen, error) {
	values := make([]chosen, n)
	_, _, err := scanLog(c.dir.walPath(), nil, func(f frame) error {
		if f.Type != wal.TypeData || f.Tag < from || f.Tag >= from+uint64(n) || f.Tag > c.Commit {
			return nil
		}
		e, err := replica.ReadEntry(f.toReplica())
		values[f.Tag-from] = chosen{dir: c.dir, digest: digestOf(&e.Entry), segment: f.segment, index: f.Index, offset: f.offset}
		return err
	})
	if isNoLog(err) {
		err = nil
	}
	return values, err
}

func conflict(slot uint64, a, b chosen) *Fault {
	return a.dir.explain(&Fault{
		File: segmentFile(a.dir.walPath(), a.segment), Other: segmentFile(b.dir.walPath(), b.segment),
		Index: a.index, Offset: a.offset, Slot: slot,
		Reason: fmt.Sprintf("members %d and %d have different chosen values in this slot (offset %d in the other file)",
			a.dir.Identity.Index, b.dir.Identity.Index, b.offset),
		Remedy: "this is a consensus violation: stop the group, and keep the directories and logs of all members",
	})
}

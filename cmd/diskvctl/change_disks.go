package main

import (
	"fmt"
	"strings"

	"diskv/internal/health"
	"diskv/shard"
	"diskv/shard/migrate"
)

// A group takes shards as long as its leader and a majority have the disk space. That may fill the disks of the other members,
// and leave the group unable to lose one. So a plan looks at the disk of each member.

// memberDisk is the space on the disk of a member, in bytes above its --min-free-bytes.
type memberDisk struct {
	address string
	spare   int64
}

// disksOf returns the disks of the members that know their free space.
func disksOf(members []member) (disks []memberDisk) {
	for _, m := range members {
		if d := health.ReadInfo(m.info).Disk; d.Free > 0 {
			disks = append(disks, memberDisk{m.address, d.Free - d.MinFree})
		}
	}
	return disks
}

// lacking returns the space that must be freed for shards of some size, or 0. Empty shards make a low disk no worse.
func (d memberDisk) lacking(bytes int64) int64 {
	return migrate.Disk{Known: true, Spare: d.spare, Low: d.spare < 0 && bytes > 0}.Lacking(bytes)
}

// weighDisks returns the receivers that are short of disk space, by their numbers.
func weighDisks(sizes map[shard.GroupID]*groupSizes, before, after *shard.Config) (short []shortage) {
	sums := arrivals(sizes, before, after)
	for _, g := range after.Groups {
		sum := sums[g.ID]
		if sum == nil {
			continue
		}
		s := shortage{Group: g.ID, Bytes: sum.Whole, Earlier: sum.earlier, Lacking: sizes[g.ID].disk.Lacking(sum.Whole)}
		for _, d := range sizes[g.ID].disks {
			if lacking := d.lacking(sum.Whole); lacking > 0 {
				s.Lacking = max(s.Lacking, lacking)
				s.Members = append(s.Members, d.address)
			}
		}
		if s.Lacking > 0 {
			short = append(short, s)
		}
	}
	return short
}

// warnOfDisks lists some receivers that lack disk space. It returns an error if there is one.
func (a *app) warnOfDisks(all []shortage) (misfit error) {
	for _, s := range all {
		where := ""
		if len(s.Members) > 0 {
			where = " at " + strings.Join(s.Members, ", ")
		}
		a.Warnf("%s%s", s.describe("disk space"), where)
		misfit = fmt.Errorf("nothing was changed, because the shards do not fit on the disks of group %d%s: free some space, or enlarge them (--force overrides)", s.Group, where)
	}
	return misfit
}

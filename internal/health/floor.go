package health

import (
	"fmt"

	"diskv/internal/release"
)

// BelowFloor describes a member that the programs of this release cannot work with, and the next step. Both are empty for
// any other. The level of a member that is not ready proves nothing, because it may still replay its log.
// A member of this release rises to the floor by itself.
func (f *Facts) BelowFloor() (problem, step string) {
	switch {
	case release.Lacks(f.Version, release.Floor):
		return fmt.Sprintf("runs release %s, and diskv %v works only beside %v or later", f.Version, release.Current, release.Floor),
			fmt.Sprintf("use the diskvctl of its release, or upgrade it: go through %v, or stop all members and start them with %v", release.Floor, release.Current)
	case release.Lacks(f.Version, release.Current) && f.Standing.Ready && release.Lacks(f.Level, release.Floor):
		return fmt.Sprintf("has feature level %s, and diskv %v needs %v", f.Level, release.Current, release.Floor),
			fmt.Sprintf("run diskvctl upgrade finish, or start all members with %v if one is gone for good", release.Current)
	}
	return "", ""
}

// outdatedMember reports the first member below the floor.
func (j *judge) outdatedMember(all []*Member) {
	for _, m := range all {
		if problem, step := m.Facts.BelowFloor(); problem != "" {
			j.find(belowFloor, m.Address+" "+problem, "Next, "+step+".")
			return
		}
	}
}

// leadsBelowFloor reports whether the leader keeps its group below the floor.
func (j *judge) leadsBelowFloor() bool {
	if j.leaderFacts() == nil {
		return false
	}
	problem, _ := j.leaderFacts().BelowFloor()
	return problem != ""
}

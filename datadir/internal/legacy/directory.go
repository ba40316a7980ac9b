package legacy

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/replica"
)

// Identify returns the identity of a data directory of the release before 0.1. It returns
// false for any other path.
func Identify(fsys vfs.FS, dir string) (replica.Identity, bool) {
	path := filepath.Join(dir, "IDENTITY")
	if info, err := fsys.Stat(path); err != nil || !info.Mode().IsRegular() || info.Size() != identityBytes {
		return replica.Identity{}, false
	}
	b, _ := vfs.ReadFile(fsys, path) // the reader of present directories reports the error
	return DecodeIdentity(b)
}

// NextStep tells the operator how to convert a directory.
func NextStep(id replica.Identity) string {
	if id.Size == 1 {
		return "start diskvd on it, which converts it"
	}
	return fmt.Sprintf("stop all %d members, and give the directories of at least %d to: diskvlog convert --out FILE DIR...", id.Size, Majority(id))
}

// Refusal returns the error of a program that cannot use an old directory.
func Refusal(dir string, id replica.Identity) error {
	return fmt.Errorf("data directory %s has the formats of the release before 0.1, and was not changed: %s", dir, NextStep(id))
}

// Majority returns the number of members that hold every acknowledged write between them.
func Majority(id replica.Identity) int { return paxos.Quorum(id.Size) }

// CheckGroup returns an error unless the members are different members of one group.
func CheckGroup(members []*Member) error {
	for i, m := range members {
		for _, other := range members[:i] {
			a, b := other.Identity, m.Identity
			switch {
			case a.Group != b.Group || a.Service != b.Service || a.Size != b.Size || !m.sameCluster(other):
				return fmt.Errorf("%s and %s belong to different groups: convert each group by itself", other.Path, m.Path)
			case a.Index == b.Index:
				return fmt.Errorf("%s and %s both belong to member %d: give each member once", other.Path, m.Path, a.Index)
			}
		}
	}
	return nil
}

// sameCluster compares the cluster ids. Release 0.1 dropped the id when it quarantined a
// shardmaster. A disk that both members know then proves the same.
func (m *Member) sameCluster(other *Member) bool {
	if m.Identity.Cluster != 0 && other.Identity.Cluster != 0 {
		return m.Identity.Cluster == other.Identity.Cluster
	}
	return slices.ContainsFunc(m.vector[:], func(disk paxos.Incarnation) bool {
		return disk.Nonce != 0 && slices.Contains(other.vector[:], disk)
	})
}

// CheckMajority returns an error if the members of a group may lack an acknowledged write.
func CheckMajority(members []*Member) error {
	var obstacles []error
	for _, m := range members {
		switch {
		case m.Identity.Phase != replica.PhaseMember:
			obstacles = append(obstacles, fmt.Errorf("%s is still recovering from a lost disk", m.Path))
		case m.Log.Suspect:
			obstacles = append(obstacles, fmt.Errorf("the end of the log in %s is suspect", m.Path))
		case slices.ContainsFunc(members, m.replacedBy):
			obstacles = append(obstacles, fmt.Errorf("%s is an old copy of a disk that was replaced", m.Path))
		}
	}
	id, intact := members[0].Identity, len(members)-len(obstacles)
	if intact >= Majority(id) {
		return nil
	}
	text := fmt.Sprintf("acknowledged writes may be missing: it takes the intact directories of %d of the %d members, and there are %d", Majority(id), id.Size, intact)
	for _, obstacle := range obstacles {
		text += "; " + obstacle.Error()
	}
	return errors.New(text)
}

// replacedBy reports whether another member knows a later disk of m. The directory of m then
// lacks the votes of that disk.
func (m *Member) replacedBy(other *Member) bool {
	own, known := m.vector[m.Identity.Index], other.vector[m.Identity.Index]
	return known.Epoch > own.Epoch && known.Nonce != own.Nonce && known.Nonce != m.Identity.Incarnation.Nonce
}

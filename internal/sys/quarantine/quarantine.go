// Package quarantine reads the directory in which a member keeps the files that it no longer trusts.
package quarantine

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"diskv/internal/sys/vfs"
)

// These texts are on disk.
const (
	// Lost begins the name of a directory with the log and the snapshots of a lost disk.
	Lost = "lost"
	// Damaged begins the name of one with files that a running member has replaced.
	Damaged = "damaged"
	// WhyFile in such a directory has the reason.
	WhyFile = "WHY"
	// ReplacedByGenesis is the reason of a restore or a repair.
	ReplacedByGenesis = "replaced by the genesis of a new group"
	// JoinedOtherGroup begins the reason of a retired member that has got a place in a group with another history.
	JoinedOtherGroup = "joined a group that may lack this data"
	// OfUnknownCluster ends the reason if the member had no IDENTITY that names the cluster of the data.
	OfUnknownCluster = "; no IDENTITY names the cluster of this data"
)

// retirement matches the reasons that releases up to 0.4 wrote in place of [JoinedOtherGroup].
var retirement = regexp.MustCompile(`^member \d+ was (removed|replaced)|^the place of member \d+ was given|has formed a separate store`)

// Remains is a directory in quarantine.
type Remains struct {
	Path, Kind, Why string

	date string
}

// endsACluster reports whether the member went on in another cluster after it had put this data aside. Only the reason tells
// that, because an earlier release must understand the directory after a rollback.
func (r Remains) endsACluster() bool {
	restored := strings.HasPrefix(r.Why, ReplacedByGenesis)
	joined := strings.HasPrefix(r.Why, JoinedOtherGroup) || retirement.MatchString(r.Why)
	return restored || joined
}

// OfPresentCluster lists the remains below dir, each kind from the oldest. It leaves out those of a restore, a repair
// or another group, and all older ones, which have the data of another cluster. It also leaves out what it cannot read.
func OfPresentCluster(fsys vfs.FS, dir string) (all []Remains) {
	entries, _ := fsys.ReadDir(dir)
	beganAt := ""
	for _, e := range entries {
		r := Remains{Path: filepath.Join(dir, e.Name())}
		r.Kind, r.date, _ = strings.Cut(e.Name(), "-")
		if !e.IsDir() || r.Kind != Lost && r.Kind != Damaged {
			continue
		}
		why, err := vfs.ReadFile(fsys, filepath.Join(r.Path, WhyFile))
		r.Why = strings.TrimSpace(string(why))
		switch {
		case r.endsACluster():
			beganAt = max(beganAt, r.date)
		case err == nil:
			all = append(all, r)
		}
	}
	return slices.DeleteFunc(all, func(r Remains) bool { return r.date <= beganAt })
}

package health

import (
	"fmt"
	"slices"
	"time"

	"diskv/internal/release"
	"diskv/internal/state/groupopt"
	"diskv/internal/sys/input"
)

// maxArchiveLag is the age of the oldest write without a backup from which a group is unhealthy.
const maxArchiveLag = 30 * time.Second

// archive looks at one member's part in the continuous backup, which the leader writes.
func (j *judge) archive(m *Member) {
	const next = "Check the store of the archive. The log of the member has the cause."
	switch a := &m.Facts.Archive; {
	case a.Unwritable:
		j.findAt(m, archiveFails, "cannot write the archive", next).Detail = a.Error
	case a.Failing:
		j.findAt(m, archiveFails, "reports that the archive fails, or cannot restore its newest moment", next).Detail = a.Error
	}
	if at := m.Facts.Archive.ErasedAt; !at.IsZero() {
		j.findAt(m, archiveErased, "found on "+date(at)+" that the archive has lost files, so earlier moments cannot be restored",
			"Find out what has deleted them, or whether a mount is missing. diskvctl backup list shows what can be restored. This warning ends after a day.")
	}
	if lag := m.Facts.Archive.Lag; m == j.Leader && lag > maxArchiveLag {
		j.findAt(m, archiveLags, fmt.Sprintf("has not archived the writes of the last %v", lag.Round(time.Second)), next)
	}
}

// archives reports whether some member is known to have an archive.
func (g *Group) archives() bool {
	return len(g.having(func(f *Facts) bool { return f.Archive.Enabled })) > 0
}

// sharedArchive checks that each member could continue the archive as the leader.
func (j *judge) sharedArchive() {
	if !j.archives() {
		return
	}
	led := j.newest().Archive
	for m := range j.answering {
		switch a := &m.Facts.Archive; {
		case !m.active():
		case !a.Enabled:
			j.findAt(m, archiveMissing, "has no archive", "The backups end while it leads. Restart it with the same --archive as the others.")
		case led.Enabled && !a.Unwritable && a.Lag > led.Lag+2*maxArchiveLag:
			j.findAt(m, archiveFails, fmt.Sprintf("has not seen the leader's writes to the archive for %v", a.Lag.Round(time.Second)),
				"Check that both use the same directory or bucket.")
		}
	}
}

// clusterArchive checks that a group archives if its cluster does. A restore needs all groups, and the marks of the shardmasters.
func (j *judge) clusterArchive(c *Cluster) {
	const effect = " has no archive, so no new moment of the cluster can be restored"
	set := j.ctl("option set archive LOCATION")
	switch {
	case j.archives():
	case c.Masters.archives():
		j.find(archiveMissing, j.Name+effect, "Let its members reach the archive of the shardmasters, and give it that location:").Command = set
	case j.Group == c.Masters && slices.ContainsFunc(c.Groups, (*Group).archives):
		j.find(archiveUnmarked, "the shardmaster group"+effect, "Give it the archive of the other groups:").Command = set
	}
}

// clusterBackupKey checks that a group encrypts its backups like the shardmasters, because shards move between the groups.
func (j *judge) clusterBackupKey(c *Cluster) {
	if j.Leader == nil || j.Leader.Facts == nil || c.Masters.Leader == nil || c.Masters.Leader.Facts == nil {
		return
	}
	own := groupopt.Unquote(j.Leader.Facts.Options[groupopt.BackupKey])
	wanted := groupopt.Unquote(c.Masters.Leader.Facts.Options[groupopt.BackupKey])
	switch {
	case wanted == own:
	case wanted == "":
		j.find(backupKeyDiffers, j.Name+" encrypts its backups, but the shardmasters do not", "Give the cluster one key:").Command =
			j.ctl("option set %v %s", groupopt.BackupKey, input.ShellWord(own))
	case own != "" && release.Lacks(j.Leader.Facts.Level, release.ClusterBackups):
		text := fmt.Sprintf("%s has another backup key than the shardmasters, so the feature level does not rise to %v", j.Name, release.ClusterBackups)
		j.find(backupKeyDiffers, text, "Give the cluster the key whose private key you keep, such as that of this group:").Command =
			j.ctl("option set %v %s", groupopt.BackupKey, input.ShellWord(own))
	default:
		f := j.find(backupKeyDiffers, j.Name+" does not encrypt its backups with the key of the shardmasters", "Give it that key:")
		f.Command = j.ctl("option set %v %s", groupopt.BackupKey, input.ShellWord(wanted))
	}
}

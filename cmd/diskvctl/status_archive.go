package main

import (
	"fmt"
	"time"

	"diskv/internal/state/groupopt"
)

// archiveStatus describes the continuous backup of a group.
type archiveStatus struct {
	// Lag is the age of the oldest write that no restorable moment has; 0 if they have all.
	Lag float64 `json:"lag_seconds"`

	erased   bool // it has lost files within the last day
	doubtful bool // the group is down, so a member that does not answer may have later writes
}

func (m *member) archives() bool { return m.info["archive_enabled"] == "1" }

func (m *member) archiveLag() time.Duration {
	return time.Duration(m.number("archive_lag_ms")) * time.Millisecond
}

// examineArchive adds the archive of the group.
func (g *groupStatus) examineArchive() {
	var leader *member
	var lag time.Duration
	var erased bool
	for i := range g.probed {
		m := &g.probed[i]
		if m.role() == "leader" {
			leader = m
		}
		if m.archives() {
			g.Archive, lag = &archiveStatus{}, max(lag, m.archiveLag())
			erased = erased || m.info["archive_lost_files_at"] != ""
		}
	}
	if leader != nil && leader.archives() { // the others learn later what it has written
		lag = leader.archiveLag()
	}
	if g.Archive != nil {
		g.Archive.Lag = lag.Seconds()
		g.Archive.erased = erased
		g.Archive.doubtful = !g.Serves
	}
}

// examineEncryption adds whether the group has a backup key. The leader knows best.
func (g *groupStatus) examineEncryption() {
	for _, m := range g.probed {
		if key, tells := m.info[optionField("option", groupopt.BackupKey)]; tells {
			g.BackupsEncrypted = groupopt.Unquote(key) != ""
		}
		if m.role() == "leader" {
			return
		}
	}
}

// backupSummary returns the parts of the group's headline about its backups.
func (g *groupStatus) backupSummary() (parts []string) {
	if g.Archive != nil {
		parts = append(parts, g.Archive.summary())
	}
	if g.BackupsEncrypted {
		parts = append(parts, "backups encrypted")
	} else if g.Archive != nil {
		parts = append(parts, "backups not encrypted")
	}
	return parts
}

// summary returns the archive's part of the group's headline.
func (a *archiveStatus) summary() string {
	if a.Lag == 0 && a.doubtful {
		return "archive may lack the last writes"
	}
	if a.Lag == 0 && a.erased {
		return "archive has lost files"
	}
	if a.Lag == 0 {
		return "archive complete"
	}
	lag := max(time.Duration(a.Lag*float64(time.Second)).Round(time.Second), time.Second)
	if a.doubtful { // a member that has restarted knows only the lag since then
		return fmt.Sprintf("archive at least %v behind", lag)
	}
	return fmt.Sprintf("archive %v behind", lag)
}

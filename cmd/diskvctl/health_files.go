package main

import (
	"cmp"
	"time"

	"diskv/internal/cli"
)

// repairMemory is the time for which status tells of a repair.
const repairMemory = 24 * time.Hour

// examineFiles adds the concerns about each member's files.
func (g *groupStatus) examineFiles() {
	for i := range g.Members {
		ms := &g.Members[i]
		for _, c := range fileConcerns(&g.probed[i]) {
			ms.Concerns = append(ms.Concerns, c.remark)
			ms.concerns = append(ms.concerns, c)
		}
	}
}

func fileConcerns(m *member) (all []concern) {
	finding := m.info["files_last_finding"]
	age := m.micros("server_time_usec") - time.Duration(m.number("files_last_finding_time"))*time.Second
	switch {
	case m.stranded():
		all = append(all, concern{rankDown, "cannot repair its files",
			"do not stop it; fix the cause, or save its data with diskvctl backup: " + m.info["files_repair_error"]})
	case m.info["files_damaged"] == "1":
		all = append(all, concern{rankDown, "has damaged files", "do not stop it; it is writing them again from memory: " + finding})
	case finding != "" && age < repairMemory:
		all = append(all, concern{rankWait, "has repaired damaged files", "nothing is lost, but find the cause: " + finding})
	}
	if cause := cmp.Or(m.info["files_check_error"], m.info["scrub_error"]); cause != "" {
		all = append(all, concern{rankDisk, "cannot verify its files", "fix the cause before a restart, and run diskvctl scrub: " + cause})
	}
	if n := m.number("files_foreign"); n > 0 {
		all = append(all, concern{rankWait, "has " + cli.Count(int(n), "foreign file") + " in wal/", "move them out of the data directory; its log names them"})
	}
	return all
}

// stranded reports whether the member has its data only in memory, because the repair of its files fails.
func (m *member) stranded() bool { return m.info["files_repair_error"] != "" }

// newestStranded returns the member to back up in a group that has no leader because repairs fail. Some member has applied
// each acknowledged write, so it is the most advanced one.
func newestStranded(members []member) (best member, ok bool) {
	for _, m := range members {
		ahead := cmp.Compare(m.number("slot_applied"), best.number("slot_applied"))
		if m.err == nil && (ahead > 0 || ahead == 0 && m.stranded()) {
			best = m
		}
	}
	return best, best.stranded()
}

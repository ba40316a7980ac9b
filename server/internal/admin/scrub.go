package admin

import (
	"strconv"
	"strings"

	"diskv/kv"
	"diskv/server/internal/guard"
)

// scrubCommands serve diskvctl scrub.
var scrubCommands = []Command{
	{Spec: &kv.Spec{Name: "diskv.scrub", Arity: 1, Flags: kv.Admin | kv.NoScript | kv.NoMulti | kv.Loading | kv.Stale, Group: "diskv", Since: "0.4.0", Complexity: "O(1)",
		Summary: "Starts to verify this member's files, and returns the value that scrubs in INFO has at the end."}, Run: (*Service).scrub},
}

func (s *Service) scrub(c Conn, _ [][]byte) {
	number, err := s.Node.Guard().Scrub()
	if err != nil {
		c.Fail("ERR " + err.Error())
		return
	}
	replyInt(c, int64(number))
}

// infoFiles writes the fields of INFO persistence about damaged files and scrubs.
func infoFiles(w *strings.Builder, s *guard.Status) {
	text := func(name, value string) { // a path may have any bytes
		if quoted := strconv.Quote(value); value != "" {
			field(w, name, quoted[1:len(quoted)-1])
		}
	}
	field(w, "files_damaged", boolInt(s.Damaged()))
	field(w, "files_findings", s.Findings)
	field(w, "files_repairs", s.Repairs)
	field(w, "files_last_finding_time", max(s.FoundAt.Unix(), 0))
	text("files_last_finding", s.Finding)
	text("files_repair_error", s.RepairError)
	text("files_check_error", s.Unchecked)
	field(w, "files_foreign", len(s.Foreign))
	field(w, "scrubs", s.Scrubs)
	field(w, "scrub_in_progress", boolInt(s.Scrubbing))
	field(w, "scrub_done_bytes", s.ScrubDone)
	field(w, "scrub_total_bytes", s.ScrubTotal)
	field(w, "scrub_last_time", max(s.ScrubbedAt.Unix(), 0))
	text("scrub_error", s.ScrubError)
}

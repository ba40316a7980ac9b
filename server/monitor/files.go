package monitor

import (
	"fmt"

	"diskv/server/internal/guard"
	"diskv/server/node"
)

// files exports what the guard knows of a member's files.
func (e exporter) files(s *guard.Status) {
	e.gauge("files_damaged", "1 from the finding of a damaged file until its repair.", flag(s.Damaged()))
	e.counter("file_findings_total", "Times that a file was found missing, replaced or damaged.", s.Findings)
	e.counter("file_repairs_total", "Times that the files were written again from memory.", s.Repairs)
	e.counter("file_repair_failures_total", "Failed attempts to write the files again.", s.FailedRepairs)
	e.gauge("files_foreign", "Files in the directory of the log that diskv has not created.", float64(len(s.Foreign)))
	if !s.ScrubbedAt.IsZero() {
		e.gauge("scrub_last_timestamp_seconds", "End of the last complete scrub, or of the start, which verifies the same files.", float64(s.ScrubbedAt.Unix()))
	}
}

func (j *journal) compareFiles(s *node.Status) {
	id := s.Identity.Index
	topic := fmt.Sprint("files ", id)
	if s.Files.Findings > j.last.Files.Findings {
		j.note(topic, "Member %d found a damaged file.", id).Fault = true
	}
	if s.Files.Repairs > j.last.Files.Repairs {
		j.note(topic, "Member %d repaired its files from memory.", id)
	}
}

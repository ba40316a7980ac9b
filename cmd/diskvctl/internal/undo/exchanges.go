package undo

import (
	"diskv/cmd/diskvctl/internal/undo/internal/jobs"
	"diskv/cmd/internal/history"
)

// A checkout deletes a cart and adds an order, in one transaction. A write is undone whole, so the return of the cart would remove
// the order, although a merge only adds. So a search for deletions with Merge skips such an exchange, which then counts as a later
// write. It may hide a real loss, so the plan lists it.

// isExchange reports whether a transaction or script has deleted a key, and has done more than remove. A cleanup is none, and
// neither is the deletion of a job of BullMQ, which records that in its events.
func isExchange(v *visit, s *history.Selection) (bool, error) {
	if commands := v.commands(); len(commands) == 1 && !isScript(commands[0]) {
		return false, nil
	}
	gains, deleted := false, 0
	for c := range v.Selected(s) {
		if c.Deleted {
			deleted++
			job, err := jobs.IsJob(c.Before)
			if job || err != nil || c.Flushed || deleted >= manyJobs {
				return false, err
			}
		}
		edit, err := editOf(&c)
		if err != nil {
			return false, err
		}
		gains = gains || edit.gained
	}
	return gains, nil
}

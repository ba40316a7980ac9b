package undo

import (
	"slices"

	"diskv/cmd/diskvctl/internal/undo/internal/jobs"
	"diskv/cmd/internal/history"
)

// A checkout deletes a cart and adds an order, in one transaction. A write is undone whole, so the return of the cart would remove
// the order, although a merge only adds. So a search for deletions with Merge skips such an exchange, which then counts as a later
// write. It may hide a real loss, so each key that stays away is a risk.

// exchangeFilter keeps the exchanges out of a selection.
type exchangeFilter struct {
	skips   bool
	omitted map[keyName]bool
}

func newExchangeFilter(o *Options) exchangeFilter {
	return exchangeFilter{skips: o.Merge && o.Selection.SeeksRemovals() && !namesWrites(o.Selection), omitted: map[keyName]bool{}}
}

const skippedExchange = "a transaction or script that also adds or changes data, and --merge only adds; --slot, --client or --by takes such a write back whole"

// skipExchange takes a selected write out of the selection if it is an exchange. Only the first reading reports it.
func (p *plan) skipExchange(v *visit, selecting bool) error {
	f := &p.exchanges
	if !f.skips || !v.selected || !v.byClient() {
		return nil
	}
	exchange, err := isExchange(v, p.selection)
	if !exchange {
		return err
	}
	v.selected = false
	if !selecting {
		return nil
	}
	for c := range v.OfKeys(p.selection) {
		name := keyName{c.DB, string(c.Key)}
		if c.After.Exists() || f.omitted[name] {
			continue
		}
		f.omitted[name] = true
		why := say("the selection skips its deletion in slot %s, by "+skippedExchange, v.described().Place())
		p.notes = append(p.notes, Finding{DB: c.DB, Key: slices.Clone(c.Key), Text: why.text, Reason: why.format}.risking(Omitted, 1))
	}
	return nil
}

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

// remark tells of the skipped writes, or returns "".
func (f *exchangeFilter) remark() string {
	if len(f.omitted) == 0 {
		return ""
	}
	return "it skips each deletion by " + skippedExchange
}

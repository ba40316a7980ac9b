package replica

import "diskv/replica/internal/sender"

// submitMarked submits the logged steps of a run as single commands, which share a slot. A group below [release.Runs] needs that,
// and so do a machine that is not [Running] and a command in pieces.
func (r *Replica) submitMarked(run *Run) {
	for i, command := range run.commands {
		splits := r.Splits(len(command))
		if m := r.machine.running; m != nil {
			command = m.Marked(command, &run.Terms, i == 0)
		}
		c := sender.Command{Token: run.tokens[i], Bytes: command, Follows: i > 0}
		if splits {
			r.submitLarge(c)
		} else {
			r.submit(c)
		}
	}
}

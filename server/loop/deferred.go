package loop

import "diskv/replica"

// deferredInputs keeps inputs away from a paused command, whose changes are incomplete and may be undone.
// They run in their order, in the first round that begins between two commands.
type deferredInputs struct{ waiting []func(*replica.Replica) }

func (d *deferredInputs) add(r *replica.Replica, in func(*replica.Replica)) {
	if r.Paused() || len(d.waiting) > 0 {
		d.waiting = append(d.waiting, in)
		return
	}
	in(r)
}

func (d *deferredInputs) run(r *replica.Replica) {
	if len(d.waiting) == 0 || r.Paused() {
		return
	}
	due := d.waiting
	d.waiting = nil
	for _, in := range due {
		in(r)
	}
}

package sim

import (
	"bytes"
	"errors"
	"slices"
	"time"

	"diskv/internal/cold"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/replica"
)

// In a run about values on disk, each process has another tiny memory for values, and an operator turns the setting on
// and off. Reads are slow or hang, and spills fail. The files of one member at a time rot, so its group always has each value. All other
// checks hold as before: no client gets an error, and all members have the same replies and states. These rules come on top:
//
//   - A command needs only files that its machine has not released, and gets only the right bytes.
//   - Soon after the faults, no member keeps a supplied value, and no newest snapshot names a damaged file.
//   - Soon after the end of the setting, no newest snapshot names any file.

// valuePlan has the parameters and the state of a group's values on disk.
type valuePlan struct {
	dice     dice
	slow     float64 // probability of a slow job
	failing  float64 // probability of an error in a write, or in a read of the victim
	victim   *node   // whose files may be damaged; nil: nobody's
	reloaded bool    // a member has dropped its state
	contents map[cold.FileID][]byte
}

// chooseKind makes a run about values one of all other kinds.
func (o *Options) chooseKind() {
	o.Ops /= 2
	switch o.Seed % 8 {
	case 2:
		o.Light = true
	case 3:
		o.Groups = true
		o.Ops /= 2
	case 4:
		o.Changes = true
	case 6:
		o.Leases = true
	case 7:
		o.Source = o.Seed%32 == 7
	}
}

// drawValues draws the faults of the value files.
func (w *group) drawValues() {
	d := w.newDice(96)
	w.values = valuePlan{dice: d, slow: max(0, 0.1*d.Float64()-0.02), failing: max(0, 0.4*d.Float64()-0.2), contents: map[cold.FileID][]byte{}}
}

// valueConfig returns the configuration for a new machine.
func (n *node) valueConfig() cold.Config {
	if !n.w.aboutValues {
		return cold.Config{}
	}
	d := n.w.values.dice
	return cold.Config{Disk: &n.disk.values, Memory: 512 << d.IntN(1+d.IntN(7)), MinData: 1, FileBytes: 512 << d.IntN(5)}
}

const valueSetting = "values-on-disk"

func switchesValues(command []byte) bool { return bytes.Contains(command, []byte(valueSetting)) }

// setValues lets the leader propose the setting, unless it has that already.
func (w *group) setValues(on bool) {
	n := w.leader()
	if n == nil || n.rep.Level() < release.ValuesOnDisk || n.rep.Status().Values.On == on {
		return
	}
	cmd := kv.Command{Args: words("DISKV.SETTINGS", valueSetting, map[bool]string{false: "no", true: "yes"}[on])}
	n.put(func(r *replica.Replica) { r.Propose(nil, cmd.Append(nil)) })
}

// startValues starts the operator and the rot.
func (w *group) startValues() {
	if !w.aboutValues {
		return
	}
	d, timeout := w.values.dice, w.plan.replica.ElectionTimeout
	w.sometimes(d, timeout/2, func() { w.setValues(!d.chance(0.03)) })
	if w.plan.size > 1 && w.steward == nil && w.plan.doom == 0 && d.chance(0.8) {
		w.sometimes(d, timeout>>d.IntN(4), w.rot)
	}
}

// rot damages files of the victim. Once that has repaired all, another member may become the victim.
func (w *group) rot() {
	p := &w.values
	if n := p.victim; n == nil || n.runs() && !n.rep.StateDiffers() && !n.rep.Paused() && n.hasSoundValues() {
		p.victim = w.drawNode(p.dice)
	}
	for _, f := range p.victim.disk.values.files {
		if f.uses > 0 && p.dice.chance(0.3) {
			w.printf("value file %v of member %v rots", f.info.ID, p.victim)
			f.rotten = append(f.rotten, p.dice.Int64N(f.info.Size))
		}
	}
	if p.dice.chance(0.2) {
		p.victim.disk.values.scrub()
	}
}

// namedFiles returns the value files that the process uses, or that a restart would.
func (n *node) namedFiles() []*valueFile {
	named := namedIn(n.disk.snapshots[n.disk.newestSnapshot()])
	return slices.DeleteFunc(slices.Clone(n.disk.values.files), func(f *valueFile) bool {
		return f.uses == 0 && !slices.ContainsFunc(named, func(l cold.Listed) bool { return l.ID == f.info.ID })
	})
}

func (n *node) hasSoundValues() bool {
	return !slices.ContainsFunc(n.namedFiles(), func(f *valueFile) bool { return f.damaged || len(f.rotten) > 0 })
}

// runJob does the work of a worker, after a while.
func (n *node) runJob(job cold.Job) {
	w, d := n.w, n.w.values.dice
	took := d.between(0, w.plan.sync/2)
	if n.suffers(w.values.slow) {
		took = d.around(w.plan.replica.ElectionTimeout / 2)
	}
	if n.suffers(w.values.slow / 50) {
		took = d.between(0, 2*n.opts.RequestTimeout)
	}
	n.whenDiskAnswers(took, func() {
		n.disk.values.readAs(worker, job.Work)
		n.put(func(r *replica.Replica) { r.JobDone(job) })
	})
}

// whenDiskAnswers calls do after a time, or soon after the end of the faults.
func (n *node) whenDiskAnswers(after time.Duration, do func()) {
	step := min(after, maxLate/4)
	n.later(step, func() {
		if step == after || n.w.calm {
			do()
		} else {
			n.whenDiskAnswers(after-step, do)
		}
	})
}

// restartWithoutValue handles a replay that needs a damaged value, and returns false for any other error. The
// disk is lost if the group can bear that. Otherwise the files turn out readable.
func (n *node) restartWithoutValue(err error) bool {
	w := n.w
	if !errors.As(err, new(*cold.DamageError)) {
		return false
	}
	w.mark("values: replay needs a damaged value")
	if n.intact() && w.mayLose(n) && w.plan.faults[faultDamage] > 0 {
		w.lost(n)
		n.disk.damage()
	}
	n.disk.values.files = nil
	w.after(0, func() { w.revive(n) })
	return true
}

// markColdWait counts a blocking command of a leader's own client whose queue is on disk. The leader inspects it outside any command.
func (n *node) markColdWait(command []byte) {
	if n.led && !n.rep.Paused() && len(n.machine().store.Values().Needs(nil, command, 1)) > 0 {
		n.w.mark("values: worker blocks on a cold queue")
	}
}

// observeValues marks the conditions of a member.
func (n *node) observeValues(st *cold.Status) {
	w := n.w
	if st.Reloading {
		w.values.reloaded = true
		w.mark("values: state dropped")
	}
	if st.Reloading && n.led {
		w.mark("values: leader without a state")
	}
	if st.Hung {
		w.mark("values: disk hangs")
	}
	if st.WritesWait {
		w.mark("values: writes wait for a spill")
	}
}

// reloads reports whether a member may have replaced its state by that of another one.
func (w *group) reloads() bool { return w.miscomputed || w.values.reloaded }

// settleValues checks that an idle group gets rid of damaged files, and in some runs of all.
func (w *group) settleValues() {
	ends := w.values.dice.chance(0.3)
	lags := func(n *node) bool {
		return !n.runs() || !n.hasSoundValues() || n.machine().supplied != 0 || ends && len(n.namedFiles()) > 0
	}
	// An attempt to repair may be a minute away, and no snapshot begins within a mass deletion.
	const deletionPause = 20
	limit := maxSettle + 2*time.Minute + 2*deletionPause*w.plan.replica.IdleTime
	for end := w.now + limit; slices.ContainsFunc(w.nodes, lags); w.sleep(w.plan.replica.ElectionTimeout) {
		if n := w.members(lags)[0]; w.now > end {
			w.fail("member %v keeps %d value files and %d values: %+v", n, len(n.namedFiles()), n.machine().supplied, n.rep.Status().Values)
		}
		for _, n := range w.nodes {
			n.disk.values.scrub()
		}
		if ends {
			w.mark("values: files vanish after the setting")
			w.setValues(false)
		}
	}
}

// observedValues is the [cold.Machine] of a store, with its observer.
type observedValues struct {
	cold.Machine
	of *machine
}

// Values gives the replica the values on disk.
func (m keyMachine) Values() cold.Machine { return observedValues{m.store.Values(), m.machine} }

// Supply implements cold.Machine.
func (v observedValues) Supply(f *cold.Fetch) {
	if !f.Matches(f.Value) {
		v.of.node.w.fail("member %v supplies wrong bytes for %q", v.of.node, f.Key)
	}
	v.of.supplied++
	v.Machine.Supply(f)
}

// Release implements cold.Machine.
func (v observedValues) Release(f *cold.Fetch) {
	v.of.supplied--
	v.Machine.Release(f)
}

// UpkeepNeeds implements cold.Machine.
func (v observedValues) UpkeepNeeds(logTime int64, commands, limit int) []*cold.Fetch {
	v.of.requireWhole("names the values of its upkeep")
	needs := v.Machine.UpkeepNeeds(logTime, commands, limit)
	if len(needs) > 0 {
		v.of.node.w.mark("values: upkeep is read ahead")
	}
	return needs
}

// Spill implements cold.Machine.
func (v observedValues) Spill() cold.Spill {
	v.of.requireWhole("begins a spill")
	if v.of.open {
		v.of.node.w.fail("member %v begins a spill within a slot", v.of.node)
	}
	return v.Machine.Spill()
}

// OnMiss implements cold.Machine. No value is ever lost, so any error but cold.ErrLater means that the replica drops the step.
func (v observedValues) OnMiss(await cold.Await) {
	m, w := v.of, v.of.node.w
	v.Machine.OnMiss(func(fetches []*cold.Fetch, logged bool) error {
		if f, ok := fetches[0].File.(*valueFile); !ok || f.uses == 0 {
			w.fail("member %v has released the file of %q", m.node, fetches[0].Key)
		}
		if logged {
			w.mark("values: logged step pauses")
		} else {
			w.mark("values: query misses")
		}
		m.paused = true
		missedAt := w.now
		err := await(fetches, logged)
		later := errors.Is(err, cold.ErrLater)
		if later && w.now > missedAt {
			w.mark("values: paused query gives way")
		}
		m.paused = false
		m.progress.dropped = m.progress.dropped || err != nil && !later
		return err
	})
}

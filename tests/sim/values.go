package sim

import (
	"bytes"
	"errors"
	"slices"
	"time"

	"diskv/internal/release"
	"diskv/internal/state/cold"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
)

// In a run about values on disk, each process has another tiny memory for values, and an operator turns the setting on
// and off. Reads are slow or hang, and spills fail. The files of one member are damaged, or those of all but one, so the group always has each value.
// A damaged file has wrong bytes, lacks its end, or is missing.
// All other checks hold as before: no client gets an error, and all members have the same replies and states. These rules come on top:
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
	keeper   *node   // if not nil, the files of all other members may be damaged, and this one keeps its disk
	reloaded bool    // a member has asked for a snapshot in place of a value
	contents map[cold.FileID][]byte
}

// contentOf returns the sound bytes that a fetch asks for.
func (p *valuePlan) contentOf(f *cold.Fetch) []byte {
	return p.contents[f.File.Info().ID][f.Ref.Offset:][:f.Ref.Length]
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
	case 5:
		o.Proxy = o.hasBacklogs()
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
	return cold.Config{Disk: &n.disk.values, Snapshots: &n.disk.values, LateIndexes: n.disk.values.lateIndexes, Memory: 512 << d.IntN(1+d.IntN(7)), MinData: 1, FileBytes: 512 << d.IntN(5)}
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
	if w.backlog != nil {
		w.startSealing()
	}
	if w.plan.size == 1 || w.steward != nil || w.plan.doom != 0 {
		return
	}
	if d.chance(0.8) {
		w.sometimes(d, timeout>>d.IntN(4), w.rot)
	}
	if d.chance(0.4) {
		w.sometimes(d, 20*timeout, w.beginOutage)
	}
}

// rot damages files of the victim. Once all are repaired, another member may become the victim.
func (w *group) rot() {
	p := &w.values
	if !slices.ContainsFunc(w.nodes, p.needsRepair) {
		p.victim = w.drawNode(p.dice)
		p.keeper = nil
	}
	if w.hasKeeper() {
		w.mark("values: several members rot")
		for _, n := range w.members(func(n *node) bool { return n != p.keeper }) {
			n.rot()
		}
	} else if p.keeper == nil && w.hasSecondCopy() {
		p.victim.rot()
	}
}

// hasSecondCopy reports whether a voter beside the victim has its disk. Otherwise the group could not have each value.
// While a disk is lost, the newest slots may have been only there and at the victim. So that voter must then have them too.
func (w *group) hasSecondCopy() bool {
	diskLost := slices.ContainsFunc(w.nodes, (*node).forgetful)
	holdsAll := func(n *node) bool { return !diskLost || n.runs() && n.rep.Status().Last >= w.check.highest }
	others := w.places(func(n *node) bool { return n != w.values.victim && n.intact() && !n.disk.lacksValues() && holdsAll(n) })
	return others&w.membership().Voters != 0
}

// hasLastValues reports whether n may have the only copies of the victim's damaged values. A third member that lags can compute
// them again, unless the victim has dropped a part of the log that it lacks.
func (w *group) hasLastValues(n *node) bool {
	victim := w.values.victim
	if victim == nil || victim == n || victim.hasIntactValues() {
		return false
	}
	logStart := victim.disk.newestSnapshot() + 1
	if victim.runs() {
		logStart = victim.rep.Status().LogStart
	}
	follows := func(o *node) bool { return o != n && o != victim && o.intact() && o.facts.kept+1 >= logStart }
	return len(w.nodes) > 2 && !slices.ContainsFunc(w.nodes, follows)
}

// needsRepair reports whether a member may still depend on the values of the others.
func (p *valuePlan) needsRepair(n *node) bool {
	exposed := n == p.victim || p.keeper != nil && n != p.keeper
	return exposed && (!n.runs() || n.rep.StateDiffers() || n.rep.Paused() || !n.hasSoundValues())
}

// hasKeeper may choose a keeper. It reports whether there is one that has all values of the others, or newer ones.
func (w *group) hasKeeper() bool {
	p := &w.values
	n := p.keeper
	if n == nil && p.dice.chance(0.2) {
		n = w.drawNode(p.dice)
	}
	if n == nil || n == p.victim || len(w.nodes) < 3 || w.miscomputed {
		return false
	}
	if !n.runs() || !n.intact() || n.makesRoom() || n.rep.StateDiffers() || n.rep.Paused() || n.rep.Applied() < w.check.highest {
		return false
	}
	p.keeper = n
	return true
}

func (n *node) rot() {
	d := n.w.values.dice
	for _, f := range n.disk.values.files {
		if f.uses > 0 && d.chance(0.3) {
			n.w.printf("value file %v of member %v rots", f.info.ID, n)
			f.harm(d)
		}
	}
	if d.chance(0.2) {
		n.disk.values.scrub()
	}
	if n.hasIndexedCrowd() && d.chance(0.3) { // the start reads these documents
		n.w.kill(n)
	}
}

func (n *node) hasIndexedCrowd() bool {
	if !n.runs() || n.rep.Paused() || n.machine().store == nil {
		return false
	}
	indexes := n.machine().store.Indexes()
	return len(indexes) > 0 && indexes[0].Docs > searchedKeys
}

// namedFiles returns the value files that the process uses, or that a restart would.
func (n *node) namedFiles() []*valueFile {
	named := namedIn(n.disk.snapshots[n.disk.newestSnapshot()])
	return slices.DeleteFunc(slices.Clone(n.disk.values.files), func(f *valueFile) bool {
		return f.uses == 0 && !slices.ContainsFunc(named, func(l cold.Listed) bool { return l.ID == f.info.ID })
	})
}

func (n *node) hasSoundValues() bool {
	return !slices.ContainsFunc(n.namedFiles(), func(f *valueFile) bool { return f.damaged || f.harmed() })
}

// hasIntactValues reports whether the member could read each of its values, whatever it knows about its files.
func (n *node) hasIntactValues() bool {
	return !slices.ContainsFunc(n.namedFiles(), (*valueFile).lacksBytes)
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

// loadUpToDamage loads as package datadir does. A load that needs a damaged value is repeated up to that step.
func (n *node) loadUpToDamage(id replica.Identity) (rep *replica.Replica, err error) {
	d := &n.disk.values
	d.lateIndexes = n.disk.lacksValues()
	defer func() { d.lateIndexes = false }()
	for stopAt := paxos.Slot(0); ; {
		d.restart()
		d.readAs(replay, func() { rep, err = n.load(id, stopAt) })
		if d.lateIndexes || !errors.As(err, new(*cold.DamageError)) {
			return rep, err
		}
		if rep == nil {
			n.w.mark("values: index needs a damaged value")
			n.w.printf("member %v leaves its indexes for later", n)
			d.lateIndexes = true
			continue
		}
		stopAt = rep.Applied() + 1
		n.w.mark("values: replay needs a damaged value")
		n.w.printf("the replay of member %v stops at slot %d", n, stopAt)
	}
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
		w.mark("values: changed value needs a snapshot")
	}
	if st.Reloading && n.led {
		w.mark("values: leader needs a snapshot")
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
	if isBlock(f.Value) {
		v.of.node.w.mark("values: block read from the disk")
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

// Complete implements cold.Machine.
func (v observedValues) Complete() {
	v.Machine.Complete()
	if v.Failure() == nil {
		v.of.node.w.mark("values: indexes loaded after the start")
		v.of.compare()
	}
}

// Saved implements cold.Machine.
func (v observedValues) Saved() cold.Search {
	return onFind(v.Machine.Saved(), func() { v.of.node.w.mark("values: snapshot serves a peer") })
}

// Rerun implements cold.Machine.
func (v observedValues) Rerun(logOf func(cold.Snapshots) cold.Log) cold.Search {
	return onFind(v.Machine.Rerun(logOf), func() { v.of.node.w.mark("values: log serves a peer") })
}

// onFind returns a search that calls found when it has found a value.
func onFind(search cold.Search, found func()) cold.Search {
	if search == nil {
		return nil
	}
	return func(names []cold.Name) [][]byte {
		values := search(names)
		if slices.ContainsFunc(values, func(value []byte) bool { return value != nil }) {
			found()
		}
		return values
	}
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
		if logged && isBlock(w.values.contentOf(fetches[0])) {
			w.mark("values: logged step waits for a block")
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

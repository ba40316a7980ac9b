package sim

import (
	"fmt"
	"io"
	"runtime/debug"
	"slices"
	"time"

	"diskv/paxos"
	"diskv/replica"
	"diskv/shard"
)

// Options configures a simulation.
type Options struct {
	Seed    uint64
	Ops     int       // number of client operations during the faults
	Groups  bool      // simulates several groups and shardmasters instead of one group
	Light   bool      // simulates a short run of one group, about the clients of all members
	Changes bool      // simulates a short run of one group whose members change
	Leases  bool      // simulates one of these two short runs, with leases and many reads
	Source  bool      // simulates one group without clients that follows a source
	Values  bool      // simulates a shorter run of any of these kinds, with values on disk
	Scripts bool      // simulates a short run whose plain clients send scripts, which members first try as reads
	Proxy   bool      // simulates a light run with applications behind a proxy
	Trace   io.Writer // receives a line for each event, unless nil

	sabotage func(*replica.Output) // breaks the driver, to test the checks
}

// Result describes a run.
type Result struct {
	Seed   uint64
	Plan   string        // description of the random parameters
	Trace  uint64        // fingerprint of all events in order
	Marks  marks         // number of events of each kind
	Time   time.Duration // virtual time
	Events int
	Faults int // number of injected faults, besides those of single messages
	Slots  int // number of chosen slots
	Err    error
}

// world is the whole simulation.
type world struct {
	schedule
	seed         uint64
	ops          int
	light        bool
	changes      bool // see Options.Changes
	aboutLeases  bool // see Options.Leases
	aboutValues  bool // see Options.Values
	aboutScripts bool // see Options.Scripts
	aboutProxy   bool // see Options.Proxy
	load         load
	long         longPlan
	pieces       piecePlan
	backlog      *backlogPlan // nil: the run has no backlogs
	trace        trace
	marks        marks
	faults       int

	calm     bool // the faults have stopped
	calmAt   time.Duration
	sabotage func(*replica.Output)

	groups  []*group // all groups
	stores  []*group // the groups with keys
	clients []*client

	// In runs with several groups.
	masters  *group
	operator *operator
	moves    *moves

	conversion *conversion // nil: all groups form as sharded ones

	keys    []keyUse
	issued  int // number of operations started
	markers int
	history []*operation

	// In runs with one group.
	open     []*request // of plain clients, without an outcome
	waits    []*wait    // that have not ended
	jobs     *ledger
	proxy    *sidecar // nil: none
	archive  *archive // nil: none
	eviction eviction
	hushed   bool // an ambush keeps the clients from starting operations

	follows bool     // see Options.Source
	source  *primary // in such a run

	// In runs with jumping clocks.
	timed  []string        // keys with a time to live
	fields map[string]bool // see isField
	leaps  []timeLeap
}

// The limits in virtual time.
const (
	// maxFaults is the maximum duration of the faults. Remaining operations run without
	// them.
	maxFaults = 30 * time.Second
	// maxSettle is the time limit after the faults. By then each group has a leader, every
	// member is up to date and every client has its answers.
	maxSettle = 20 * time.Second
	// maxOperation extends maxSettle for each operation that remained when the faults
	// stopped.
	maxOperation = 100 * time.Millisecond
	// maxLate is the time after the faults in which older messages still arrive.
	maxLate = time.Second
	// maxFinal is the time limit for all final operations together.
	maxFinal = 5 * time.Second
)

// Run simulates one group, or several. The Result contains any violation or panic.
func Run(o Options) (res Result) {
	if o.Values {
		o.chooseKind()
	}
	if o.Scripts {
		o.chooseScriptedKind()
	}
	o.Light = o.Light || o.Proxy
	if o.Leases {
		o.Light, o.Changes = o.Seed%2 == 0, o.Seed%2 == 1
	}
	w := &world{
		aboutLeases: o.Leases, aboutValues: o.Values, aboutScripts: o.Scripts, aboutProxy: o.Proxy,
		seed: o.Seed, ops: o.Ops, light: o.Light || o.Source || o.Changes, changes: o.Changes, follows: o.Source, marks: marks{},
		trace:    trace{out: o.Trace},
		sabotage: o.sabotage,
	}
	if o.Source {
		w.ops = 0
	}
	if o.hasBacklogs() {
		w.backlog = &backlogPlan{dice: newDice(o.Seed, 18), length: map[string]int{}}
	}
	w.jobs = newLedger(w)
	w.drawLong()
	w.drawPieces()
	if o.Groups {
		w.drawGroups(newDice(o.Seed, 6))
	} else {
		w.add(1, paxos.ServicePlain)
	}
	w.load = w.stores[0].plan.load
	if o.Groups {
		w.drawLoad(newDice(o.Seed, 8))
	}
	defer w.close()
	defer func() {
		res = Result{
			Seed: o.Seed, Plan: w.plans(), Trace: w.trace.sum, Marks: w.marks,
			Time: w.now, Events: w.done, Faults: w.faults, Slots: w.slots(),
		}
		switch p := recover().(type) {
		case nil:
		case violation:
			res.Err = fmt.Errorf("seed %d, at %v: %s", w.seed, w.now, p)
		default:
			res.Err = fmt.Errorf("seed %d, at %v: panic: %v\n%s", w.seed, w.now, p, debug.Stack())
		}
	}()
	w.printf("seed %d: %v", o.Seed, w.plans())
	w.build()
	each(w.stores, (*group).startValues)
	if o.Source {
		w.followSource()
		return res
	}
	w.suffer()
	if g := w.groups[0]; g.doomed {
		g.standStill()
	} else {
		w.settle()
		w.finalOperations()
		if !w.light {
			w.groups[0].hangWhileIdle()
			w.tolerate()
		}
	}
	w.checkHistory()
	if w.moves == nil {
		w.groups[0].crossDamage()
	}
	w.groups[0].rollback.run()
	if w.moves != nil {
		w.disaster(newDice(o.Seed, 11))
	}
	return res
}

// close ends the coroutines of the replicas.
func (w *world) close() {
	for _, g := range w.groups {
		for _, n := range g.hosts {
			if n.runs() {
				n.rep.Close()
			}
		}
	}
}

// jumps reports whether wall clocks jump in this run. Timekeepers check their keys then, so
// eviction must not remove these.
func (w *world) jumps() bool { return !w.light && newDice(w.seed, 10).chance(0.5) }

// suffer runs the first phase, in which clients work while faults happen.
func (w *world) suffer() {
	for _, g := range w.groups {
		g.startFaults()
		g.startOptionSlips()
		g.startDoom()
		g.startSteward()
		g.startRollback()
		g.startCramping()
		g.startHangs()
		g.startFilling()
		g.startStarving()
	}
	each(w.stores, (*group).startTimeLimit)
	each(w.stores, (*group).startCongestion)
	each(w.stores, (*group).startFeed)
	each(w.stores, (*group).startLeases)
	if w.jumps() {
		for _, g := range w.groups {
			g.startClockFaults()
		}
		w.startTimekeepers()
	}
	g := w.groups[0]
	over := func() bool { return w.issued >= w.ops || g.doomed && w.now > g.doomAt+maxDoomed }
	if w.moves != nil {
		w.startMoves()
	} else {
		w.runUntil(maxFinal, func() bool { return !w.light || g.leader() != nil }) // light runs have few operations to spare
		g.startPlainClients()
		g.startArchive()
		if w.aboutProxy {
			g.startProxy()
		}
		w.startEviction()
	}
	switch {
	case w.changes:
		g.sufferChanges()
		w.issued = w.ops
	case w.light:
		g.ambushClients(lightAmbushes, func() bool { return w.now < maxFaults })
		w.issued = w.ops
	case w.moves == nil && g.plan.size > 1 && g.plan.doom == 0 && newDice(w.seed, 14).chance(0.2):
		g.ambushClients(w.ops, func() bool { return w.now < maxFaults && !over() })
	}
	w.runUntil(maxFaults-w.now, over)
}

// plans describes the random parameters of all groups.
func (w *world) plans() string {
	s := w.groups[0].plan.String()
	if w.long.share > 0 {
		s += fmt.Sprintf(", %.1f%% long commands", 100*w.long.share)
	}
	if w.pieces.bytes > 0 {
		s += fmt.Sprintf(", pieces from %d bytes", w.pieces.bytes)
	}
	for _, g := range w.groups[1:] {
		s += "\n" + g.name() + g.plan.String()
	}
	return s
}

// add adds a group.
func (w *world) add(id shard.GroupID, service paxos.Service) {
	g := newGroup(w, id, service)
	w.groups = append(w.groups, g)
	if service == paxos.ServiceShardmaster {
		w.masters = g
	} else {
		w.stores = append(w.stores, g)
	}
}

// slots returns the number of chosen slots.
func (w *world) slots() int {
	n := 0
	for _, g := range w.groups {
		n += int(g.check.through)
	}
	return n
}

// build creates and starts the members and the clients.
func (w *world) build() {
	w.addKeys(commonKeys...)
	if w.moves != nil {
		w.addKeys(commonKeys...)
	} else {
		w.addKeys(keyBank, keyBank)
	}
	if d := newDice(w.seed, 13); w.moves == nil && !w.follows && !w.jumps() && d.chance(0.3) {
		w.eviction = w.drawEviction(d)
		w.addKeys(slices.Repeat([]byte{keyCache}, cacheKeys)...)
	}
	if w.backlog != nil {
		w.addKeys(keyBacklog)
		w.load.plain = max(w.load.plain, 1)
		w.load.workers = max(w.load.workers, 1)
	}
	for _, g := range w.groups {
		g.build()
	}
	for i := range w.load.clients {
		c := newClient(w, i)
		w.clients = append(w.clients, c)
		w.after(c.dice.around(50*time.Millisecond), c.run)
	}
}

// commonKeys lists the kinds of the keys that every run has.
var commonKeys = []byte{keyRegister, keyRegister, keyRegister, keyCounter, keyList, keyList, keyVolatile}

// addKeys adds keys of the given kinds.
func (w *world) addKeys(kinds ...byte) {
	for _, kind := range kinds {
		w.keys = append(w.keys, keyUse{kind: kind, number: 1000 * len(w.keys)})
		w.keys[len(w.keys)-1].renew()
	}
}

// runUntil runs the simulation until done reports true, but at most for limit. It reports
// whether done returned true.
func (w *world) runUntil(limit time.Duration, done func() bool) bool {
	end := w.now + limit
	for w.now < end {
		if done() {
			return true
		}
		if !w.next() {
			return done()
		}
	}
	return false
}

// sleep runs the simulation for a time.
func (w *world) sleep(d time.Duration) {
	over := false
	w.after(d, func() { over = true })
	w.runUntil(never-w.now, func() bool { return over })
}

// settle stops the faults and waits until the groups have recovered.
func (w *world) settle() {
	w.stopFaults()
	limit := maxSettle + time.Duration(max(0, w.ops-w.issued))*maxOperation + w.placementDelay() + w.roomDelay() + w.hangDelay() + w.uploadDelay()
	end := w.now + limit
	if w.changesMembers() && w.runUntil(limit, w.whole) {
		each(w.groups, (*group).dismissFormer) // their clients would wait for ever
	}
	if !w.runUntil(end-w.now, w.settled) {
		w.fail("%v after the faults have stopped: %s", limit, w.state())
	}
	each(w.groups, (*group).dismissFormer)
	each(w.groups, (*group).proveOrders)
	if w.aboutValues {
		each(w.stores, (*group).settleValues)
		w.runUntil(maxFinal, w.whole)
	}
	each(w.clients, (*client).forgetFormer)
}

// stopFaults ends the first phase.
func (w *world) stopFaults() {
	w.printf("the faults stop")
	w.calm, w.calmAt = true, w.now
	w.finishRollOut()
	for _, g := range w.groups {
		g.calmDown()
	}
	if w.moves != nil && len(w.moves.configs) == 1 && w.conversion == nil {
		w.operator.tell(w.operator.join(w.stores[0]))
	}
}

// settled reports whether every group has recovered, and no client waits.
func (w *world) settled() bool {
	for _, c := range w.clients {
		if c.op != nil || !c.idle {
			return false
		}
	}
	return w.now > w.calmAt+maxLate && w.answeredAll() && w.whole()
}

// whole reports whether every group agrees, and every shard is at its owner.
func (w *world) whole() bool {
	return !slices.ContainsFunc(w.groups, func(g *group) bool { return !g.agreed() }) && (w.moves == nil || w.moves.settled())
}

// becomesWhole waits for that after the groups have settled. A member may learn only now that its state is wrong, and have to make room for a copy.
func (w *world) becomesWhole() bool {
	if w.runUntil(maxFinal, w.whole) {
		return true
	}
	return w.runUntil(w.roomDelay(), w.whole)
}

// finalOperations reads and writes every key once more. The groups have recovered, so each
// operation must succeed quickly.
func (w *world) finalOperations() {
	if g := w.groups[0]; w.moves == nil {
		if w.aboutProxy {
			g.finishProxy()
		}
		g.finishArchive()
		g.awaitNoPieces()
		g.feedWorkers()
		g.countJobs()
		if !w.changes || g.steward.dice.chance(0.15) { // these take a fifth of a short run
			g.useEveryMember()
			g.runLongCommandAlone()
		}
	}
	c := w.clients[0]
	var ops []*operation
	keys := make(map[string]bool)
	for _, op := range w.history {
		if !keys[op.key] && op.key[0] != keyTimed && op.modelled() {
			keys[op.key] = true
			ops = append(ops, &operation{key: op.key})
			if op.key[0] == keyRegister {
				ops = append(ops,
					&operation{key: op.key, verb: verbPut, arg: w.marker(c.dice)},
					&operation{key: op.key})
			}
		}
	}
	// A client may follow one redirection to the leader. With several groups, it may ask
	// all of them before one knows the owner of the shard.
	most := 2
	if w.moves != nil {
		most = len(w.stores) + 3
	}
	check := func(op *operation) {
		// The group may find out only now that its leader has a wrong state.
		if (op.tries > most || op.ret == never) && !c.at.miscomputed {
			w.fail("after the faults have stopped, %v took %d attempts", op, op.tries)
		}
	}
	if !w.finish(ops, maxFinal, check) || !w.becomesWhole() {
		w.fail("%v after the group has settled, operations are left, or members do not agree: %s", maxFinal, w.state())
	}
	if w.moves != nil {
		w.moves.checkPlaces()
	}
	for _, g := range w.groups {
		for _, n := range g.nodes {
			n.machine().compare()
		}
	}
}

// finish runs operations one after the other in the first client, and reports whether all
// of them ended in time. It calls check for each operation, unless check is nil.
func (w *world) finish(ops []*operation, within time.Duration, check func(*operation)) bool {
	c := w.clients[0]
	var next func()
	next = func() {
		if len(ops) == 0 {
			return
		}
		op := ops[0]
		op.then = func(op *operation) {
			if check != nil {
				check(op)
			}
			ops = ops[1:]
			next()
		}
		w.record(op)
		c.begin(op)
	}
	next()
	return w.runUntil(within, func() bool { return len(ops) == 0 })
}

func (w *world) state() string {
	s := ""
	for _, c := range w.clients {
		if c.op != nil {
			s += fmt.Sprintf("\n  client %d waits for %v, attempt %d", c.id, c.op, c.op.tries)
		}
	}
	for _, q := range w.open {
		s += fmt.Sprintf("\n  member %d has not answered %v of %v", q.at.id, q.op, q.op.call)
	}
	for _, t := range w.waits {
		s += fmt.Sprintf("\n  member %d: %v waits since %v; stalled: %v", t.at.id, t.request.op, t.request.op.call, t.stalled())
	}
	for _, g := range w.groups {
		s += g.state()
	}
	return s
}

// violation is the panic that ends a run.
type violation string

// fail ends the run, unless a roll-back has ended the rules.
func (w *world) fail(format string, args ...any) {
	if !w.unchecked() {
		panic(violation(fmt.Sprintf(format, args...)))
	}
}

// must returns v. An error ends the run, because the simulation damages no bytes.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// repeat calls do after each pause, until the faults stop.
func (w *world) repeat(pause func() time.Duration, do func()) {
	w.after(pause(), func() {
		if !w.calm {
			do()
			w.repeat(pause, do)
		}
	})
}

// sometimes calls do at random times with the given mean interval, until the faults stop.
func (w *world) sometimes(d dice, mean time.Duration, do func()) {
	w.repeat(func() time.Duration { return d.around(mean) }, do)
}

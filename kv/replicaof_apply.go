package kv

import (
	"errors"
	"strings"

	"diskv/internal/redis/deeppaths"
	"diskv/internal/redis/script"
	"diskv/internal/redis/valkeyjson"
	"diskv/internal/release"
	"diskv/internal/state/upstream"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/program"
	"diskv/kv/internal/request"
	"diskv/kv/internal/search"
	"diskv/kv/internal/work"
)

// The store is the [replicaHost] of its own link.

var errStepKind = errors.New("decode step: invalid step")

// applyStep executes an [upstream.Step], and returns its refusal or nothing.
func (s *Store) applyStep(encoded []byte) (refusal string) {
	step, err := upstream.DecodeStep(encoded)
	if err == nil && (step.Databases > MaxDatabases || step.Kind == upstream.Switch && step.Offset >= MaxDatabases) {
		err = request.ErrDatabase
	}
	if err == nil && step.Kind == upstream.Discard && !s.has(release.CopyFromDisk) {
		err = errStepKind
	}
	if err != nil {
		return "ERR malformed command in the log: " + err.Error()
	}
	taken, refusal := s.replicaOf.apply(&step, s.level, command.AddSaturated(s.now(), s.wallOffset), s)
	if st := &s.replicaOf.link; taken {
		s.space.AddEffect(st.Link<<48 ^ st.Steps<<8 ^ uint64(st.Offset)<<20 ^ uint64(st.Phase))
	}
	return refusal
}

// prefetchedUnits is the number of units whose keys are prefetched together.
const prefetchedUnits = 64

// applyUnits executes the units of a step in a store, which is s or its staged copy. It keeps the
// selected database and the offset up to date, and ends before the first unit that fails.
func (s *Store) applyUnits(into *Store, step *upstream.Step, db *uint8, offset *int64) *linkError {
	var keys [][]byte
	paused := into.work
	for i := range step.Units {
		if i%prefetchedUnits == 0 {
			keys = appendFirstKeys(keys[:0], step.Units[i:min(i+prefetchedUnits, len(step.Units))])
			into.caches.prefetch.keys(&into.space.DBs[*db], keys, 1)
		}
		u := &step.Units[i]
		if len(u.Commands) > 0 {
			cmd := Command{MaxValue: step.MaxValue, Databases: step.Databases, DB: *db, User: Member, NoTouch: true, FromSource: true}
			if o := into.executeFromSource(&cmd, u.Commands, s.lacksRoom(into)); o != nil {
				return o
			}
			*db = into.call.DB.Number
		}
		*offset += int64(u.Length)
		if p := &into.pausing; p.pause != nil && into.work-paused > int64(p.interval) {
			paused, p.ruined = into.work, !p.pause()
		}
		if into.pausing.ruined {
			return &linkError{text: "the command was dropped"}
		}
	}
	return nil
}

func appendFirstKeys(keys [][]byte, units []upstream.Unit) [][]byte {
	for _, u := range units {
		if len(u.Commands) > 0 && len(u.Commands[0]) > 1 {
			keys = append(keys, u.Commands[0][1])
		}
	}
	return keys
}

// executeFromSource executes commands of the source, all of them or none. full means that the group has no memory
// left.
func (s *Store) executeFromSource(cmd *Command, commands [][][]byte, full bool) (o *linkError) {
	defer s.endCommand()
	if s.has(release.ModuleStreams) {
		cmd.FromValkey = valkeyjson.Unmark(commands)
	}
	if s.has(release.DeepPaths) {
		cmd.DeepPaths = deeppaths.Unmark(commands)
	}
	a := &s.admitted
	*a = admission{}
	if len(commands) == 1 {
		o = admitFromSource(&a.Admission, commands[0], s.level, full, s.pausing.pause)
	} else {
		o = a.admitAllFromSource(commands, s.level, full, s.pausing.pause)
	}
	if o != nil {
		return o
	}
	cmd.Args, s.decoded.Audience = commands[0], 0
	c := s.newCall(s.discarded[:0], s.now(), s.now())
	c.Logged = true
	s.start(c, cmd, a)
	if text := errorText(c.Out); text != "" {
		return refused(c.Args, text)
	}
	return nil
}

// admitAllFromSource makes the zero a the admission of a transaction.
func (a *admission) admitAllFromSource(commands [][][]byte, level release.Level, full bool, pause func() bool) *linkError {
	a.Spec, a.Transaction = transactionSpec, &request.Transaction{Commands: make([]request.Part, len(commands))}
	pace := request.Pacer{Pause: pause}
	for i, args := range commands {
		pace.Step()
		part := &a.Transaction.Commands[i]
		part.Args = args
		if o := admitFromSource(&part.Admission, args, level, full, pause); o != nil {
			return o
		}
		a.Include(&part.Admission)
	}
	return nil
}

// admitFromSource admits one command into the zero a. A source has no say in users and settings.
func admitFromSource(a *request.Admission, args [][]byte, level release.Level, full bool, pause func() bool) *linkError {
	r, refusal := commands.Resolve(args)
	switch {
	case r.Named == nil || refusal == "" && (!command.Runs(r.Spec) || r.Spec.Flags&(Admin|NoMulti) != 0 || level < r.Spec.Level()):
		return &linkError{"diskv lacks the command " + upstream.Describe(args) + ": stop its use at the source, and delete its keys there", true}
	case refusal == "":
		refusal = a.AdmitAs(commands, r.Spec, args, &request.Pacer{Pause: pause})
	}
	if refusal == "" && (a.Grows || a.MayGrow) && full && level >= release.LenientFollowing {
		return lackOfMemory(args)
	}
	if refusal == "" && a.Grows && full {
		refusal = OutOfMemory
	}
	if refusal != "" {
		return refused(args, refusal)
	}
	return nil
}

// linkError is the reason why the group refuses something of its source.
type linkError struct {
	text string
	// lasting means that no setting mends the cause. The stream cannot pass that place, so the group
	// needs a new full copy.
	lasting bool
}

// limitRemedies has the refusals that a setting mends, with the remedy if the words of Redis lack it.
var limitRemedies = map[string]string{
	OutOfMemory: " Raise --max-memory, or maxmemory", command.ErrDBIndex: ": raise --databases",
	command.ErrValueTooLarge: "", work.ErrTimeLimit: "", work.ErrMemory: "",
}

// refused describes the refusal of a source's command.
func refused(args [][]byte, refusal string) *linkError {
	remedy, mendable := limitRemedies[refusal]
	if strings.HasSuffix(refusal, deeppaths.ErrDoubt) {
		remedy = ": give the user +info +config|get"
		mendable = true // the next connection marks the edit anew
	}
	return &linkError{upstream.Describe(args) + " was refused: " + strings.TrimPrefix(refusal, "ERR ") + remedy, !mendable}
}

func (s *Store) newCopy() *Store {
	staged := New()
	staged.useValues(s.values)
	staged.level = s.level
	staged.space.Slot = s.space.Slot
	staged.logTime = s.logTime
	return staged
}

func (s *Store) applyLive(step *upstream.Step, db *uint8, offset *int64) *linkError {
	return s.applyUnits(s, step, db, offset)
}

// stage executes the commands of a step in the copy, as a part of the present slot.
func (s *Store) stage(step *upstream.Step) (refusal string) {
	into := s.replicaOf.staged
	into.level = s.level
	into.setup.settings = s.setup.settings
	into.workingMemory = s.workingMemory
	into.space.Slot = s.space.Slot
	into.logTime = s.logTime
	into.wallOffset = s.wallOffset
	into.setup.settings.Events = 0
	into.indexLimits.group = (*storeEnv)(s)
	if s.has(release.GrownValues) && s.workingMemory > 0 { // the header of a filter allocates all layers at once
		into.workingMemory = max(s.workingMemory, s.memoryLimit-s.resident())
	}
	into.takeProgress(s)
	o := s.applyUnits(into, step, &s.replicaOf.link.Copy.DB, new(int64))
	s.takeProgress(into)
	into.stall = stall{}
	if o != nil {
		return "in the full copy, " + o.text + s.oldDataRemedy(o)
	}
	return ""
}

// takeProgress continues the slot that another store has worked on.
func (s *Store) takeProgress(from *Store) {
	s.space.Effects, s.drawnInBatch = from.space.Effects, from.drawnInBatch
	s.work = from.work
	s.stall = from.stall
	s.pausing = from.pausing
}

// switchSpec runs the switch like a command, which gives it a budget, an undo and all reports of changes.
var switchSpec = command.WithRun(Spec{Name: "replicaof", Flags: Write}, takeCopy)

// switchToCopy replaces the keys and the libraries by those of the copy, and adds its scripts.
func (s *Store) switchToCopy(step *upstream.Step) (refusal string) {
	return s.replaceKeys(switchSpec, step)
}

// replaceKeys runs switchSpec or discardSpec.
func (s *Store) replaceKeys(spec *Spec, step *upstream.Step) (refusal string) {
	defer s.endCommand()
	c := s.newCall(s.discarded[:0], s.now(), s.now())
	c.Logged = true
	s.start(c, &Command{MaxValue: step.MaxValue, User: Member, FromSource: true}, &admission{Spec: spec})
	if text := errorText(c.Out); text != "" {
		return "the full copy cannot replace the data: " + text
	}
	return ""
}

// discardSpec is the same for the step that drops the old keys.
var discardSpec = command.WithRun(Spec{Name: "replicaof", Flags: Write}, func(c *command.Call) {
	storeOf(c).feed.end()
	c.Space.TakeOver(new(keyspace.NewSpace()))
	storeOf(c).indexes.TakeOver(new(search.Set), c.Space)
	c.OK()
})

func (s *Store) discardKeys(step *upstream.Step) (refusal string) {
	return s.replaceKeys(discardSpec, step)
}

func takeCopy(c *command.Call) {
	s := storeOf(c)
	var libraries []*script.Library
	for l := range s.replicaOf.staged.programs.Libraries {
		libraries = append(libraries, loadLibrary(c, []byte(l.Source))) // a library belongs to the engine that has loaded it
		if len(c.Out) > 0 || !c.Going() {
			break
		}
	}
	for each := range s.replicaOf.staged.programs.Scripts { // before Redis 7 the stream has EVALSHA
		keep(c, each, program.Loaded)
		if !c.Going() {
			break
		}
	}
	if len(c.Out) > 0 {
		return
	}
	if changePrograms(c, func(e *program.Edit) error { return e.Restore(libraries, program.Flush) }) {
		s.feed.end() // the replicas of this group need a full copy too
		c.Space.TakeOver(&s.replicaOf.staged.space)
		s.indexes.TakeOver(&s.replicaOf.staged.indexes, c.Space)
		c.OK()
	}
}

// A link that stops leaves the group behind its source until an operator comes. So from the level
// [release.LenientFollowing] on it stops only where the source's own replica would have other data.

// IgnoresCap reports whether maxmemory is without effect. The source decides what is evicted, and counts its
// memory in its own way, so the same number would refuse a full cache.
func (s *Store) IgnoresCap() bool { return s.replicaOf.following() }

// failedAtSourceToo reports whether a script of a source has failed for a reason of its own. A Redis before 7.0
// may pass on such a script, because its writes before the error stay.
func failedAtSourceToo(c *command.Call, failure string) bool {
	if !c.Has(release.LenientFollowing) || failure == "" {
		return false
	}
	for limit := range limitRemedies {
		if strings.Contains(failure, strings.TrimPrefix(limit, "ERR ")) {
			return false
		}
	}
	return !strings.Contains(failure, errUnknownInScript)
}

// lacksRoom reports whether the group has no memory for more data of its source in a store, which is s or its
// staged copy. A copy must fit alone. Beside the old data it may pass the limit a little, because the old data
// does not change meanwhile.
func (s *Store) lacksRoom(into *Store) bool {
	if into == s || !s.has(release.LenientFollowing) {
		return s.full(0)
	}
	return s.full(s.memoryLimit/5*2) || s.memoryLimit > 0 && s.replicaOf.stagedResident() > s.memoryLimit
}

// lackOfMemory refuses a command for which the group has no room.
func lackOfMemory(args [][]byte) *linkError {
	return &linkError{text: upstream.Describe(args) + " was refused: " + upstream.NoMemory}
}

// oldDataRemedy completes the problem of a full copy that has no room beside the old data.
func (s *Store) oldDataRemedy(o *linkError) string {
	if !strings.HasSuffix(o.text, upstream.NoMemory) || s.space.Keys == 0 || s.replicaOf.stagedResident() > s.memoryLimit {
		return ""
	}
	return upstream.Crowded
}

package replication

import (
	"errors"
	"strings"

	"diskv/internal/redis/deeppaths"
	"diskv/internal/redis/valkeyjson"
	"diskv/internal/release"
	"diskv/internal/state/upstream"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/request"
	"diskv/kv/internal/work"
)

// A link that stops leaves the group behind its source until an operator comes. So from the level
// [release.LenientFollowing] on it stops only where the source's own replica would have other data.

// Target executes the commands of one step, on the live keys or in the copy.
type Target interface {
	// Prefetch loads keys of a database into the cache of the CPU.
	Prefetch(db uint8, keys [][]byte)
	// Execute runs an admitted command or transaction.
	Execute(cmd *request.Command, a *request.Admission) Outcome
	// Pause lets the member do other things, if that is due. It returns false if the member has dropped the command.
	Pause() (going bool)
}

// Outcome is the result of [Target.Execute].
type Outcome struct {
	DB      uint8    // that is selected afterwards
	Failure string   // the text of an error reply; empty after success
	Last    [][]byte // the last command that has begun
}

// unitRunner admits the units of a step, and passes them to a target.
type unitRunner struct {
	at     StepFacts
	target Target
	full   func() bool // reports whether the target gets no more memory

	// Of the present unit. Fields need no allocation.
	cmd      request.Command
	admitted request.Admission
}

// prefetchedUnits is the number of units whose keys are prefetched together.
const prefetchedUnits = 64

// run executes the units. It keeps the selected database and the offset up to date, and ends before the first unit that fails.
func (r *unitRunner) run(step *upstream.Step, db *uint8, offset *int64) *linkError {
	var keys [][]byte
	for i := range step.Units {
		if i%prefetchedUnits == 0 {
			keys = appendFirstKeys(keys[:0], step.Units[i:min(i+prefetchedUnits, len(step.Units))])
			r.target.Prefetch(*db, keys)
		}
		u := &step.Units[i]
		if len(u.Commands) > 0 {
			r.cmd = sourceCommand(step.MaxValue, step.Databases, *db)
			selected, failure := r.execute(u.Commands)
			if failure != nil {
				return failure
			}
			*db = selected
		}
		*offset += int64(u.Length)
		going := r.target.Pause()
		if !going {
			return &linkError{text: "the command was dropped"}
		}
	}
	return nil
}

func sourceCommand(maxValue uint32, databases, db uint8) request.Command {
	return request.Command{MaxValue: maxValue, Databases: databases, DB: db, User: request.Member, NoTouch: true, FromSource: true}
}

// Execute executes one command of another server in a database, without a link and without a memory limit.
func Execute(target Target, at StepFacts, db uint8, args [][]byte) error {
	r := unitRunner{at: at, target: target, full: func() bool { return false }, cmd: sourceCommand(0, keyspace.MaxDatabases, db)}
	_, failure := r.execute([][][]byte{args})
	if failure != nil {
		return errors.New(failure.text)
	}
	return nil
}

// Refusal returns the error of [Execute] for a command that was refused.
func Refusal(args [][]byte, refusal string) error { return errors.New(refused(args, refusal).text) }

func appendFirstKeys(keys [][]byte, units []upstream.Unit) [][]byte {
	for _, u := range units {
		if len(u.Commands) > 0 && len(u.Commands[0]) > 1 {
			keys = append(keys, u.Commands[0][1])
		}
	}
	return keys
}

// execute executes the commands of a unit, all of them or none. It returns the database that they have selected.
func (r *unitRunner) execute(commands [][][]byte) (db uint8, failure *linkError) {
	full := r.full()
	if r.at.Level >= release.ModuleStreams {
		r.cmd.FromValkey = valkeyjson.Unmark(commands)
	}
	if r.at.Level >= release.DeepPaths {
		r.cmd.DeepPaths = deeppaths.Unmark(commands)
	}
	r.admitted = request.Admission{}
	if len(commands) == 1 {
		failure = r.admit(&r.admitted, commands[0], full)
	} else {
		failure = r.admitTransaction(&r.admitted, commands, full)
	}
	if failure != nil {
		return 0, failure
	}
	r.cmd.Args = commands[0]
	outcome := r.target.Execute(&r.cmd, &r.admitted)
	if outcome.Failure != "" {
		return 0, refused(outcome.Last, outcome.Failure)
	}
	return outcome.DB, nil
}

// admitTransaction makes the zero a the admission of a transaction.
func (r *unitRunner) admitTransaction(a *request.Admission, commands [][][]byte, full bool) *linkError {
	a.Spec, _ = r.at.Commands.Lookup([]byte("diskv.exec"))
	a.Transaction = &request.Transaction{Commands: make([]request.Part, len(commands))}
	pace := request.Pacer{Pause: r.at.Pause}
	for i, args := range commands {
		pace.Step()
		part := &a.Transaction.Commands[i]
		part.Args = args
		if failure := r.admit(&part.Admission, args, full); failure != nil {
			return failure
		}
		a.Include(&part.Admission)
	}
	return nil
}

// admit admits one command into the zero a.
func (r *unitRunner) admit(a *request.Admission, args [][]byte, full bool) *linkError {
	resolved, refusal := r.at.Commands.Resolve(args)
	if resolved.Named == nil || refusal == "" && !takesFromSource(resolved.Spec, r.at.Level) {
		return &linkError{"diskv lacks the command " + upstream.Describe(args) + ": stop its use at the source, and delete its keys there", true}
	}
	if refusal == "" && command.LevelWith(resolved.Spec, len(args)) > max(r.at.Level, release.RelaxedArity) {
		refusal = command.WrongArguments(resolved.Spec.Name)
	}
	if refusal == "" {
		refusal = a.AdmitAs(r.at.Commands, resolved.Spec, args, &request.Pacer{Pause: r.at.Pause})
	}
	switch {
	case refusal != "":
		return refused(args, refusal)
	case full && (a.Grows || a.MayGrow) && r.at.Level >= release.LenientFollowing:
		return &linkError{text: upstream.Describe(args) + " was refused: " + upstream.NoMemory}
	case full && a.Grows:
		return refused(args, command.OutOfMemory)
	}
	return nil
}

// takesFromSource reports whether a source may send a command. It has no say in users and settings.
func takesFromSource(spec *command.Spec, level release.Level) bool {
	return command.Runs(spec) && spec.Flags&(command.Admin|command.NoMulti) == 0 && level >= spec.Level()
}

// linkError is the reason why the group refuses something of its source.
type linkError struct {
	text string
	// lasting means that no setting fixes the cause. The stream cannot pass that place, so the group
	// needs a new full copy.
	lasting bool
}

// limitRemedies has the refusals that a setting fixes, with the remedy if the words of Redis lack it.
var limitRemedies = map[string]string{
	command.OutOfMemory: " Raise --max-memory, or maxmemory", command.ErrDBIndex: ": raise --databases",
	command.ErrValueTooLarge: "", work.ErrTimeLimit: "", work.ErrMemory: "",
}

// refused describes the refusal of a source's command.
func refused(args [][]byte, refusal string) *linkError {
	remedy, fixable := limitRemedies[refusal]
	if strings.HasSuffix(refusal, deeppaths.ErrDoubt) {
		remedy = ": give the user +info +config|get"
		fixable = true // the next connection marks the edit anew
	}
	return &linkError{upstream.Describe(args) + " was refused: " + strings.TrimPrefix(refusal, "ERR ") + remedy, !fixable}
}

// NamesLimit reports whether the error of a script contains a refusal that comes from a limit of this group.
func NamesLimit(failure string) bool {
	for limit := range limitRemedies {
		if strings.Contains(failure, strings.TrimPrefix(limit, "ERR ")) {
			return true
		}
	}
	return false
}

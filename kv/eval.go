package kv

import (
	"slices"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/script"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/exec"
	"diskv/kv/internal/program"
	"diskv/kv/internal/work"
)

// scriptSubcommands are the subcommands of SCRIPT.
var scriptSubcommands = command.Group("scripting", []command.Entry{
	{Name: "exists", Arity: -3, Flags: ReadOnly | NoScript | command.StoredPrograms, Run: scriptExists,
		Syntax: "sha1...", Tips: "request_policy:all_shards response_policy:agg_logical_and",
		Since: "2.6.0", Complexity: "O(N) where N is the number of digests.", Summary: "Tell which scripts the group has"},
	{Name: "flush", Arity: -2, Flags: Write | command.NoData | NoScript | command.StoredPrograms, Run: scriptFlush,
		Syntax: "[ASYNC|SYNC]", Tips: "request_policy:all_nodes response_policy:all_succeeded",
		Since: "2.6.0", Complexity: "O(1)", Summary: "Remove all scripts of the group"},
	{Name: "help", Arity: 2, Flags: ReadOnly | Loading | Stale, Run: scriptHelp,
		Since: "5.0.0", Complexity: "O(1)", Summary: "Show the subcommands"},
	{Name: "kill", Arity: 2, Flags: ReadOnly | NoScript, Run: kill,
		Tips: "request_policy:all_shards response_policy:one_succeeded", Since: "2.6.0", Complexity: "O(1)", Summary: "Answer that no script is running"},
	{Name: "load", Arity: 3, Flags: Write | command.NoData | DenyOOM | NoScript | command.StoredPrograms, Run: scriptLoad, Idle: command.InAnyForm,
		Syntax: "script", Tips: "request_policy:all_nodes response_policy:all_succeeded",
		Since: "2.6.0", Complexity: "O(N) where N is the length of the script.", Summary: "Store a script for EVALSHA"},
	{Name: "show", Arity: 3, Flags: ReadOnly | NoScript | command.StoredPrograms, Run: scriptShow, Reply: command.OneValue, Level: release.ValkeyScripting,
		Syntax: "sha1", Since: "8.0.0", Complexity: "O(N) where N is the length of the script.", Summary: "Return the source of a stored script"},
})

// scriptUsage describes the subcommands. Feature level 0.1 lacks the last one.
var scriptUsage = []string{
	"EXISTS <sha1> [<sha1> ...]", "    Tell which scripts the group has.",
	"FLUSH [ASYNC|SYNC]", "    Remove all scripts of the group.",
	"KILL", "    Answer NOTBUSY: its budget ends every script.",
	"LOAD <script>", "    Store a script for EVALSHA.",
	"SHOW <sha1>", "    Return the source of a stored script.",
}

// scriptHelp implements SCRIPT HELP.
func scriptHelp(c *command.Call) {
	usage := scriptUsage
	if !c.Has(release.ValkeyScripting) {
		usage = usage[:len(usage)-2]
	}
	command.Help("SCRIPT", slices.Clip(usage)...)(c)
}

// eval implements EVAL and EVAL_RO script numkeys [key ...] [arg ...].
func eval(c *command.Call) {
	if !countsKeys(c, command.ErrNotInteger) || c.Checking() {
		return
	}
	sha := storeOf(c).scripting.names.Of(c.Args[1], c.Budget.Pass)
	if leavesScriptsToLog(c) && !c.LowDisk && storeOf(c).programs.Script(sha) == nil {
		c.NeedLog() // which stores it
		return
	}
	defer limitScript(c, sha).End()
	s, known := compile(c, sha, c.Args[1])
	if s == nil {
		return
	}
	if known {
		if goesOn := noteCall(c, s); !goesOn {
			return
		}
	}
	onlyReads := !c.Spec.IsWrite() || c.Mode.IsDry() && !leavesScriptsToLog(c)
	if !known && !onlyReads && mayKeepSource(c) {
		keep(c, s, program.Evaluated)
	} else if !known && !c.Logged && onlyReads {
		storeOf(c).scripting.read.Add(storeOf(c).programs, s)
	}
	runScript(c, s)
}

// leavesScriptsToLog reports whether a call is a dry run that knows only the scripts of the group, because the log can store new ones.
func leavesScriptsToLog(c *command.Call) bool { return c.Mode.IsDry() && !exec.Of(c).Way().AtReplica }

// mayKeepSource reports whether the disks let EVAL store its script. A worker that gets NOSCRIPT would otherwise put the
// whole source into the log for each job. A refusal of the call undoes the storing.
func mayKeepSource(c *command.Call) bool {
	return !c.LowDisk || c.Logged && c.Has(release.DrainingWorkers)
}

// evalSHA implements EVALSHA and EVALSHA_RO sha1 numkeys [key ...] [arg ...].
func evalSHA(c *command.Call) {
	if !countsKeys(c, command.ErrNotInteger) || c.Checking() {
		return
	}
	sha := lowerName(c.Args[1])
	defer limitScript(c, sha).End()
	s := findScript(c, sha)
	if s == nil {
		c.Fail("NOSCRIPT No matching script. Please use EVAL.")
		return
	}
	if goesOn := noteCall(c, s); goesOn {
		runScript(c, s)
	}
}

// noteCall protects a known script from eviction, and returns false if that has ended a trial. Only the log can change the order of
// eviction, so a trial gives way to one logged call when evictions are near. A call that cannot use the log leaves that to its
// member (see [Store.TakeScriptUses]), which keeps a copy meanwhile.
//
// Like a penalty, the note is outside the journal: it is no write, and also holds for a call that is undone.
func noteCall(c *command.Call, called *script.Script) (goesOn bool) {
	s := storeOf(c)
	kind, awaits := s.programs.AwaitsCall(called.SHA)
	switch {
	case !awaits || !c.Has(release.KeptScripts):
	case c.Logged:
		s.programs = s.programs.Called(called.SHA)
		c.Budget.Pass(work.Program)
	case !s.programs.Crowded(kind, roomFor(c, kind)):
	case leavesScriptsToLog(c) && c.Mode == command.Trial && !c.LowDisk:
		c.NeedLog()
		return false
	default:
		s.scripting.noteUse(called.SHA)
		if s.scripting.read.Get(s.programs, called.SHA) == nil {
			s.scripting.read.Add(s.programs, called)
		}
	}
	return true
}

// findScript returns a script of the group, for a read-only command outside the log also one of this member, or nil.
func findScript(c *command.Call, sha string) *script.Script {
	s := storeOf(c)
	if known := s.programs.Script(sha); known != nil || c.Logged || leavesScriptsToLog(c) {
		return known
	}
	return s.scripting.read.Get(s.programs, sha)
}

func runScript(c *command.Call, stored *script.Script) {
	store := storeOf(c)
	s := store.scripting.compiled.Runnable(stored, c.Level, c.Budget, (*scriptOwner)(store))
	if s == nil {
		return
	}
	runProgram(c, s.Flags, func(e *script.Engine, r script.Run) ([]byte, error) { return e.Eval(c.Out, s, r) })
}

// countsKeys checks the argument numkeys of a script or function. If it is wrong,
// countsKeys fails the call and returns false.
func countsKeys(c *command.Call, notInteger string) bool {
	switch n, ok := resp.ParseInt(c.Args[2]); {
	case !ok:
		c.Fail(notInteger)
	case n < 0:
		c.Fail("ERR Number of keys can't be negative")
	case n > int64(len(c.Args)-3):
		c.Fail("ERR Number of keys can't be greater than number of args")
	default:
		return true
	}
	return false
}

// compile returns the script of a source, and whether it was compiled already. It
// returns nil if the call has failed.
func compile(c *command.Call, sha string, source []byte) (s *script.Script, known bool) {
	if !c.Spend(work.Hash * len(source)) {
		return nil, false
	}
	s = findScript(c, sha)
	if s != nil {
		return s, true
	}
	s, err := script.Compile(string(source), c.Budget, program.Rules(c.Level))
	if err != nil {
		c.Fail(err.Error())
	}
	return s, false
}

func roomFor(c *command.Call, kind program.Kind) program.Room {
	return program.RoomFor(c.Level, kind, storeOf(c).limit(), c.Env.Full(0))
}

// keep stores a script, unless it exceeds the room of its kind.
func keep(c *command.Call, s *script.Script, kind program.Kind) {
	if room := roomFor(c, kind); room.Fits(s) {
		changePrograms(c, func(e *program.Edit) error {
			e.AddScript(s, kind, room)
			return nil
		})
		storeOf(c).scripting.compiled.Pin(s, c.Level)
	}
}

// scriptLoad implements SCRIPT LOAD script.
func scriptLoad(c *command.Call) {
	if c.Checking() {
		return
	}
	sha := script.Digest(c.Args[2], c.Budget.Pass)
	if c.StopsAtChange && !storeOf(c).programs.KeepsLoaded(sha, roomFor(c, program.Loaded)) {
		c.NeedLog()
		return
	}
	defer limitScript(c, sha).End()
	s, _ := compile(c, sha, c.Args[2])
	if s == nil || !storable(c, s.Source, s.Weight) {
		return
	}
	if !c.StopsAtChange {
		keep(c, s, program.Loaded)
	}
	c.Out = resp.AppendBulkString(c.Out, s.SHA)
}

// scriptExists implements SCRIPT EXISTS sha1 ...
func scriptExists(c *command.Call) {
	if c.Checking() || !c.Spend(work.Key*len(c.Args)) {
		return
	}
	c.Out = resp.AppendArray(c.Out, len(c.Args)-2)
	for _, sha := range c.Args[2:] {
		known := storeOf(c).programs.Script(lowerName(sha))
		if known != nil && c.Logged {
			noteCall(c, known) // see Store.TakeScriptUses
		}
		c.Yes(known != nil)
	}
}

// scriptShow implements SCRIPT SHOW sha1.
func scriptShow(c *command.Call) {
	if c.Checking() || !c.Spend(work.Key) {
		return
	}
	if s := storeOf(c).programs.Script(lowerName(c.Args[2])); s != nil {
		c.Texts(s.Source)
	} else {
		c.Fail("NOSCRIPT No matching script.")
	}
}

// scriptFlush implements SCRIPT FLUSH [ASYNC | SYNC].
func scriptFlush(c *command.Call) {
	flushPrograms(c, "ERR SCRIPT FLUSH only support SYNC|ASYNC option", (*program.Edit).FlushScripts)
}

func flushPrograms(c *command.Call, wrongOption string, flush func(*program.Edit)) {
	if len(c.Args) > 3 || len(c.Args) == 3 && !command.Is(c.Args[2], "ASYNC") && !command.Is(c.Args[2], "SYNC") {
		c.Fail(wrongOption)
		return
	}
	if c.Checking() {
		return
	}
	flushed := changePrograms(c, func(e *program.Edit) error {
		flush(e)
		return nil
	})
	if flushed {
		c.OK()
	}
}

// kill implements SCRIPT KILL and FUNCTION KILL. No command runs during a script.
func kill(c *command.Call) {
	if !c.Checking() {
		c.Fail("NOTBUSY No scripts in execution right now.")
	}
}

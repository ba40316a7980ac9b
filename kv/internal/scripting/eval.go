package scripting

import (
	"maps"
	"slices"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/script"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/program"
	"diskv/kv/internal/request"
	"diskv/kv/internal/work"
)

// Commands are the commands that run and store programs.
var Commands = command.Group("scripting", []command.Entry{
	{Name: "eval", Arity: -3, Flags: command.Write | command.Scripted, Keys: command.Keys{First: 3, Step: 1, Use: "RW access update"},
		Run: eval, Reply: command.OneValue, Layout: command.Counted,
		Syntax: "script #numkeys [@key...] [arg...]", Since: "2.6.0", Complexity: "Depends on the script.", Summary: "Run a Lua script"},
	{Name: "eval_ro", Arity: -3, Flags: command.ReadOnly | command.Scripted, Keys: command.Keys{First: 3, Step: 1, Use: "RO access"},
		Run: eval, Reply: command.OneValue, Layout: command.Counted,
		Syntax: "script #numkeys [@key...] [arg...]",
		Since:  "7.0.0", Complexity: "Depends on the script.", Summary: "Run a Lua script that only reads"},
	{Name: "evalsha", Arity: -3, Flags: command.Write | command.Scripted | command.StoredPrograms, Keys: command.Keys{First: 3, Step: 1, Use: "RW access update"},
		Run: evalSHA, Reply: command.OneValue, Layout: command.Counted,
		Syntax: "sha1 #numkeys [@key...] [arg...]", Since: "2.6.0", Complexity: "Depends on the script.", Summary: "Run a stored script"},
	{Name: "evalsha_ro", Arity: -3, Flags: command.ReadOnly | command.Scripted | command.StoredPrograms, Keys: command.Keys{First: 3, Step: 1, Use: "RO access"},
		Run: evalSHA, Reply: command.OneValue, Layout: command.Counted,
		Syntax: "sha1 #numkeys [@key...] [arg...]",
		Since:  "7.0.0", Complexity: "Depends on the script.", Summary: "Run a stored script that only reads"},
	{Name: "fcall", Arity: -3, Flags: command.Write | command.Scripted | command.StoredPrograms, Keys: command.Keys{First: 3, Step: 1, Use: "RW access update"},
		Run: fcall, Reply: command.OneValue, Layout: command.Counted,
		Syntax: "function #numkeys [@key...] [arg...]",
		Since:  "7.0.0", Complexity: "Depends on the script.", Summary: "Run a function of a library"},
	{Name: "fcall_ro", Arity: -3, Flags: command.ReadOnly | command.Scripted | command.StoredPrograms, Keys: command.Keys{First: 3, Step: 1, Use: "RO access"},
		Run: fcall, Reply: command.OneValue, Layout: command.Counted,
		Syntax: "function #numkeys [@key...] [arg...]",
		Since:  "7.0.0", Complexity: "Depends on the script.", Summary: "Run a function that only reads"},

	// Containers.
	{Name: "function", Arity: -2, Subcommands: functionSubcommands,
		Since: "7.0.0", Complexity: "Depends on subcommand.", Summary: "A container for commands on function libraries"},
	{Name: "script", Arity: -2, Subcommands: scriptSubcommands,
		Since: "2.6.0", Complexity: "Depends on subcommand.", Summary: "A container for commands on stored scripts"},
})

// scriptSubcommands are the subcommands of SCRIPT.
var scriptSubcommands = command.Group("scripting", []command.Entry{
	{Name: "exists", Arity: -3, Flags: command.ReadOnly | command.NoScript | command.StoredPrograms | command.ArityOnly, Run: scriptExists,
		Syntax: "sha1...", Tips: "request_policy:all_shards response_policy:agg_logical_and",
		Since: "2.6.0", Complexity: "O(N) where N is the number of digests.", Summary: "Tell which scripts the group has"},
	{Name: "flush", Arity: -2, Flags: command.Write | command.NoData | command.NoScript | command.StoredPrograms, Run: scriptFlush,
		Syntax: "[ASYNC|SYNC]", Tips: "request_policy:all_nodes response_policy:all_succeeded",
		Since: "2.6.0", Complexity: "O(1)", Summary: "Remove all scripts of the group"},
	{Name: "help", Arity: 2, Flags: command.ReadOnly | command.Loading | command.Stale, Run: scriptHelp,
		Since: "5.0.0", Complexity: "O(1)", Summary: "Show the subcommands"},
	{Name: "kill", Arity: 2, Flags: command.ReadOnly | command.NoScript | command.ArityOnly, Run: kill,
		Tips: "request_policy:all_shards response_policy:one_succeeded", Since: "2.6.0", Complexity: "O(1)", Summary: "Answer that no script is running"},
	{Name: "load", Arity: 3, Flags: command.Write | command.NoData | command.DenyOOM | command.NoScript | command.StoredPrograms | command.ArityOnly, Run: scriptLoad, Idle: command.InAnyForm,
		Syntax: "script", Tips: "request_policy:all_nodes response_policy:all_succeeded",
		Since: "2.6.0", Complexity: "O(N) where N is the length of the script.", Summary: "Store a script for EVALSHA"},
	{Name: "show", Arity: 3, Flags: command.ReadOnly | command.NoScript | command.StoredPrograms | command.ArityOnly, Run: scriptShow, Reply: command.OneValue, Level: release.ValkeyScripting,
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
	s := of(c)
	sha := s.names.Of(c.Args[1], c.Budget.Pass)
	if s.leavesScriptsToLog(c) && !c.LowDisk && s.programs().Script(sha) == nil {
		c.NeedLog() // which stores it
		return
	}
	defer s.limitScript(c, sha).End()
	called, known := s.compile(c, sha, c.Args[1])
	if called == nil {
		return
	}
	if known {
		if goesOn := s.noteCall(c, called); !goesOn {
			return
		}
	}
	onlyReads := !c.Spec.IsWrite() || c.Mode.IsDry() && !s.leavesScriptsToLog(c)
	if !known && !onlyReads && mayKeepSource(c) {
		s.keep(c, called, program.Evaluated)
	} else if !known && !c.Logged && onlyReads {
		s.read.Add(s.programs(), called)
	}
	s.runScript(c, called)
}

// leavesScriptsToLog reports whether a call is a dry run that knows only the scripts of the group, because the log can store new ones.
func (s *Scripts) leavesScriptsToLog(c *command.Call) bool {
	return c.Mode.IsDry() && !s.Exec.Way().AtReplica
}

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
	s, sha := of(c), LowerName(c.Args[1])
	defer s.limitScript(c, sha).End()
	called := s.findScript(c, sha)
	if called == nil {
		c.Fail("NOSCRIPT No matching script. Please use EVAL.")
		return
	}
	if goesOn := s.noteCall(c, called); goesOn {
		s.runScript(c, called)
	}
}

// noteCall protects a known script from eviction, and returns false if that has ended a trial. Only the log can change the order of
// eviction, so a trial gives way to one logged call when evictions are near. A call that cannot use the log leaves that to its
// member (see [Scripts.TakeUses]), which keeps a copy meanwhile.
//
// Like a penalty, the note is outside the journal: it is no write, and also holds for a call that is undone.
func (s *Scripts) noteCall(c *command.Call, called *script.Script) (goesOn bool) {
	kind, awaits := s.programs().AwaitsCall(called.SHA)
	switch {
	case !awaits || !c.Has(release.KeptScripts):
	case c.Logged:
		*s.Programs = s.programs().Called(called.SHA)
		c.Budget.Pass(work.Program)
	case !s.programs().Crowded(kind, s.roomFor(c, kind)):
	case s.leavesScriptsToLog(c) && c.Mode == command.Trial && !c.LowDisk:
		c.NeedLog()
		return false
	default:
		s.noteUse(called.SHA)
		if s.read.Get(s.programs(), called.SHA) == nil {
			s.read.Add(s.programs(), called)
		}
	}
	return true
}

// findScript returns a script of the group, for a read-only command outside the log also one of this member, or nil.
func (s *Scripts) findScript(c *command.Call, sha string) *script.Script {
	if known := s.programs().Script(sha); known != nil || c.Logged || s.leavesScriptsToLog(c) {
		return known
	}
	return s.read.Get(s.programs(), sha)
}

func (s *Scripts) runScript(c *command.Call, stored *script.Script) {
	runnable := s.Compiled.Runnable(stored, c.Level, c.Budget, s)
	if runnable == nil {
		return
	}
	s.runProgram(c, runnable.Flags, func(e *script.Engine, r script.Run) ([]byte, error) { return e.Eval(c.Out, runnable, r) })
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
func (s *Scripts) compile(c *command.Call, sha string, source []byte) (compiled *script.Script, known bool) {
	if !c.Spend(work.Hash * len(source)) {
		return nil, false
	}
	compiled = s.findScript(c, sha)
	if compiled != nil {
		return compiled, true
	}
	compiled, err := script.Compile(string(source), c.Budget, program.Rules(c.Level))
	if err != nil {
		c.Fail(err.Error())
	}
	return compiled, false
}

func (s *Scripts) roomFor(c *command.Call, kind program.Kind) program.Room {
	return program.RoomFor(c.Level, kind, s.Store.DataLimit(), c.Env.Full(0))
}

// keep stores a script, unless it exceeds the limit of its kind.
func (s *Scripts) keep(c *command.Call, added *script.Script, kind program.Kind) {
	if room := s.roomFor(c, kind); room.Fits(added) {
		changePrograms(c, func(e *program.Edit) error {
			e.AddScript(added, kind, room)
			return nil
		})
		s.Compiled.Pin(added, c.Level)
	}
}

// scriptLoad implements SCRIPT LOAD script.
func scriptLoad(c *command.Call) {
	s, sha := of(c), script.Digest(c.Args[2], c.Budget.Pass)
	if c.StopsAtChange && !s.programs().KeepsLoaded(sha, s.roomFor(c, program.Loaded)) {
		c.NeedLog()
		return
	}
	defer s.limitScript(c, sha).End()
	loaded, _ := s.compile(c, sha, c.Args[2])
	if loaded == nil || !storable(c, loaded.Source, loaded.Weight) {
		return
	}
	if !c.StopsAtChange {
		s.keep(c, loaded, program.Loaded)
	}
	c.Out = resp.AppendBulkString(c.Out, loaded.SHA)
}

// scriptExists implements SCRIPT EXISTS sha1 ...
func scriptExists(c *command.Call) {
	if !c.Spend(work.Key * len(c.Args)) {
		return
	}
	c.Out = resp.AppendArray(c.Out, len(c.Args)-2)
	for _, sha := range c.Args[2:] {
		known := of(c).programs().Script(LowerName(sha))
		if known != nil && c.Logged {
			of(c).noteCall(c, known) // see Scripts.TakeUses
		}
		c.Yes(known != nil)
	}
}

// scriptShow implements SCRIPT SHOW sha1.
func scriptShow(c *command.Call) {
	if !c.Spend(work.Key) {
		return
	}
	if s := of(c).programs().Script(LowerName(c.Args[2])); s != nil {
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
	c.Fail("NOTBUSY No scripts in execution right now.")
}

// Only the log can protect a script from eviction, and EVALSHA_RO never goes through it. So the member logs a SCRIPT EXISTS for
// such calls, which counts as a use there. Nobody waits for it.

func (s *Scripts) noteUse(sha string) {
	if s.uses == nil {
		s.uses = map[string]struct{}{}
	}
	s.uses[sha] = struct{}{}
}

// TakeUses removes the noted uses, and returns the command that tells the group about them, or nil.
func (s *Scripts) TakeUses() []byte {
	if len(s.uses) == 0 {
		return nil
	}
	cmd := request.Command{User: request.Member, Args: [][]byte{[]byte("SCRIPT"), []byte("EXISTS")}}
	for _, sha := range slices.Sorted(maps.Keys(s.uses)) {
		cmd.Args = append(cmd.Args, []byte(sha))
	}
	s.uses = nil
	return cmd.Append(nil)
}

package scripting

import (
	"cmp"
	"fmt"
	"slices"

	"diskv/internal/redis/rdb"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/script"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/program"
	"diskv/kv/internal/work"
)

// functionSubcommands are the subcommands of FUNCTION.
var functionSubcommands = command.Group("scripting", []command.Entry{
	{Name: "delete", Arity: 3, Flags: command.Write | command.NoScript | command.StoredPrograms | command.ArityOnly, Run: functionDelete,
		Syntax: "library-name", Tips: "request_policy:all_shards response_policy:all_succeeded",
		Since: "7.0.0", Complexity: "O(N) where N is the number of its functions.", Summary: "Remove a library"},
	{Name: "dump", Arity: 2, Flags: command.ReadOnly | command.NoScript | command.StoredPrograms | command.ArityOnly, Run: functionDump, Reply: command.ManyValues,
		Since: "7.0.0", Complexity: "O(N) where N is the length of all libraries.", Summary: "Return all libraries for FUNCTION RESTORE"},
	{Name: "flush", Arity: -2, Flags: command.Write | command.NoScript | command.StoredPrograms, Run: functionFlush,
		Syntax: "[ASYNC|SYNC]", Tips: "request_policy:all_shards response_policy:all_succeeded",
		Since: "7.0.0", Complexity: "O(1)", Summary: "Remove all libraries of the group"},
	{Name: "help", Arity: 2, Flags: command.ReadOnly | command.Loading | command.Stale,
		Run: command.Help("FUNCTION",
			"DELETE <library>", "    Remove a library.",
			"DUMP", "    Return all libraries for FUNCTION RESTORE.",
			"FLUSH [ASYNC|SYNC]", "    Remove all libraries of the group.",
			"KILL", "    Answer NOTBUSY: its budget ends every function.",
			"LIST [LIBRARYNAME <pattern>] [WITHCODE]", "    Describe libraries and their functions.",
			"LOAD [REPLACE] <source>", "    Store a library for FCALL.",
			"RESTORE <dump> [APPEND|FLUSH|REPLACE]", "    Store the libraries of a dump.",
			"STATS", "    Count libraries and functions."),
		Since: "7.0.0", Complexity: "O(1)", Summary: "Show the subcommands"},
	{Name: "kill", Arity: 2, Flags: command.ReadOnly | command.NoScript | command.ArityOnly, Run: kill,
		Tips: "request_policy:all_shards response_policy:one_succeeded", Since: "7.0.0", Complexity: "O(1)", Summary: "Answer that no function is running"},
	{Name: "list", Arity: -2, Flags: command.ReadOnly | command.NoScript | command.StoredPrograms, Run: functionList, Reply: command.ManyValues,
		Syntax: "[LIBRARYNAME:library-name-pattern] [WITHCODE]", Tips: "nondeterministic_output_order",
		Since: "7.0.0", Complexity: "O(N) where N is the number of functions.", Summary: "Describe libraries and their functions"},
	{Name: "load", Arity: -3, Flags: command.Write | command.DenyOOM | command.NoScript | command.StoredPrograms, Run: functionLoad,
		Syntax: "[REPLACE] function-code", Tips: "request_policy:all_shards response_policy:all_succeeded",
		Since: "7.0.0", Complexity: "O(N) where N is the length of the library.", Summary: "Store a library for FCALL"},
	{Name: "restore", Arity: -3, Flags: command.Write | command.DenyOOM | command.NoScript | command.StoredPrograms, Run: functionRestore,
		Syntax: "serialized-value [FLUSH|APPEND|REPLACE]", Tips: "request_policy:all_shards response_policy:all_succeeded",
		Since: "7.0.0", Complexity: "O(N) where N is the length of the dump.", Summary: "Store the libraries of a dump"},
	{Name: "stats", Arity: 2, Flags: command.ReadOnly | command.NoScript | command.StoredPrograms | command.ArityOnly, Run: functionStats,
		Tips:  "request_policy:all_shards response_policy:special nondeterministic_output",
		Since: "7.0.0", Complexity: "O(1)", Summary: "Count libraries and functions"},
})

// fcall implements FCALL and FCALL_RO function numkeys [key ...] [arg ...].
func fcall(c *command.Call) {
	if !countsKeys(c, "ERR Bad number of keys provided") || c.Checking() {
		return
	}
	s, name := of(c), LowerName(c.Args[1])
	f := s.programs().Function(name)
	if f == nil {
		c.Fail("ERR Function not found")
		return
	}
	defer s.limitScript(c, name).End()
	s.runProgram(c, f.Flags, func(e *script.Engine, r script.Run) ([]byte, error) { return e.Call(c.Out, f, r) })
}

// functionLoad implements FUNCTION LOAD [REPLACE] source.
func functionLoad(c *command.Call) {
	options, source := c.Args[2:len(c.Args)-1], c.Args[len(c.Args)-1]
	for _, option := range options {
		if !command.Is(option, "REPLACE") {
			c.Fail(fmt.Sprintf("ERR Unknown option given: %s", command.Cut(option, 128)))
			return
		}
	}
	if c.Checking() {
		return
	}
	defer of(c).limitScript(c, script.Digest(source, c.Budget.Pass)).End()
	l := loadLibrary(c, source)
	if l == nil {
		return
	}
	if changePrograms(c, func(e *program.Edit) error { return e.Load(l, len(options) > 0) }) {
		c.Out = resp.AppendBulkString(c.Out, l.Name)
	}
}

const errLoadTimeout = "ERR FUNCTION LOAD timeout: the library exceeded its budget; nothing has changed"

// loadLibrary compiles a library. It returns nil if the call has failed.
func loadLibrary(c *command.Call, source []byte) *script.Library {
	if !c.Spend(len(source)) {
		return nil
	}
	defer c.Budget.Restore(c.Budget.LimitTo(program.Heaviest)) // a heavier library could not be stored
	s := of(c)
	l, err := s.Engine.At(c.Level).Load(string(source), &host{scripts: s, outer: c}, c.Budget, program.Rules(c.Level))
	switch {
	case c.Budget.Overdrawn():
		c.Budget.Abandon(cmp.Or(c.Budget.Refusal, errLoadTimeout))
	case err != nil:
		c.Fail(err.Error())
	case storable(c, l.Source, l.Weight) && c.Budget.Keep(l.Memory):
		return l
	}
	return nil
}

// functionDelete implements FUNCTION DELETE library.
func functionDelete(c *command.Call) {
	if changePrograms(c, func(e *program.Edit) error { return e.Delete(string(c.Args[2])) }) {
		c.OK()
	}
}

// functionFlush implements FUNCTION FLUSH [ASYNC | SYNC].
func functionFlush(c *command.Call) {
	if atMost(c, 3) {
		flushPrograms(c, "ERR FUNCTION FLUSH only supports SYNC|ASYNC option", (*program.Edit).FlushLibraries)
	}
}

// atMost fails a subcommand of FUNCTION with more than n words, and returns false.
func atMost(c *command.Call, n int) bool {
	if len(c.Args) > n {
		c.Fail(fmt.Sprintf("ERR unknown subcommand or wrong number of arguments for '%s'. Try FUNCTION HELP.", c.Args[1]))
	}
	return len(c.Args) <= n
}

// functionStats implements FUNCTION STATS.
func functionStats(c *command.Call) {
	counts := of(c).programs().Counts()
	c.Out = resp.AppendMap(c.Out, 2)
	c.Out = resp.AppendNull(resp.AppendBulkString(c.Out, "running_script"))
	c.Out = resp.AppendMap(resp.AppendBulkString(c.Out, "engines"), 1)
	c.Out = resp.AppendMap(resp.AppendBulkString(c.Out, "LUA"), 2)
	c.Out = resp.AppendInt(resp.AppendBulkString(c.Out, "libraries_count"), int64(counts.Libraries))
	c.Out = resp.AppendInt(resp.AppendBulkString(c.Out, "functions_count"), int64(counts.Functions))
}

// functionList implements FUNCTION LIST [LIBRARYNAME pattern] [WITHCODE].
func functionList(c *command.Call) {
	g, filtered, withCode := work.Glob{Budget: c.Budget}, false, false
	for i := 2; i < len(c.Args); i++ {
		switch {
		case command.Is(c.Args[i], "WITHCODE") && !withCode:
			withCode = true
		case !command.Is(c.Args[i], "LIBRARYNAME") || filtered:
			c.Fail(fmt.Sprintf("ERR Unknown argument %s", command.Cut(c.Args[i], 128)))
			return
		case i+1 == len(c.Args):
			c.Fail("ERR library name argument was not given")
			return
		default:
			i++
			g.Pattern, filtered = []byte(LowerName(c.Args[i])), true
		}
	}
	if c.Checking() {
		return
	}
	var found []*script.Library
	for l := range of(c).programs().Libraries {
		if !filtered || g.Match([]byte(LowerName([]byte(l.Name)))) {
			found = append(found, l)
		}
		if !c.Spend(work.Visit*len(l.Functions) + 4*len(l.Name)) {
			break
		}
	}
	c.Out = resp.AppendArray(c.Out, len(found))
	for _, l := range found {
		describeLibrary(c, l, withCode)
	}
}

func describeLibrary(c *command.Call, l *script.Library, withCode bool) {
	var code []string
	if withCode {
		code = []string{"library_code", l.Source}
	}
	c.Out = resp.AppendMap(c.Out, 3+len(code)/2)
	c.Texts("library_name", l.Name, "engine", "LUA", "functions")
	c.Out = resp.AppendArray(c.Out, len(l.Functions))
	for _, f := range l.Functions {
		c.Out = resp.AppendMap(c.Out, 3)
		c.Texts("name", f.Name, "description")
		if f.Description == nil {
			c.Out = resp.AppendNull(c.Out)
		} else {
			c.Texts(*f.Description)
		}
		c.Texts("flags")
		c.Out = command.AppendWords(c.Out, f.Flags.Names())
	}
	c.Texts(code...)
}

// functionRestore implements FUNCTION RESTORE dump [APPEND | FLUSH | REPLACE].
func functionRestore(c *command.Call) {
	if !atMost(c, 4) {
		return
	}
	policy := program.Append
	switch {
	case len(c.Args) < 4 || command.Is(c.Args[3], "APPEND"):
	case command.Is(c.Args[3], "FLUSH"):
		policy = program.Flush
	case command.Is(c.Args[3], "REPLACE"):
		policy = program.Replace
	default:
		c.Fail("ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.")
		return
	}
	maxSource := command.HardMaxValue
	if !c.Checking() {
		maxSource = min(maxSource, program.Rules(c.Level).MaxSource())
	}
	sources, ok := readDump(c, c.Args[2], maxSource)
	if !ok {
		c.Fail("ERR DUMP payload version or checksum are wrong")
	}
	if !ok || c.Checking() || !c.Spend(work.Visit*len(sources)) {
		return
	}
	defer of(c).limitScript(c, script.Digest(c.Args[2], c.Budget.Pass)).End()
	libraries := make([]*script.Library, len(sources))
	for i, source := range sources {
		libraries[i] = loadLibrary(c, source)
		if libraries[i] == nil {
			return
		}
	}
	if changePrograms(c, func(e *program.Edit) error { return e.Restore(libraries, policy) }) {
		c.OK()
	}
}

// functionDump implements FUNCTION DUMP.
func functionDump(c *command.Call) {
	p := of(c).programs()
	switch {
	case !c.Spend(4 * int(p.LibraryBytes())):
	case c.Has(release.RedisFunctionDumps):
		c.Bytes(rdb.EncodeLibraries(LibrarySources(p)))
	default:
		c.Bytes(program.FirstDump(LibrarySources(p)))
	}
}

// readDump returns the sources in a dump of either format. A check reads only that of level 0.1.
func readDump(c *command.Call, dump []byte, maxSource int) (sources [][]byte, ok bool) {
	if !rdb.MayBeLibraries(dump) || !c.Uses(release.RedisFunctionDumps) {
		return program.ReadFirstDump(dump, maxSource)
	}
	if c.Checking() {
		return nil, true
	}
	sources, err := rdb.DecodeLibraries(dump, c.Budget, c.Level)
	return sources, err == nil && !slices.ContainsFunc(sources, func(s []byte) bool { return len(s) > maxSource })
}

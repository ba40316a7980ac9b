package kv

import (
	"diskv/internal/resp"
	"diskv/internal/script"
)

// scriptSubcommands are the subcommands of SCRIPT.
var scriptSubcommands = []*Spec{
	{"exists", -3, ReadOnly | NoScript | storedPrograms, 0, 0, 0, "", short, "scripting", "2.6.0", "O(N) where N is the number of digests.", "Tell which scripts the group has", nil, scriptExists},
	{"flush", -2, Write | noData | NoScript | storedPrograms, 0, 0, 0, "", short, "scripting", "2.6.0", "O(1)", "Remove all scripts of the group", nil, scriptFlush},
	{"help", 2, ReadOnly | Loading | Stale, 0, 0, 0, "", short, "scripting", "5.0.0", "O(1)", "Show the subcommands", nil, help("SCRIPT",
		"EXISTS <sha1> [<sha1> ...]", "    Tell which scripts the group has.",
		"FLUSH [ASYNC|SYNC]", "    Remove all scripts of the group.",
		"KILL", "    Answer NOTBUSY: its budget ends every script.",
		"LOAD <script>", "    Store a script for EVALSHA.")},
	{"kill", 2, ReadOnly | NoScript, 0, 0, 0, "", short, "scripting", "2.6.0", "O(1)", "Answer that no script is running", nil, kill},
	{"load", 3, Write | noData | DenyOOM | NoScript | storedPrograms, 0, 0, 0, "", short, "scripting", "2.6.0", "O(N) where N is the length of the script.", "Store a script for EVALSHA", nil, scriptLoad},
}

// eval implements EVAL and EVAL_RO script numkeys [key ...] [arg ...].
func eval(c *call) {
	if !c.countsKeys(errNotInteger) || c.checking() {
		return
	}
	defer c.budget.limit()()
	s, known := c.compile(c.args[1])
	if s == nil {
		return
	}
	if !known && c.spec.IsWrite() && !c.s.full(0) {
		c.keep(s, evaluated)
	}
	c.runScript(s)
}

// evalSHA implements EVALSHA and EVALSHA_RO sha1 numkeys [key ...] [arg ...].
func evalSHA(c *call) {
	if !c.countsKeys(errNotInteger) || c.checking() {
		return
	}
	defer c.budget.limit()()
	if k, ok := c.s.programs.script(lowerName(c.args[1])); ok {
		c.runScript(k.value)
	} else {
		c.fail("NOSCRIPT No matching script. Please use EVAL.")
	}
}

func (c *call) runScript(s *script.Script) {
	c.runProgram(s.Flags, func(e *script.Engine, r script.Run) ([]byte, error) { return e.Eval(c.out, s, r) })
}

// countsKeys checks the argument numkeys of a script or function. If it is wrong,
// countsKeys fails the call and returns false.
func (c *call) countsKeys(notInteger string) bool {
	switch n, ok := resp.ParseInt(c.args[2]); {
	case !ok:
		c.fail(notInteger)
	case n < 0:
		c.fail("ERR Number of keys can't be negative")
	case n > int64(len(c.args)-3):
		c.fail("ERR Number of keys can't be greater than number of args")
	default:
		return true
	}
	return false
}

// compile returns the script of a source, and whether the group has it already. It
// returns nil if the call has failed.
func (c *call) compile(source []byte) (s *script.Script, known bool) {
	if !c.spend(workHash * len(source)) {
		return nil, false
	}
	if k, ok := c.s.programs.script(script.SHA(source)); ok {
		return k.value, true
	}
	s, err := script.Compile(string(source), &c.budget.left)
	if err != nil {
		c.fail(err.Error())
	}
	return s, false
}

// keep stores a script, and removes the oldest ones of its kind to make room. After
// a reduction of the limit, it removes them little by little.
func (c *call) keep(s *script.Script, kind programKind) {
	room := maxWeight[kind]
	if kind == evaluated && c.s.memoryLimit > 0 {
		room = min(room, c.s.memoryLimit/evaluatedShare)
	}
	if int64(s.Weight) > room {
		return
	}
	c.changePrograms(func(p *programs) error {
		room = max(room, p.weight[kind]-int64(s.Weight))
		p.addScript(s, kind)
		if kind == loaded { // also a known script, which another group may have evicted
			c.share(p, ledgerEntry{kind: scriptLoaded, name: s.SHA})
		}
		for p.weight[kind] > room && c.spend(workKey) {
			p.evictScript(kind)
		}
		return nil
	})
}

// scriptLoad implements SCRIPT LOAD script.
func scriptLoad(c *call) {
	if c.checking() {
		return
	}
	defer c.budget.limit()()
	if s, _ := c.compile(c.args[2]); s != nil {
		c.keep(s, loaded)
		c.out = resp.AppendBulkString(c.out, s.SHA)
	}
}

// scriptExists implements SCRIPT EXISTS sha1 ...
func scriptExists(c *call) {
	if c.checking() || !c.spend(workKey*len(c.args)) {
		return
	}
	c.out = resp.AppendArray(c.out, len(c.args)-2)
	for _, sha := range c.args[2:] {
		_, ok := c.s.programs.script(lowerName(sha))
		c.yes(ok)
	}
}

// scriptFlush implements SCRIPT FLUSH [ASYNC | SYNC].
func scriptFlush(c *call) {
	c.flushPrograms("ERR SCRIPT FLUSH only support SYNC|ASYNC option", scriptsFlushed, (*programs).flushScripts)
}

func (c *call) flushPrograms(wrongOption string, kind entryKind, flush func(*programs)) {
	if len(c.args) > 3 || len(c.args) == 3 && !is(c.args[2], "ASYNC") && !is(c.args[2], "SYNC") {
		c.fail(wrongOption)
	} else if !c.checking() && c.changePrograms(func(p *programs) error {
		flush(p)
		c.share(p, ledgerEntry{kind: kind})
		return nil
	}) {
		c.ok()
	}
}

// kill implements SCRIPT KILL and FUNCTION KILL. No command runs during a script.
func kill(c *call) {
	if !c.checking() {
		c.fail("NOTBUSY No scripts in execution right now.")
	}
}

// help returns the subcommand HELP of a container.
func help(container string, usage ...string) func(*call) {
	reply := resp.AppendArray(nil, len(usage)+3)
	reply = resp.AppendSimple(reply, container+" <subcommand> [<arg> [value] [opt] ...]. Subcommands are:")
	for _, line := range append(usage, "HELP", "    Prints this help.") {
		reply = resp.AppendSimple(reply, line)
	}
	return func(c *call) {
		if !c.checking() && c.room(len(reply)) {
			c.out = append(c.out, reply...)
		}
	}
}

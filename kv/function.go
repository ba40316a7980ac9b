package kv

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"diskv/internal/resp"
	"diskv/internal/script"
	"diskv/internal/wire"
)

// functionSubcommands are the subcommands of FUNCTION.
var functionSubcommands = []*Spec{
	{"delete", 3, Write | NoScript | storedPrograms, 0, 0, 0, "", short, "scripting", "7.0.0", "O(N) where N is the number of its functions.", "Remove a library", nil, functionDelete},
	{"dump", 2, ReadOnly | NoScript | storedPrograms, 0, 0, 0, "", manyValues, "scripting", "7.0.0", "O(N) where N is the length of all libraries.", "Return all libraries for FUNCTION RESTORE", nil, functionDump},
	{"flush", -2, Write | NoScript | storedPrograms, 0, 0, 0, "", short, "scripting", "7.0.0", "O(1)", "Remove all libraries of the group", nil, functionFlush},
	{"help", 2, ReadOnly | Loading | Stale, 0, 0, 0, "", short, "scripting", "7.0.0", "O(1)", "Show the subcommands", nil, help("FUNCTION",
		"DELETE <library>", "    Remove a library.",
		"DUMP", "    Return all libraries for FUNCTION RESTORE.",
		"FLUSH [ASYNC|SYNC]", "    Remove all libraries of the group.",
		"KILL", "    Answer NOTBUSY: its budget ends every function.",
		"LIST [LIBRARYNAME <pattern>] [WITHCODE]", "    Describe libraries and their functions.",
		"LOAD [REPLACE] <source>", "    Store a library for FCALL.",
		"RESTORE <dump> [APPEND|FLUSH|REPLACE]", "    Store the libraries of a dump.",
		"STATS", "    Count libraries and functions.")},
	{"kill", 2, ReadOnly | NoScript, 0, 0, 0, "", short, "scripting", "7.0.0", "O(1)", "Answer that no function is running", nil, kill},
	{"list", -2, ReadOnly | NoScript | storedPrograms, 0, 0, 0, "", manyValues, "scripting", "7.0.0", "O(N) where N is the number of functions.", "Describe libraries and their functions", nil, functionList},
	{"load", -3, Write | DenyOOM | NoScript | storedPrograms, 0, 0, 0, "", short, "scripting", "7.0.0", "O(N) where N is the length of the library.", "Store a library for FCALL", nil, functionLoad},
	{"restore", -3, Write | DenyOOM | NoScript | storedPrograms, 0, 0, 0, "", short, "scripting", "7.0.0", "O(N) where N is the length of the dump.", "Store the libraries of a dump", nil, functionRestore},
	{"stats", 2, ReadOnly | NoScript | storedPrograms, 0, 0, 0, "", short, "scripting", "7.0.0", "O(1)", "Count libraries and functions", nil, functionStats},
}

// fcall implements FCALL and FCALL_RO function numkeys [key ...] [arg ...].
func fcall(c *call) {
	if !c.countsKeys("ERR Bad number of keys provided") || c.checking() {
		return
	}
	f, ok := c.s.programs.functions.Get(named[*script.Function]{name: lowerName(c.args[1])})
	if !ok {
		c.fail("ERR Function not found")
		return
	}
	defer c.budget.limit()()
	c.runProgram(f.value.Flags, func(e *script.Engine, r script.Run) ([]byte, error) { return e.Call(c.out, f.value, r) })
}

// functionLoad implements FUNCTION LOAD [REPLACE] source.
func functionLoad(c *call) {
	options, source := c.args[2:len(c.args)-1], c.args[len(c.args)-1]
	for _, option := range options {
		if !is(option, "REPLACE") {
			c.fail(fmt.Sprintf("ERR Unknown option given: %s", cut(option, 128)))
			return
		}
	}
	if c.checking() {
		return
	}
	defer c.budget.limit()()
	l := c.loadLibrary(source)
	if l != nil && c.changePrograms(func(p *programs) error {
		if len(options) == 0 && p.library(l.Name) != nil && !p.repeats(loadOf(l)) {
			return resp.ErrorReply("ERR Library '" + l.Name + "' already exists")
		}
		c.removeLibrary(p, l.Name)
		if err := p.addLibrary(l); err != nil {
			return err
		}
		c.share(p, loadOf(l))
		return nil
	}) {
		c.out = resp.AppendBulkString(c.out, l.Name)
	}
}

// loadLibrary compiles a library. It returns nil if the call has failed.
func (c *call) loadLibrary(source []byte) *script.Library {
	if !c.spend(len(source)) {
		return nil
	}
	l, err := c.s.scripting.engine().Load(string(source), &scriptHost{outer: c}, &c.budget.left)
	if c.budget.overdrawn() {
		c.budget.abandon("ERR FUNCTION LOAD timeout: the library exceeded its budget; nothing has changed")
	} else if err != nil {
		c.fail(err.Error())
	}
	return l
}

// removeLibrary removes a library and reports whether it existed.
func (c *call) removeLibrary(p *programs, name string) bool {
	l := p.library(name)
	if l != nil && c.spend(workAgain*len(l.Functions)) {
		p.removeLibrary(l)
	}
	return l != nil
}

// functionDelete implements FUNCTION DELETE library.
func functionDelete(c *call) {
	if !c.checking() && c.changePrograms(func(p *programs) error {
		deletion := ledgerEntry{kind: libraryDeleted, name: string(c.args[2])}
		known := p.ledger.find(libraryLoaded, deletion.name) // it may be dormant
		if !c.removeLibrary(p, deletion.name) && (known == nil || known.library == nil) && !p.repeats(deletion) {
			return resp.ErrorReply("ERR Library not found")
		}
		c.share(p, deletion)
		return nil
	}) {
		c.ok()
	}
}

// functionFlush implements FUNCTION FLUSH [ASYNC | SYNC].
func functionFlush(c *call) {
	if c.atMost(3) {
		c.flushPrograms("ERR FUNCTION FLUSH only supports SYNC|ASYNC option", librariesFlushed, (*programs).flushLibraries)
	}
}

// atMost fails a subcommand of FUNCTION with more than n words, and returns false.
func (c *call) atMost(n int) bool {
	if len(c.args) > n {
		c.fail(fmt.Sprintf("ERR unknown subcommand or wrong number of arguments for '%s'. Try FUNCTION HELP.", c.args[1]))
	}
	return len(c.args) <= n
}

// texts appends bulk strings.
func (c *call) texts(texts ...string) {
	for _, text := range texts {
		if c.room(len(text) + 16) {
			c.out = resp.AppendBulkString(c.out, text)
		}
	}
}

// functionStats implements FUNCTION STATS.
func functionStats(c *call) {
	if c.checking() {
		return
	}
	c.out = resp.AppendMap(c.out, 2)
	c.out = resp.AppendNull(resp.AppendBulkString(c.out, "running_script"))
	c.out = resp.AppendMap(resp.AppendBulkString(c.out, "engines"), 1)
	c.out = resp.AppendMap(resp.AppendBulkString(c.out, "LUA"), 2)
	c.out = resp.AppendInt(resp.AppendBulkString(c.out, "libraries_count"), int64(c.s.programs.libraries.Len()))
	c.out = resp.AppendInt(resp.AppendBulkString(c.out, "functions_count"), int64(c.s.programs.functions.Len()))
}

// functionList implements FUNCTION LIST [LIBRARYNAME pattern] [WITHCODE].
func functionList(c *call) {
	g, filtered, withCode := glob{budget: c.budget}, false, false
	for i := 2; i < len(c.args); i++ {
		switch {
		case is(c.args[i], "WITHCODE") && !withCode:
			withCode = true
		case !is(c.args[i], "LIBRARYNAME") || filtered:
			c.fail(fmt.Sprintf("ERR Unknown argument %s", cut(c.args[i], 128)))
			return
		case i+1 == len(c.args):
			c.fail("ERR library name argument was not given")
			return
		default:
			i++
			g.pattern, filtered = []byte(lowerName(c.args[i])), true
		}
	}
	if c.checking() {
		return
	}
	var found []*script.Library
	c.s.programs.libraries.Ascend(func(l named[*script.Library]) bool {
		if !filtered || g.match([]byte(lowerName([]byte(l.name)))) {
			found = append(found, l.value)
		}
		return c.spend(workVisit*len(l.value.Functions) + 4*len(l.name))
	})
	c.out = resp.AppendArray(c.out, len(found))
	for _, l := range found {
		c.describeLibrary(l, withCode)
	}
}

func (c *call) describeLibrary(l *script.Library, withCode bool) {
	var code []string
	if withCode {
		code = []string{"library_code", l.Source}
	}
	c.out = resp.AppendMap(c.out, 3+len(code)/2)
	c.texts("library_name", l.Name, "engine", "LUA", "functions")
	c.out = resp.AppendArray(c.out, len(l.Functions))
	for _, f := range l.Functions {
		c.out = resp.AppendMap(c.out, 3)
		c.texts("name", f.Name, "description")
		if f.Description == nil {
			c.out = resp.AppendNull(c.out)
		} else {
			c.texts(*f.Description)
		}
		c.texts("flags")
		c.out = appendWords(c.out, f.Flags.Names())
	}
	c.texts(code...)
}

// A dump of libraries has this form, all numbers little-endian:
//
//	0  version  1 byte, 1
//	1  count    4 bytes
//	5  sources  count times: 4 bytes of length, bytes
//	   CRC-32C  4 bytes, of all bytes before
const dumpVersion = 1

// functionDump implements FUNCTION DUMP.
func functionDump(c *call) {
	if c.checking() {
		return
	}
	p := c.s.programs
	if !c.spend(4 * int(p.bytes[library])) {
		return
	}
	dump := append(make([]byte, 0, p.bytes[library]+9), dumpVersion)
	dump = binary.LittleEndian.AppendUint32(dump, uint32(p.libraries.Len()))
	p.libraries.Ascend(func(l named[*script.Library]) bool {
		dump = wire.AppendBytes(dump, []byte(l.value.Source))
		return true
	})
	c.bytes(binary.LittleEndian.AppendUint32(dump, crc32.Checksum(dump, castagnoli)))
}

// readDump returns the sources in a dump.
func readDump(dump []byte) (sources [][]byte, ok bool) {
	in := wire.NewReader(dump)
	version, n := in.Uint8(), in.Count(4)
	if version != dumpVersion || n > maxArgs {
		return nil, false
	}
	for range n {
		sources = append(sources, in.Bytes(script.MaxSource))
	}
	sum := in.Uint32()
	return sources, in.Close() == nil && sum == crc32.Checksum(dump[:len(dump)-4], castagnoli)
}

// functionRestore implements FUNCTION RESTORE dump [APPEND | FLUSH | REPLACE].
func functionRestore(c *call) {
	if !c.atMost(4) {
		return
	}
	policy := func(word string) bool { return len(c.args) == 4 && is(c.args[3], word) }
	if len(c.args) == 4 && !policy("APPEND") && !policy("FLUSH") && !policy("REPLACE") {
		c.fail("ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.")
		return
	}
	sources, ok := readDump(c.args[2])
	if !ok {
		c.fail("ERR DUMP payload version or checksum are wrong")
	}
	if !ok || c.checking() || !c.spend(workVisit*len(sources)) {
		return
	}
	defer c.budget.limit()()
	libraries := make([]*script.Library, len(sources))
	for i, source := range sources {
		if libraries[i] = c.loadLibrary(source); libraries[i] == nil {
			return
		}
	}
	if c.changePrograms(func(p *programs) error {
		var changes []ledgerEntry
		if policy("FLUSH") {
			p.flushLibraries()
			changes = append(changes, ledgerEntry{kind: librariesFlushed})
		}
		for _, l := range libraries {
			if policy("REPLACE") || p.repeats(loadOf(l)) {
				c.removeLibrary(p, l.Name)
			}
			changes = append(changes, loadOf(l))
		}
		for _, l := range libraries {
			if err := p.addLibrary(l); err != nil {
				return err
			}
		}
		c.share(p, changes...)
		return nil
	}) {
		c.ok()
	}
}

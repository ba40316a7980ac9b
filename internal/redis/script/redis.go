package script

import (
	"strings"

	"diskv/internal/redis/lua"
)

// maxMessage is the largest size of a message of redis.log in bytes.
const maxMessage = 1 << 10

var logLevels = []string{"LOG_DEBUG", "LOG_VERBOSE", "LOG_NOTICE", "LOG_WARNING"}

// openLog adds the part of the table redis that the body of a library sees too.
func (e *Engine) openLog(t *lua.Table) {
	t.Register("log", e.log)
	for level, name := range logLevels {
		t.SetString(name, lua.Int(level))
	}
	e.dialect.setVersions(t)
}

func (e *Engine) openRedis(t *lua.Table) {
	e.openLog(t)
	t.Register("call", func(c *lua.Call) {
		reply, failed := e.command(c)
		if failed {
			c.Raise(reply)
		}
		c.Push(reply)
	})
	t.Register("pcall", func(c *lua.Call) {
		reply, _ := e.command(c)
		c.Push(reply)
	})
	t.Register("setresp", e.setResp)
	t.Register("acl_check_cmd", e.checkCommand)
	t.Register("sha1hex", sha1Hex)
	t.Register("status_reply", replyMaker(func(c *lua.Call, s string) lua.Value { return field(c, "ok", lua.String(s)) }))
	t.Register("error_reply", replyMaker(errorReply))

	// Every member executes all commands of a script, and there is no debugger.
	t.Register("replicate_commands", func(c *lua.Call) { c.Push(lua.Bool(true)) })
	t.Register("breakpoint", func(c *lua.Call) { c.Push(lua.Bool(false)) })
	t.Register("debug", func(*lua.Call) {})
	t.Register("set_repl", e.setRepl)
	for flags, name := range []string{"REPL_NONE", "REPL_AOF", "REPL_REPLICA", "REPL_ALL"} {
		t.SetString(name, lua.Int(flags))
	}
	t.SetString("REPL_SLAVE", t.GetString("REPL_REPLICA"))
}

// commandOf converts the arguments of a call to a command, or names their fault.
func (e *Engine) commandOf(c *lua.Call) (_ [][]byte, fault string) {
	if c.Len() == 0 {
		return nil, "Please specify at least one argument for this " + e.dialect.words("redis lib call", "call")
	}
	c.ChargeCommand(c.Len())
	args := e.fewArgs[:min(c.Len(), len(e.fewArgs))]
	if c.Len() > len(args) {
		args = make([][]byte, c.Len())
	}
	for i := range args {
		s, ok := c.Arg(i + 1).Str()
		if n, isNumber := c.Arg(i + 1).Number(); isNumber {
			if n == 0 && e.dialect == Valkey91 {
				n = 0 // without its sign
			}
			s = e.dialect.double(c, n)
		} else if !ok {
			return nil, e.dialect.words("Lua redis lib command", "Command") + " arguments must be strings or integers"
		}
		c.ChargeFlat(2, len(s))
		args[i] = appendText(c, e.newArgument(len(s)), s)
	}
	return args, ""
}

// newArgument returns an empty argument with a capacity. Short ones share an allocation. Its bytes are never
// reused, because prices tell keys apart by their addresses.
func (e *Engine) newArgument(size int) []byte {
	const blockBytes = 1 << 10
	if size == 0 || size > blockBytes/4 {
		return make([]byte, 0, size)
	}
	if size > len(e.block) {
		e.block = make([]byte, blockBytes)
	}
	arg := e.block[:0:size]
	e.block = e.block[size:]
	return arg
}

// appendText appends a text whose copy is paid.
func appendText[T string | []byte](c *lua.Call, dst []byte, text T) []byte {
	for piece := range lua.Pieces(c, text) {
		dst = append(dst, piece...)
	}
	return dst
}

// maxKeptReply is the capacity up to which the next command reuses the buffer of a reply.
const maxKeptReply = 64 << 10

// command executes the arguments of a call as a command.
func (e *Engine) command(c *lua.Call) (reply lua.Value, failed bool) {
	args, fault := e.commandOf(c)
	if fault != "" {
		return errorTable(c, fault), true
	}
	c.Settle()
	e.inHost = c
	e.lastReply = e.host.Execute(e.lastReply[:0], args, e.resp3)
	e.inHost = nil
	c.Settle() // the reply is incomplete if the command has overdrawn the budget
	c.Reserve(len(e.lastReply))
	r := replyReader{c: c, rest: e.lastReply, resp3: e.resp3}
	reply, failed = r.value(), e.lastReply[0] == '-'
	c.Release(len(e.lastReply))
	if cap(e.lastReply) > maxKeptReply {
		e.lastReply = nil
	}
	return reply, failed
}

func (e *Engine) setResp(c *lua.Call) {
	if c.Len() != 1 {
		raise(c, e.dialect.table()+".setresp() requires one argument.")
	}
	version := c.Int(1)
	if version != 2 && version != 3 {
		raise(c, "RESP version must be 2 or 3.")
	}
	e.resp3 = version == 3
}

// checkCommand implements redis.acl_check_cmd.
func (e *Engine) checkCommand(c *lua.Call) {
	args, fault := e.commandOf(c)
	if fault != "" {
		raise(c, fault)
	}
	c.Settle()
	permitted, known := e.host.Permits(args)
	c.Charge(8, 0)
	c.Settle()
	if !known {
		raise(c, "Invalid command passed to "+e.dialect.table()+".acl_check_cmd()")
	}
	c.Push(lua.Bool(permitted))
}

func (e *Engine) log(c *lua.Call) {
	level, ok := c.Arg(1).Number()
	switch {
	case c.Len() < 2:
		raise(c, e.dialect.table()+".log() requires two arguments or more.")
	case !ok:
		raise(c, "First argument must be a number (log level).")
	case uint64(lua.Truncate(level)) >= uint64(len(logLevels)):
		raise(c, e.dialect.words("Invalid debug level.", "Invalid log level."))
	}
	b := c.NewBuffer()
	for i := 2; i <= c.Len() && b.Len() < maxMessage; i++ {
		if s, ok := c.Text(c.Arg(i)); ok {
			if i > 2 {
				b.AddByte(' ')
			}
			b.Add(s[:min(len(s), maxMessage-b.Len())])
		}
	}
	c.Settle()
	if message, _ := b.Value().Str(); e.host != nil {
		e.host.Log(int(level), message)
	}
}

func (e *Engine) setRepl(c *lua.Call) {
	if c.Len() != 1 {
		raise(c, e.dialect.words("redis.set_repl() requires two arguments.", "server.set_repl() requires one argument."))
	}
	if c.Int(1)&^3 != 0 {
		raise(c, "Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.")
	}
}

func sha1Hex(c *lua.Call) {
	if c.Len() != 1 {
		raise(c, "wrong number of arguments")
	}
	s, _ := c.Text(c.Arg(1))
	c.ChargeDigest(len(s))
	c.PushString(Digest(s, func(work int) bool {
		c.Pass(work)
		return true
	}))
}

// replyMaker returns a function that makes a table from one string.
func replyMaker(table func(*lua.Call, string) lua.Value) func(*lua.Call) {
	return func(c *lua.Call) {
		if s, ok := c.Arg(1).Str(); ok && c.Len() == 1 {
			c.Push(table(c, s))
		} else {
			c.Push(errorTable(c, "wrong number or type of arguments"))
		}
	}
}

// errorReply takes the first of several words for the code of the error.
func errorReply(c *lua.Call, s string) lua.Value {
	c.ChargeFlat(len(s)>>3, len(s))
	code, message, ok := strings.Cut(strings.TrimPrefix(s, "-"), " ")
	if !ok {
		code, message = "ERR", code
	}
	return field(c, "err", c.NewString(code+" "+strings.Trim(message, "\r\n")))
}

// field returns a table with one key.
func field(c *lua.Call, key string, v lua.Value) lua.Value {
	t := c.NewTable(0, 1)
	t.SetString(key, v)
	return t.Value()
}

func errorTable(c *lua.Call, message string) lua.Value {
	return field(c, "err", c.NewString("ERR "+message))
}

func raise(c *lua.Call, message string) { c.Raise(errorTable(c, message)) }

// textOr returns the text of a string or a number, or raises an error.
func textOr(c *lua.Call, v lua.Value, message string) string {
	s, ok := c.Text(v)
	if !ok {
		raise(c, message)
	}
	return s
}

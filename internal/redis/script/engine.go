// Package script runs the scripts and functions of Redis on package lua. It has
// the table redis, the libraries bit, cjson, cmsgpack and struct, and the
// conversions between Lua values and replies.
//
// The package knows no command and stores no script: a [Host] executes commands,
// and the caller keeps each [Script] and [Library]. Package lua explains
// budgets. After an overdrawn budget the caller must undo the script's commands.
//
// The variables of a library and the settings of cjson last for one call. Snapshots
// do not have them, so a restored member would otherwise differ from the others.
package script

import (
	"errors"
	"fmt"

	"diskv/internal/redis/lua"
	"diskv/internal/release"
)

// Host is the database of a running script.
type Host interface {
	// Execute executes a command, takes its work from the run's budget, and appends
	// the reply in RESP3. Unless resp3 is set, pairs have their shape for RESP2. It must
	// not keep the arguments.
	Execute(dst []byte, args [][]byte, resp3 bool) []byte
	// Grow returns dst with capacity for n more bytes of the script's reply. The copy is paid.
	Grow(dst []byte, n int) []byte
	// Permits reports whether the user may execute a command, and whether it exists. It
	// takes its work from the budget.
	Permits(args [][]byte) (permitted, known bool)
	// Log receives a message of redis.log. Levels go from 0 (debug) to 3 (warning).
	Log(level int, message string)
	// Work returns the work that the budget has given to the command so far.
	Work() int
	// Draws precedes the first random number that depends on [Run.Seed]. It may overdraw the budget.
	Draws()
}

// Run is the input of one execution.
type Run struct {
	Host       Host
	Keys, Args [][]byte
	Seed       int32 // of math.random
	Budget     lua.Budget
	Rules      lua.Rules
}

// Engine runs one script at a time. No run leaves a trace in it.
type Engine struct {
	dialect Dialect
	version release.RedisVersion // see ReportVersion
	vm      *lua.VM
	loading *lua.Table // the globals for the body of a library
	state

	job       job
	lastReply []byte // of a command; the next one reuses the buffer
	block     []byte // the unused rest of the memory for short arguments

	begin, answering func(*lua.Call) // made once, because closures allocate
}

// job is the input and the output of Eval or Call.
type job struct {
	script     *Script // or
	function   *Function
	keys, args [][]byte
	out        []byte
}

// state belongs to the present run.
type state struct {
	main     func(*lua.Call)
	host     Host
	inHost   *lua.Call  // the redis.call whose command the host executes; nil: none
	fewArgs  [12][]byte // backing array of a short command
	resp3    bool       // after redis.setresp(3)
	json     jsonOptions
	register func(*lua.Call, Function, lua.Value) // nil outside the body of a library
}

// NewEngine returns an engine with all libraries.
func NewEngine(d Dialect) *Engine {
	e := new(Engine)
	e.reset(d, release.OldGroupRedis)
	return e
}

// ReportVersion sets redis.REDIS_VERSION for the following runs. The body of a library always sees the version of the
// dialect, because it must register the same functions each time.
func (e *Engine) ReportVersion(v release.RedisVersion) {
	if v != e.version {
		e.reset(e.dialect, v) // the tables are sealed
	}
}

func (e *Engine) reset(d Dialect, v release.RedisVersion) {
	*e = Engine{dialect: d, version: v, vm: lua.New()}
	e.begin = func(c *lua.Call) {
		c.Charge(64, 0)
		e.main(c)
	}
	e.answering = e.answerJob
	e.vm.OnDraw(func() { e.host.Draws() }) // the body of a library cannot draw
	openBit(e.vm.Library("bit"))
	openStruct(e.vm.Library("struct"))
	openMsgpack(e.vm.Library("cmsgpack"))
	e.json.open(e.vm.Library("cjson"))
	api := e.vm.Library("redis")
	e.openRedis(api)
	if d == Valkey91 {
		setVersion(api, "REDIS", v)
	}

	loadingAPI := e.vm.NewTable(0, 8)
	e.openLog(loadingAPI)
	loadingAPI.Register("register_function", e.registerFunction)
	e.loading = e.vm.NewTable(0, 1)
	e.loading.SetString("redis", loadingAPI.Value())
	if d == Valkey91 {
		e.vm.Globals().SetString("server", api.Value())
		e.loading.SetString("server", loadingAPI.Value())
		e.vm.Library("os").Register("clock", e.clock)
	}

	e.setArguments(lua.Bool(false), lua.Bool(false)) // creates both keys
	e.vm.Seal(e.loading, loadingAPI)
}

// Dialect returns the dialect of all scripts on the engine.
func (e *Engine) Dialect() Dialect { return e.dialect }

func (e *Engine) setArguments(keys, args lua.Value) {
	e.vm.Globals().SetString("KEYS", keys)
	e.vm.Globals().SetString("ARGV", args)
}

// Eval runs a script and appends its reply in RESP3. An error that the script raises
// is a reply too. After an error of Eval the caller must undo the script's commands.
//
// The variables of a library and the settings of cjson last for one call. Snapshots
// do not have them, so a restored member would otherwise differ from the others.
func (e *Engine) Eval(dst []byte, s *Script, r Run) ([]byte, error) {
	return e.answer(job{script: s, keys: r.Keys, args: r.Args, out: dst}, r)
}

// Call is Eval for a function of a library. It first runs the library's body again:
// variables that outlived a call would be state that no snapshot has.
func (e *Engine) Call(dst []byte, f *Function, r Run) ([]byte, error) {
	return e.answer(job{function: f, keys: r.Keys, args: r.Args, out: dst}, r)
}

func (e *Engine) answer(j job, r Run) ([]byte, error) {
	e.job = j
	err := e.run(r, e.answering)
	j, e.job = e.job, job{}
	return j.out, err
}

// answerJob converts the result or the error of the job to a reply.
func (e *Engine) answerJob(c *lua.Call) {
	var result lua.Value
	raised := c.Try(func() { result = e.invokeJob(c) })
	c.Pin(result)
	w := replyWriter{c: c, host: e.host, dialect: e.dialect, out: e.job.out, resp3: e.resp3}
	if raised == nil {
		w.value(result, 0)
	} else {
		w.failure(fmt.Sprintf("%s script: %s, on @%s:%d.", errorText(c, raised), e.job.name(), raised.Chunk, raised.Line))
	}
	e.job.out = w.out
}

func (j *job) name() string {
	if j.script != nil {
		return j.script.SHA
	}
	return j.function.Name
}

func (e *Engine) invokeJob(c *lua.Call) lua.Value {
	j := &e.job
	if j.script != nil {
		e.setArguments(stringTable(c, j.keys), stringTable(c, j.args))
		return c.Invoke(c.Load(j.script.chunk))
	}
	var callback lua.Value
	host := e.host
	e.host = nil // the body has logged its messages before
	e.runBody(c, j.function.Library, func(_ *lua.Call, registered Function, v lua.Value) {
		if registered.Name == j.function.Name {
			callback = v
		}
	})
	e.host = host
	e.setArguments(lua.Nil, lua.Nil)
	return c.Invoke(callback, stringTable(c, j.keys), stringTable(c, j.args))
}

func (e *Engine) run(r Run, main func(*lua.Call)) error {
	e.state = state{main: main, host: r.Host, json: defaultJSON}
	err := e.vm.Run(r.Budget, r.Rules, r.Seed, e.begin)
	if e.inHost != nil {
		panic(err) // the host has panicked, and its state is unknown
	}
	e.state = state{}
	e.setArguments(lua.Bool(false), lua.Bool(false))
	return err
}

// Collect returns the script's garbage to the budget while the host executes a command. At other
// times it does nothing.
func (e *Engine) Collect() {
	if e.inHost != nil {
		e.vm.Collect()
	}
}

// DiscardsReply reports whether the host executes a command whose reply the script cannot see, unless it is an error.
func (e *Engine) DiscardsReply() bool { return e.inHost != nil && e.inHost.Discarded() }

// errorText returns the error reply for a raised value.
func errorText(c *lua.Call, raised *lua.Error) string {
	if t := raised.Value.Table(); t != nil {
		if text, ok := c.Text(t.GetString("err")); ok {
			return shorten(text)
		}
		return "ERR unknown error"
	}
	text, _ := c.ToString(raised.Value).Str()
	return "ERR " + shorten(text)
}

// stringTable returns an array of strings.
func stringTable(c *lua.Call, list [][]byte) lua.Value {
	t := c.NewTable(len(list), 0)
	for i, b := range list {
		t.SetInt(i+1, c.NewBytes(b))
	}
	return t.Value()
}

// refusal returns an error with the text of an error reply.
func refusal(format string, args ...any) error {
	return errors.New(shorten("ERR " + fmt.Sprintf(format, args...)))
}

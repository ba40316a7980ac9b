package script

import (
	"errors"
	"slices"
	"strings"

	"diskv/internal/redis/lua"
)

// Library is a compiled source of FUNCTION LOAD. It never changes.
type Library struct {
	Name      string
	Source    string
	Functions []*Function // in the order of their registration
	// Weight is the work of loading. It is more than the library's memory.
	Weight int
	// Memory is an estimate in bytes.
	Memory int
	chunk  *lua.Chunk
}

// Function describes a function of a library.
type Function struct {
	Library     *Library
	Name        string
	Description *string // nil: none
	Flags       Flags
}

// MaxName is the largest size of a function's name in bytes.
const MaxName = 1 << 10

const (
	errName  = " names can only contain letters, numbers, or underscores(_) and must be at least one character long" // after its subject
	errTwice = "Function already exists in the library"
)

func validName(name string) bool {
	return name != "" && len(name) <= MaxName && !strings.ContainsFunc(name, func(r rune) bool {
		return r != '_' && (r < '0' || r > '9') && (r|0x20 < 'a' || r|0x20 > 'z')
	})
}

// Load compiles a library and runs its body. The host receives only messages, and
// may be nil. The text of the error is an error reply.
func (e *Engine) Load(source string, host Host, budget Budget, rules Rules) (*Library, error) {
	if !strings.HasPrefix(source, "#!") {
		return nil, refusal("Missing library metadata")
	}
	weighed := &scale{Budget: budget}
	words, body := cutShebang(source, weighed, rules)
	name, err := libraryName(words)
	if err != nil {
		return nil, err
	}
	l := &Library{Name: name, Source: source}
	l.chunk, err = lua.Compile("user_function", body, weighed, rules, valkeyTable, clockTable)
	if err != nil {
		return nil, refusal("Error compiling function: %v", err)
	}
	taken := map[string]bool{}
	add := func(c *lua.Call, f Function, _ lua.Value) {
		c.Charge(64, 512)
		lower := strings.ToLower(f.Name)
		if taken[lower] {
			raise(c, errTwice)
		}
		taken[lower], f.Library = true, l
		l.Functions = append(l.Functions, &f)
	}
	var failed error
	err = e.run(Run{Host: host, Budget: weighed, Rules: rules.Weighing()}, func(c *lua.Call) {
		if raised := c.Try(func() { e.runBody(c, l, add) }); raised != nil {
			failed = errors.New(errorText(c, raised))
		}
	})
	if failed != nil && e.dialect == Valkey91 && slices.Contains([]string{"ERR " + errTwice, "ERR Function" + errName}, failed.Error()) {
		return nil, failed // Valkey checks the names after the body
	}
	err = errors.Join(err, failed)
	if err != nil {
		return nil, refusal("Error registering functions: %v", err)
	}
	if len(l.Functions) == 0 {
		return nil, refusal("No functions registered")
	}
	l.Weight, l.Memory = weighed.weight, l.chunk.Bytes()
	return l, nil
}

// libraryName checks the first line of a library.
func libraryName(words []string) (name string, err error) {
	if words == nil {
		return "", refusal("Invalid library metadata")
	}
	named := false
	for _, word := range words[1:] {
		key, value, ok := strings.Cut(word, "=")
		switch {
		case !ok || !strings.EqualFold(key, "name"):
			return "", refusal("Invalid metadata value given: %s", word)
		case named:
			return "", refusal("Invalid metadata value, name argument was given multiple times")
		}
		name, named = value, true
	}
	switch engine := words[0][len("#!"):]; {
	case !named:
		return "", refusal("Library name was not given")
	case !validName(name):
		return "", refusal("Library" + errName)
	case !strings.EqualFold(engine, "lua"):
		return "", refusal("Engine '%s' not found", engine)
	}
	return name, nil
}

// runBody runs the body of a library. The body sees neither keys nor random numbers,
// so it registers the same functions each time.
func (e *Engine) runBody(c *lua.Call, l *Library, register func(*lua.Call, Function, lua.Value)) {
	e.register = register
	c.UseGlobals(e.loading)
	c.Invoke(c.Load(l.chunk))
	c.UseGlobals(e.vm.Globals())
	e.register = nil
}

// registerFunction implements redis.register_function.
func (e *Engine) registerFunction(c *lua.Call) {
	var f Function
	var callback lua.Value
	name := e.dialect.words("redis.register_function", "server.register_function")
	switch {
	case e.register == nil:
		raise(c, name+" can only be called on FUNCTION LOAD command")
	case c.Len() == 1:
		f, callback = namedArguments(c, name)
	case c.Len() == 2:
		f.Name = textOr(c, c.Arg(1), "first argument to "+name+" must be a string")
		callback = c.Arg(2)
		if callback.Kind() != lua.KindFunction {
			raise(c, "second argument to "+name+" must be a function")
		}
	default:
		raise(c, "wrong number of arguments to "+name)
	}
	c.Charge(4+len(f.Name), 0)
	if !validName(f.Name) {
		raise(c, e.dialect.words("Library", "Function")+errName)
	}
	e.register(c, f, callback)
}

// namedArguments reads the table of a call of the function with a name.
func namedArguments(c *lua.Call, name string) (f Function, callback lua.Value) {
	t := c.Arg(1).Table()
	if t == nil {
		raise(c, "calling "+name+" with a single argument is only applicable to Lua table (representing named arguments).")
	}
	named := false
	for k, v := range t.All() {
		key := textOr(c, k, "named argument key given to "+name+" is not a string")
		c.Charge(len(key), 0)
		switch strings.ToLower(key) {
		case "function_name":
			f.Name, named = textOr(c, v, "function_name argument given to "+name+" must be a string"), true
		case "description":
			f.Description = new(textOr(c, v, "description argument given to "+name+" must be a string"))
		case "callback":
			callback = v
			if v.Kind() != lua.KindFunction {
				raise(c, "callback argument given to "+name+" must be a function")
			}
		case "flags":
			f.Flags = functionFlags(c, name, v.Table())
		default:
			raise(c, "unknown argument given to "+name)
		}
	}
	if !named {
		raise(c, name+" must get a function name argument")
	}
	if callback.IsNil() {
		raise(c, name+" must get a callback argument")
	}
	return f, callback
}

func functionFlags(c *lua.Call, name string, t *lua.Table) (flags Flags) {
	if t == nil {
		raise(c, "flags argument to "+name+" must be a table representing function flags")
	}
	for i := 1; !t.GetInt(i).IsNil(); i++ {
		flag, _ := t.GetInt(i).Str()
		c.Charge(len(flag), 0)
		if !flags.add(strings.ToLower(flag)) {
			raise(c, "unknown flag given")
		}
	}
	return flags
}

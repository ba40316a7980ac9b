package admin

import (
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"diskv/internal/state/settingdef"
	"diskv/kv"
)

// setting is a parameter of CONFIG GET, CONFIG SET and the config file. Parameters have the names
// of diskvd's flags, and those of Redis and Valkey. Each one stands in exactly one table:
//
//	takes effect    memberSettings, accessSettings, sourceSettings, kv.GroupSettings; startSettings only at the start
//	without effect  inertSettings
//	refused         refusedSettings
//
// Package settingdef defines those that take effect, and these tables only bind them to their values.
//
// The tables are functions, and the functions that make their entries are not inlined. Otherwise they would all join
// in one huge initializer, which takes seconds to compile.
type setting struct {
	name, alias string
	def         *settingdef.Setting // nil for one without effect, or a refused one
	unit        settingdef.Unit
	// respell, if not nil, takes the place of unit for a value of several parts; see [setting.plain].
	respell func(typed string) string
	get     func(s *Service) string
	// set checks a value. It returns a function that applies the value, or the reason for a
	// refusal. It is nil for a setting that follows from a flag. The check of a config file
	// precedes the member, so only the returned function may use s.
	set func(s *Service, value []byte) (apply func(), wrong string)
	// fits, if not nil, returns the reason why the running member cannot take a valid value.
	fits func(s *Service, value []byte) (wrong string)
	// group, if not nil, replaces set, except at a shardmaster: the value goes through the log.
	group *kv.GroupSetting
	// edit, if not nil, returns the edit of the users for a value that set has accepted.
	edit func(value string) [][]byte
	// logged, if not nil, returns the command of the store for a value that set has accepted. Such
	// a setting has no effect in a config file.
	logged func(value string) [][]byte

	hidden    bool // no pattern matches it
	secret    bool // logs and errors hide the value
	inert     bool // it has no effect
	startOnly bool // CONFIG SET cannot change it
	list      bool // its value has several words
}

// allSettings joins the tables.
var allSettings = slices.Concat(
	defined(slices.Concat(startSettings(), memberSettings(), accessSettings(), sourceSettings(), groupSettings())),
	inertSettings(), refusedSettings())

// defined completes settings from their definitions.
func defined(all []setting) []setting {
	for i := range all {
		p := &all[i]
		p.def = settingdef.Named(p.name)
		p.unit = p.def.Unit
		p.alias = p.def.Alias
		if p.name == p.def.Alias { // CONFIG REWRITE writes the name of Redis, and not that of the flag
			p.alias = p.def.Name
		}
		if p.def.Scope == settingdef.Start && p.set != nil {
			p.startOnly = true
		}
	}
	return all
}

// findSetting returns the setting with a name or alias in lower case, or nil.
func findSetting(name string) *setting {
	for i := range allSettings {
		if p := &allSettings[i]; name != "" && (p.name == name || p.alias == name) {
			return p
		}
	}
	return nil
}

// IsSetting reports whether a name in lower case is that of a setting.
func IsSetting(name string) bool { return findSetting(name) != nil }

// Frequent syntaxes of settings.
var (
	noOrYes    = kv.Syntax{Parse: parseYesNo, Format: func(v int64) string { return yesNo(v != 0) }}
	anyCount   = kv.IntegerSyntax(0, math.MaxInt64)
	anyInt     = kv.IntegerSyntax(math.MinInt32, math.MaxInt32)
	anySize    = kv.SizeSyntax(0, math.MaxInt64)
	anyPort    = kv.IntegerSyntax(0, math.MaxUint16)
	anySeconds = kv.IntegerSyntax(0, math.MaxInt32)
)

const errYesOrNo = "argument must be 'yes' or 'no'"

func parseYesNo(text []byte) (value int64, wrong string) {
	for i, word := range []string{"no", "yes"} {
		if len(text) == len(word) && strings.EqualFold(string(text), word) {
			return int64(i), ""
		}
	}
	return 0, errYesOrNo
}

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

//go:noinline
func fixed(value string) func(*Service) string { return func(*Service) string { return value } }

// parsed returns the set function of a setting with a syntax.
//
//go:noinline
func parsed(syntax kv.Syntax, apply func(s *Service, v int64)) func(*Service, []byte) (func(), string) {
	return func(s *Service, value []byte) (func(), string) {
		v, wrong := syntax.Parse(value)
		return func() { apply(s, v) }, wrong
	}
}

// number returns the set function of an integer setting with bounds.
//
//go:noinline
func number(low, high int64, apply func(s *Service, v int64)) func(*Service, []byte) (func(), string) {
	return parsed(kv.IntegerSyntax(low, high), apply)
}

// variable returns a setting that is one number of the server.
//
//go:noinline
func variable(name string, syntax kv.Syntax, of func(*Service) *atomic.Int64) setting {
	return setting{name: name, get: func(s *Service) string { return syntax.Format(of(s).Load()) },
		set: parsed(syntax, func(s *Service, v int64) { of(s).Store(v) })}
}

// spelling returns the form of a value that CONFIG GET shows, or the reason against the value.
type spelling func(value string) (shown, wrong string)

//go:noinline
func spellingOf(syntax kv.Syntax) spelling {
	return func(value string) (string, string) {
		v, wrong := syntax.Parse([]byte(value))
		return syntax.Format(v), wrong
	}
}

func anyText(value string) (shown, wrong string) { return value, "" }

// remembered returns a setting whose value the service keeps as text; see [Service.Text].
//
//go:noinline
func remembered(name, initial string, spell spelling) setting {
	return setting{name: name, get: func(s *Service) string { return s.recall(name, initial) },
		set: func(s *Service, value []byte) (func(), string) {
			if len(value) > maxText {
				return nil, "argument is too long"
			}
			shown, wrong := spell(string(value))
			return func() { s.texts.set(name, shown) }, wrong
		}}
}

// definedText returns a remembered setting that begins with its default.
//
//go:noinline
func definedText(name string, spell spelling) setting {
	return remembered(name, settingdef.Named(name).Default, spell)
}

// byName holds texts by the name of a setting. The zero value is empty. Any goroutine may use it.
type byName struct {
	mu    sync.Mutex
	texts map[string]string
}

func (b *byName) set(name, text string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.texts == nil {
		b.texts = make(map[string]string)
	}
	b.texts[name] = text
}

func (b *byName) get(name string) (text string, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	text, ok = b.texts[name]
	return text, ok
}

func (s *Service) recall(name, initial string) string {
	if value, ok := s.texts.get(name); ok {
		return value
	}
	return initial
}

// Text returns the value of a setting as CONFIG GET shows it. The setting must exist.
func (s *Service) Text(name string) string { return findSetting(name).get(s) }

//go:noinline
func (p setting) or(alias string) setting {
	p.alias = alias
	return p
}

//go:noinline
func (p setting) in(unit settingdef.Unit) setting {
	p.unit = unit
	return p
}

//go:noinline
func (p setting) showing(get func(*Service) string) setting {
	p.get = get
	return p
}

//go:noinline
func (p setting) hide() setting {
	p.hidden = true
	return p
}

//go:noinline
func (p setting) conceal() setting {
	p.secret = true
	return p
}

//go:noinline
func (p setting) atStart() setting {
	p.startOnly = true
	return p
}

//go:noinline
func (p setting) words() setting {
	p.list = true
	return p
}

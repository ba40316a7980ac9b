// Package settingdef defines each setting of a member and of its group once.
//
// An operator reaches a setting by a flag, a variable, a line of the config file, CONFIG or diskvctl option. If each
// way had its own list, they would disagree on names, units and defaults. So they all ask [Topics], and only bind a
// name to the place of its value. docs/settings.md is generated from the same table.
//
// The table lacks the parameters of Redis that have no effect in diskv, and the flags of diskvd dev and diskvd proxy.
package settingdef

import (
	"strconv"
	"time"
)

// Setting is a row of the table.
type Setting struct {
	Name  string
	Alias string // the other name in Redis, for CONFIG and the config file
	Flag  bool   // diskvd has --Name, and its variable
	Binds bool   // the value is an address at which the member listens, so it belongs to one machine
	Scope Scope
	Unit  Unit
	// Default is the value in a new group, as CONFIG SET takes it. A size is a bare number.
	Default string
	// Former is the value in a group from before that default, if it is another one. It belongs to the log format.
	Former string
	// Implied says in words what holds without a value, if Default is empty.
	Implied string
	// Help is the description. In that of a flag, backquotes mark the placeholder of the value.
	Help string
}

// Topic is a heading of the help and of docs/settings.md, with its settings in order.
type Topic struct {
	Heading  string
	Settings []Setting
}

// Scope says where a value holds, and so how it changes.
type Scope uint8

// The scopes.
const (
	Start   Scope = iota // one member, which reads it at its start
	Member               // one member; CONFIG SET changes it until the next start
	Group                // one group; CONFIG SET changes it through the log
	Cluster              // like Group, but the groups of a sharded cluster copy it from each other
	Option               // one group; diskvctl option set changes it
)

func (s Scope) String() string {
	return [...]string{"start", "member", "group", "cluster", "option"}[s]
}

// Replicated reports whether CONFIG SET changes the value at all members.
func (s Scope) Replicated() bool { return s == Group || s == Cluster }

// Unit says what a value measures, and what a bare number means.
type Unit uint8

// The units.
const (
	Text Unit = iota
	Switch
	Count
	Bytes
	Duration // only 0 may be a bare number
	Minutes
	Seconds
	Milliseconds
	Microseconds
)

func (u Unit) String() string {
	return [...]string{"text", "yes or no", "number", "bytes", "duration", "minutes", "seconds", "milliseconds", "microseconds"}[u]
}

// Step returns the time for which a bare 1 stands, or 0 if it stands for no time.
func (u Unit) Step() time.Duration {
	return [...]time.Duration{Minutes: time.Minute, Seconds: time.Second, Milliseconds: time.Millisecond, Microseconds: time.Microsecond}[u]
}

// All returns the settings in the order of the table.
func All() (all []*Setting) {
	for _, topic := range Topics {
		for i := range topic.Settings {
			all = append(all, &topic.Settings[i])
		}
	}
	return all
}

var byName = index()

func index() map[string]*Setting {
	named := make(map[string]*Setting)
	for _, s := range All() {
		named[s.Name] = s
		if s.Alias != "" {
			named[s.Alias] = s
		}
	}
	return named
}

// Find returns the setting with a name or an alias in lower case, or nil.
func Find(name string) *Setting { return byName[name] }

// Named is [Find] for a name in the source code. It panics if the table lacks it.
func Named(name string) *Setting {
	s := Find(name)
	if s == nil {
		panic("settingdef: the table has no setting " + name)
	}
	return s
}

// Flags returns the names of the flags.
func Flags() (names []string) {
	for _, s := range All() {
		if s.Flag {
			names = append(names, s.Name)
		}
	}
	return names
}

// Options returns the settings that diskvctl option set changes.
func Options() (options []*Setting) {
	for _, s := range All() {
		if s.Scope == Option {
			options = append(options, s)
		}
	}
	return options
}

// Number returns the default of a setting whose value is a bare number, or 0 without one.
func (s *Setting) Number() int64 {
	n, _ := strconv.ParseInt(s.Default, 10, 64)
	return n
}

// Duration returns the default of a setting that measures time, or 0 without one.
func (s *Setting) Duration() time.Duration {
	if s.Unit != Duration {
		return time.Duration(s.Number()) * s.Unit.Step()
	}
	d, _ := time.ParseDuration(s.Default)
	return d
}

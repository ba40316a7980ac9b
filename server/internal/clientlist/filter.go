package clientlist

import (
	"fmt"
	"strings"
	"time"

	"diskv/internal/redis/resp"
)

const errSyntax = "ERR syntax error"

// condition is one filter of CLIENT LIST or CLIENT KILL.
type condition func(o *Info) bool

// Filter holds the conditions of a command by their options. A repeated option replaces
// the earlier one, except that ids add up.
type Filter struct {
	conditions map[string]condition
	ids        map[uint64]bool // of the option ID
}

// Includes reports whether a connection passes all conditions.
func (f Filter) Includes(o *Info) bool {
	for _, holds := range f.conditions {
		if !holds(o) {
			return false
		}
	}
	return true
}

// NamesIDs reports whether the filter has ids.
func (f Filter) NamesIDs() bool { return len(f.ids) > 0 }

// HasAllIDs reports whether the filter has ids, and as many connections have passed it.
func (f Filter) HasAllIDs(passed int64) bool { return f.NamesIDs() && passed >= int64(len(f.ids)) }

// HasAddress reports whether the filter names the address of a client, and a connection has passed it.
func (f Filter) HasAddress(passed int64) bool { return f.conditions["ADDR"] != nil && passed > 0 }

// filterOption is an option with one value. parse gets the option as errors name it.
type filterOption struct {
	parse     func(c *Asker, option, value string) (holds condition, refusal string)
	negatable bool // NOT- may precede it
}

var filterOptions = map[string]filterOption{
	"ADDR":     {byText(func(o *Info) string { return o.Addr }), true},
	"LADDR":    {byText(func(o *Info) string { return o.LocalAddr }), true},
	"IP":       {byText((*Info).ip), true},
	"NAME":     {byText(func(o *Info) string { return o.Name }), true},
	"LIB-NAME": {byText(func(o *Info) string { return o.LibName }), true},
	"LIB-VER":  {byText(func(o *Info) string { return o.LibVersion }), true},
	"FLAGS":    {byLetters("flags", "OSMPxbtRBdcuAUreTIiEN", (*Info).flags), true},
	"CAPA":     {byLetters("capa", "r", (*Info).capabilities), true},
	"TYPE":     {byKind, true},
	"USER":     {byUser, true},
	"DB":       {byDatabase, true},
	"MAXAGE":   {byTime(func(o *Info) time.Duration { return o.Age }), false},
	"IDLE":     {byTime(func(o *Info) time.Duration { return o.Idle }), false},
	"SKIPME":   {bySkipMe, false},
}

// Asker is the client that has sent a filter.
type Asker struct {
	ID        uint64
	Databases int
	HasUser   func(name string) bool
}

// Parse reads the options of a command. It returns the refusal of the first wrong one.
func Parse(c *Asker, args [][]byte) (_ Filter, refusal string) {
	f := Filter{conditions: map[string]condition{}, ids: map[uint64]bool{}}
	ids := map[string]map[uint64]bool{"ID": f.ids, "NOT-ID": {}}
	for len(args) > 0 {
		option := strings.ToUpper(string(args[0][:min(len(args[0]), 32)]))
		name, negated := strings.CutPrefix(option, "NOT-")
		var holds condition
		switch o, known := filterOptions[name]; {
		case name == "ID":
			listed := ids[option]
			args, refusal = readIDs(listed, args[1:])
			holds = func(o *Info) bool { return listed[o.ID] }
		case !known || negated && !o.negatable || len(args) < 2:
			refusal = errSyntax
		default:
			holds, refusal = o.parse(c, option, string(args[1]))
			args = args[2:]
		}
		if refusal != "" {
			return Filter{}, refusal
		}
		f.conditions[option] = func(o *Info) bool { return holds(o) != negated }
	}
	return f, ""
}

// readIDs adds the numbers at the beginning of args to ids.
func readIDs(ids map[uint64]bool, args [][]byte) (rest [][]byte, refusal string) {
	for ; len(args) > 0; args = args[1:] {
		id, ok := resp.ParseInt(args[0])
		if !ok {
			break
		}
		if id < 1 {
			return nil, "ERR client-id should be greater than 0"
		}
		ids[uint64(id)] = true
	}
	return args, ""
}

// byText compares a text. An empty one is not set, and equals nothing.
func byText(of func(*Info) string) func(*Asker, string, string) (condition, string) {
	return func(_ *Asker, _, value string) (condition, string) {
		return func(o *Info) bool { return value != "" && of(o) == value }, ""
	}
}

// byLetters demands all letters of the value.
func byLetters(what, known string, of func(*Info) string) func(*Asker, string, string) (condition, string) {
	return func(_ *Asker, option, value string) (condition, string) {
		if strings.Trim(value, known) != "" {
			if !strings.HasPrefix(option, "NOT-") {
				option = "provided"
			}
			return nil, fmt.Sprintf("ERR Unknown %s found in the %s filter: %.128s", what, option, value)
		}
		var wanted []rune // without repetitions, so that a long value costs nothing for each client
		for _, letter := range known {
			if strings.ContainsRune(value, letter) {
				wanted = append(wanted, letter)
			}
		}
		return func(o *Info) bool { return strings.Trim(string(wanted), of(o)) == "" }, ""
	}
}

// byTime demands at least the seconds of the value.
func byTime(of func(*Info) time.Duration) func(*Asker, string, string) (condition, string) {
	return func(_ *Asker, option, value string) (condition, string) {
		seconds, ok := resp.ParseInt([]byte(value))
		switch {
		case !ok:
			return nil, "ERR " + strings.ToLower(option) + " is not an integer or out of range"
		case seconds <= 0:
			return nil, "ERR " + strings.ToLower(option) + " should be greater than 0"
		}
		return func(o *Info) bool { return int64(of(o)/time.Second) >= seconds }, ""
	}
}

// kinds maps the words for a TYPE to the results of Info.kind.
var kinds = map[string]string{"normal": "normal", "pubsub": "pubsub", "master": "master", "primary": "master", "replica": "replica", "slave": "replica"}

func byKind(_ *Asker, _, value string) (condition, string) {
	kind, ok := kinds[strings.ToLower(value)]
	if !ok {
		return nil, fmt.Sprintf("ERR Unknown client type '%.128s'", value)
	}
	return func(o *Info) bool { return o.kind() == kind }, ""
}

func byUser(c *Asker, _, value string) (condition, string) {
	if !c.HasUser(value) {
		return nil, fmt.Sprintf("ERR No such user '%.128s'", value)
	}
	return func(o *Info) bool { return o.User == value }, ""
}

func byDatabase(c *Asker, option, value string) (condition, string) {
	db, ok := resp.ParseInt([]byte(value))
	switch {
	case !ok || db != int64(int32(db)):
		return nil, "ERR " + option + " is not an integer or out of range"
	case db < 0 || db >= int64(c.Databases):
		return nil, fmt.Sprintf("ERR %s number should be between 0 and %d", option, c.Databases-1)
	}
	return func(o *Info) bool { return int64(o.DB) == db }, ""
}

func bySkipMe(c *Asker, _, value string) (condition, string) {
	skip := strings.EqualFold(value, "yes")
	if !skip && !strings.EqualFold(value, "no") {
		return nil, errSyntax
	}
	return func(o *Info) bool { return !skip || o.ID != c.ID }, ""
}

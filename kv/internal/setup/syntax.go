package setup

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"diskv/internal/data/datatype"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
)

// maxSettingText bounds the name and the value of a setting in bytes.
const maxSettingText = 256

// Syntax converts between the text of a setting and its value.
type Syntax struct {
	// Parse returns an empty refusal for a valid text. Its time has a fixed bound.
	Parse  func(text []byte) (value int64, refusal string)
	Format func(value int64) string
}

var anyCount, anySize = IntegerSyntax(0, math.MaxInt64), SizeSyntax(0, math.MaxInt64)

var versionSyntax = Syntax{
	Parse: func(text []byte) (int64, string) {
		v, ok := release.ParseRedisVersion(string(command.Cut(text, maxSettingText)))
		if !ok {
			return 0, "argument must be a version of Redis, such as 8.0.0 or 7.2.4"
		}
		return int64(v), ""
	},
	Format: func(value int64) string { return release.RedisVersion(value).String() },
}

// IntegerSyntax accepts integers from low to high.
func IntegerSyntax(low, high int64) Syntax {
	return rangeSyntax(low, high, resp.ParseInt, "argument couldn't be parsed into an integer")
}

// SizeSyntax accepts low to high bytes, with an optional unit such as mb.
func SizeSyntax(low, high int64) Syntax {
	return rangeSyntax(low, high, parseSize, "argument must be a memory value")
}

// rangeSyntax is not inlined, because tables of settings call it a hundred times.
//
//go:noinline
func rangeSyntax(low, high int64, parse func([]byte) (int64, bool), malformed string) Syntax {
	return Syntax{func(text []byte) (int64, string) {
		switch value, ok := parse(command.Cut(text, maxSettingText)); {
		case !ok:
			return 0, malformed
		case value < low || value > high:
			return 0, fmt.Sprintf("argument must be between %d and %d inclusive", low, high)
		default:
			return value, ""
		}
	}, func(value int64) string { return strconv.FormatInt(value, 10) }}
}

var sizeUnits = map[string]int64{"": 1, "b": 1, "k": 1e3, "kb": 1 << 10, "m": 1e6, "mb": 1 << 20, "g": 1e9, "gb": 1 << 30}

func parseSize(text []byte) (int64, bool) {
	digits := bytes.TrimRight(text, "bkmgBKMG")
	n, ok := resp.ParseInt(digits)
	unit := sizeUnits[strings.ToLower(string(text[len(digits):]))]
	return n * unit, ok && n >= 0 && unit != 0 && n <= math.MaxInt64/unit
}

// ChoiceSyntax accepts one of the words in any case. The value is the index of the word.
//
//go:noinline
func ChoiceSyntax(words ...string) Syntax {
	return Syntax{func(text []byte) (int64, string) {
		for i, word := range words {
			if command.Is(text, strings.ToUpper(word)) {
				return int64(i), ""
			}
		}
		return 0, "argument(s) must be one of the following: " + strings.Join(words, ", ")
	}, func(value int64) string { return words[value] }}
}

// setSyntax accepts a list of names, and gives each one the bit of its index.
func setSyntax(names []string, equal func(a, b string) bool, wrong string) Syntax {
	parse := func(text []byte) (bits int64, refusal string) {
		if len(text) > maxSettingText {
			return 0, wrong
		}
		for word := range strings.FieldsSeq(string(text)) {
			i := slices.IndexFunc(names, func(name string) bool { return equal(name, word) })
			if i < 0 {
				return 0, wrong
			}
			bits |= 1 << i
		}
		return bits, ""
	}
	format := func(bits int64) string {
		var set []string
		for i, name := range names {
			if bits&(1<<i) != 0 {
				set = append(set, name)
			}
		}
		return strings.Join(set, " ")
	}
	return Syntax{parse, format}
}

var modulesSyntax = func() Syntax {
	var names []string
	for _, m := range datatype.Modules {
		names = append(names, m.Name)
	}
	return setSyntax(names, strings.EqualFold, "argument(s) must be among the modules "+strings.Join(names, " "))
}()

var eventSyntax = Syntax{eventParser(command.EventLetters, "Ag$lshzxeKEtmdnocaSTIV"), formatEvents}

// eventParser returns the parser for A and the first of [command.EventLetters]. Its refusal lists them in Redis' order.
func eventParser(known, listed string) func([]byte) (int64, string) {
	return func(letters []byte) (int64, string) {
		var e command.Events
		for n, letter := range letters {
			switch i := strings.IndexByte(known, letter); {
			case n == maxSettingText || i < 0 && letter != 'A':
				return 0, "Invalid event class character. Use '" + listed + "'."
			case i < 0:
				e |= command.UsualEvents
			default:
				e |= 1 << i
			}
		}
		if e&command.UsualEvents == command.UsualEvents {
			e &^= command.ArrayEvents // A includes it
		}
		return int64(e), ""
	}
}

func formatEvents(value int64) string {
	e := command.Events(value)
	var letters []byte
	if e&command.UsualEvents == command.UsualEvents {
		letters, e = append(letters, 'A'), e&^command.UsualEvents
	}
	for _, letter := range []byte("g$lshzxetdanocKEmSTIV") {
		if e&(1<<strings.IndexByte(command.EventLetters, letter)) != 0 {
			letters = append(letters, letter)
		}
	}
	return string(letters)
}

// forbiddable has the commands for the bits of script-forbidden-commands, whose text fits into maxSettingText. The order
// belongs to the log format.
var forbiddable = strings.Fields(`flushall flushdb swapdb keys scan randomkey dbsize select move copy rename renamenx del unlink
	dump restore sort sort_ro object expire pexpire expireat pexpireat persist publish spublish
	mget mset smembers srem spop sinter sunion hgetall lrange zrange`)

var forbiddenSyntax = setSyntax(forbiddable, func(a, b string) bool { return a == b }, "argument(s) must be commands that scripts can lack")

// ForbidsInScripts reports whether script-forbidden-commands has a command, whose name is in lower case.
func ForbidsInScripts(settings *command.Settings, name string) bool {
	i := slices.Index(forbiddable, name)
	return i >= 0 && settings.ForbiddenInScripts&(1<<i) != 0
}

var policyNames = []string{
	"volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl",
	"allkeys-lru", "allkeys-lfu", "allkeys-random", "noeviction", "volatile-lrm", "allkeys-lrm",
}

var policySyntax = ChoiceSyntax(policyNames...)

// PolicyName returns the name of an eviction policy in maxmemory-policy.
func PolicyName(p command.Policy) string { return policyNames[p] }

// Package idlewrite knows the writes that often change nothing, such as a pop from an empty queue.
//
// Redis writes nothing to its disk for such an idle write, and applications poll with them. A slot would cost each poll an fsync at
// every member. So a member may try one as a read, like a script. A [Forecast] says whether that is worth a trial, and the store
// finds out by a dry run whether the write is idle. So a wrong forecast only costs time.
package idlewrite

// MaxArgs bounds the arguments of an idle write, because nobody pays for the look at its keys.
const MaxArgs = 16

// Kind is a command that is often idle, or 0 for any other.
type Kind uint8

const scriptLoad, setBit = "script|load", "setbit"

var commands = [...]string{
	"",
	"del", "unlink", "getdel", "delifeq", "getex", "expire", "pexpire", "expireat", "pexpireat", "persist",
	"set", "setnx", setBit, "pfadd", "hsetnx", "hdel", "sadd", "spop", "srem", "smove",
	"lpop", "rpop", "lmpop", "blpop", "brpop", "blmpop", "lrem", "ltrim", "rpoplpush", "brpoplpush", "lmove", "blmove",
	"zadd", "zpopmin", "zpopmax", "zmpop", "bzpopmin", "bzpopmax", "bzmpop", "zrem", "zremrangebyscore", "zremrangebyrank", "zremrangebylex",
	"xack", "xreadgroup", "xautoclaim", "xtrim",
	scriptLoad,
}

var kinds = func() map[string]Kind {
	all := make(map[string]Kind)
	for i, name := range commands {
		all[name] = Kind(i)
	}
	return all
}()

// KindOf returns the kind of a write with a name in lower case. args begins with the name.
func KindOf(name string, args [][]byte) Kind {
	if len(args) > MaxArgs || !hasIdleForm(name, args) {
		return 0
	}
	if len(args) == 3 && is(args[0], "script") && is(args[1], "load") {
		name = scriptLoad
	}
	return kinds[name]
}

// hasIdleForm reports whether the options of a write let it be idle often, and let its reply tell so.
func hasIdleForm(name string, args [][]byte) bool {
	switch name {
	case "set":
		return setsIfAbsent(args)
	case "zadd":
		return addsOnCondition(args)
	case setBit:
		return len(args) == 4 && string(args[3]) == "1"
	}
	return true
}

// LoadsScript reports whether the kind is SCRIPT LOAD.
func (k Kind) LoadsScript() bool { return commands[k] == scriptLoad }

// addsOnCondition reports whether a ZADD has the option NX, GT, LT or CH. Without them, a reply of 0 usually means a new score.
func addsOnCondition(args [][]byte) bool {
	for _, option := range args[min(2, len(args)):] {
		if !is(option, "xx") {
			return is(option, "nx") || is(option, "gt") || is(option, "lt") || is(option, "ch")
		}
	}
	return false
}

// setsIfAbsent reports whether a SET has the option NX, and otherwise at most a deadline.
func setsIfAbsent(args [][]byte) (nx bool) {
	for i := 3; i < len(args); i++ {
		switch option := args[i]; {
		case is(option, "nx"):
			nx = true
		case is(option, "px"), is(option, "ex"), is(option, "pxat"), is(option, "exat"):
			i++
		default:
			return false
		}
	}
	return nx
}

// is reports whether an argument is a word of lower-case ASCII letters, in any case.
func is(arg []byte, word string) bool {
	const lowerCase = 'a' - 'A'
	if len(arg) != len(word) {
		return false
	}
	for i, c := range arg {
		if c|lowerCase != word[i] {
			return false
		}
	}
	return true
}

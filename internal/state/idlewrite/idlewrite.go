// Package idlewrite knows the writes that often change nothing, such as a pop from an empty queue.
//
// Redis writes nothing to its disk for such an idle write, and applications poll with them. A slot would cost each poll an fsync at
// every member. So a member may try one as a read, like a script. A [Forecast] says whether that is worth a trial, and the store
// decides by the [Rule] whether the write is idle. So a wrong forecast only costs time.
package idlewrite

// Rule is the state in which a write is idle.
type Rule uint8

// The rules.
const (
	Never       Rule = iota
	NoKeys           // all its keys are absent
	NoSource         // its first key is absent
	KeyTaken         // its key has a string, as for a lock that is held
	NoDelivery       // its streams have nothing for a consumer that they have seen lately
	NoExcess         // its stream has nothing to trim
	NoElements       // its key is absent, or has nothing that it would remove
	HasElements      // its key has all that it would add, such as the members of a set, or a bit
	Loaded           // its script is loaded already, in a group that shares it with no other
)

// MaxArgs bounds the arguments of an idle write, because nobody pays for the look at its keys.
const MaxArgs = 16

// Kind is a command that has a rule, or 0 for any other.
type Kind uint8

const scriptLoad, setBit = "script|load", "setbit"

var commands = [...]struct {
	name string
	rule Rule
}{
	{"", Never},
	{"del", NoKeys}, {"unlink", NoKeys}, {"getdel", NoKeys}, {"getex", NoKeys}, {"hdel", NoElements},
	{"expire", NoKeys}, {"pexpire", NoKeys}, {"expireat", NoKeys}, {"pexpireat", NoKeys}, {"persist", NoKeys},
	{"lpop", NoKeys}, {"rpop", NoKeys}, {"lmpop", NoKeys}, {"blpop", NoKeys}, {"brpop", NoKeys}, {"blmpop", NoKeys},
	{"lrem", NoElements}, {"ltrim", NoKeys}, {"spop", NoKeys}, {"srem", NoElements},
	{"zpopmin", NoKeys}, {"zpopmax", NoKeys}, {"zmpop", NoKeys}, {"bzpopmin", NoKeys}, {"bzpopmax", NoKeys}, {"bzmpop", NoKeys},
	{"zrem", NoElements}, {"zremrangebyscore", NoElements}, {"zremrangebyrank", NoElements}, {"zremrangebylex", NoElements},
	{"rpoplpush", NoSource}, {"brpoplpush", NoSource}, {"lmove", NoSource}, {"blmove", NoSource}, {"smove", NoSource},
	{"set", KeyTaken}, {"setnx", KeyTaken},
	{"hsetnx", HasElements}, {"sadd", HasElements}, {"zadd", HasElements}, {"pfadd", HasElements}, {setBit, HasElements},
	{"xack", NoElements}, {"delifeq", NoElements},
	{"xreadgroup", NoDelivery}, {"xautoclaim", NoDelivery},
	{"xtrim", NoExcess},
	{scriptLoad, Loaded},
}

var kinds = func() map[string]Kind {
	all := make(map[string]Kind)
	for i, c := range commands {
		all[c.name] = Kind(i)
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

// Rule returns the state in which a write of the kind is idle.
func (k Kind) Rule() Rule { return commands[k].rule }

// Names returns the commands that have a rule.
func Names(r Rule) (names []string) {
	for _, c := range commands {
		if c.rule == r {
			names = append(names, c.name)
		}
	}
	return names
}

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

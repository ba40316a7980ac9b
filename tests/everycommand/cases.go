package everycommand

import (
	"fmt"
	"slices"
	"strconv"
)

// key is a key with the value that it has before a case.
type key struct {
	db   int
	name string
	kind *kind
}

// keyOf returns a key whose name shows its kind.
func keyOf(k *kind, number int) key {
	return key{name: fmt.Sprintf("{%s}:%d", k.name, number), kind: k}
}

// keyMaker gives each case keys of its own. The number 0 belongs to the scene.
type keyMaker struct{ last int }

func (m *keyMaker) next(k *kind) key {
	m.last++
	return keyOf(k, m.last)
}

// keysFor returns a key for each kind. nil stands for the first key once more.
func (m *keyMaker) keysFor(kinds []*kind) (keys []key) {
	for _, k := range kinds {
		if k == nil {
			keys = append(keys, keys[0])
		} else {
			keys = append(keys, m.next(k))
		}
	}
	return keys
}

// way is a manner in which a client sends a call.
type way string

const (
	alone         way = "alone"
	inTransaction way = "in a transaction"
	inScript      way = "in a script"
	// A read rides here. The reference gets these commands one by one.
	betweenWrites way = "between two writes"
	// The member cannot read the values of this script ahead. It is a query if its command only reads.
	inScriptWithoutKeys way = "in a script that declares no keys"
)

var ways = []way{alone, inTransaction, inScript, inScriptWithoutKeys, betweenWrites}

// place is the member to which a client sends a call.
type place string

const (
	atLeader   place = "at the leader"
	atFollower place = "at a follower"
)

var places = []place{atLeader, atFollower}

// testCase is one call on certain keys.
type testCase struct {
	command *command
	call    call
	keys    []key // for the marks of the call
	way     way
	place   place
	arrival *arrival // nil unless the call waits
}

func (c *testCase) String() string {
	s := fmt.Sprintf("%.40q %s %s", c.words(), c.way, c.place)
	if c.arrival != nil {
		s += fmt.Sprintf(", served by %.40q", c.arrival.calls)
	}
	return s
}

// allKeys returns the keys that must exist before the case.
func (c *testCase) allKeys() []key {
	if c.arrival == nil {
		return c.keys
	}
	return slices.Concat(c.keys, c.arrival.keys)
}

// words returns the call with its keys and its timeout. A call that nobody serves ends after 10 ms.
func (c *testCase) words() call {
	words, keys := slices.Clone(c.call), c.keys
	for i, word := range words {
		switch {
		case isKey(word):
			words[i] = keys[0].name
			keys = keys[1:]
		case word == "@same":
			words[i] = c.keys[0].name
		case isTimeout(word) && c.arrival != nil:
			words[i] = "0"
		case word == secondsMark:
			words[i] = "0.01"
		case word == millisMark:
			words[i] = "10"
		}
	}
	return words
}

// wrap returns the commands that run some words in the way of the case.
func (c *testCase) wrap(words call) []call {
	const passOn = "return redis.pcall(unpack(ARGV))"
	switch {
	case c.way == alone:
		return []call{words}
	case c.way == inTransaction:
		return []call{{"MULTI"}, words, {"EXEC"}}
	case c.way == betweenWrites && c.command.readOnly():
		return []call{{"LPUSHX", "absent", "a"}, words, slices.Concat(call{"DEL", "absent"}, namesOf(c.keys))}
	case c.way == betweenWrites:
		return []call{{"SET", "absent", "a", "XX", "GET"}, words, {"GETDEL", "absent"}}
	case c.way == inScript:
		return []call{slices.Concat(call{"EVAL", passOn, strconv.Itoa(len(c.keys))}, namesOf(c.keys), words)}
	case c.command.readOnly():
		return []call{slices.Concat(call{"EVAL_RO", passOn, "0"}, words)}
	}
	return []call{slices.Concat(call{"EVAL", passOn, "0"}, words)}
}

func namesOf(keys []key) (names []string) {
	for _, k := range keys {
		names = append(names, k.name)
	}
	return names
}

// scene is a state of the whole database, and the cases that run on it one after the other.
type scene struct {
	command *command
	cases   []*testCase
	shared  []key // beside the keys of the cases
}

// weights are the keys that SORT reaches through its patterns.
var weights = []key{{name: "weight:member:03", kind: text}, {name: "weight:member:04", kind: text}}

func newScene(cases ...*testCase) *scene {
	s := &scene{command: cases[0].command, cases: cases, shared: weights}
	if len(cases[0].keys) == 0 {
		for _, k := range kinds {
			s.shared = append(slices.Clip(s.shared), keyOf(k, 0))
		}
	}
	return s
}

// keys returns each key of the scene once.
func (s *scene) keys() []key {
	all, seen := slices.Clone(s.shared), map[key]bool{}
	for _, c := range s.cases {
		for _, k := range c.allKeys() {
			if !seen[k] {
				seen[k] = true
				all = append(all, k)
			}
		}
	}
	return all
}

func anyIndexed(keys []key) bool {
	return slices.ContainsFunc(keys, func(k key) bool { return k.kind.indexed })
}

// scenesOf divides the cases of one command. A case gets a scene of its own if it may change the keys of others. Cases without
// indexed keys get a scene without indexes, because an index makes the member read more values ahead.
func scenesOf(cases []*testCase) (scenes []*scene) {
	var plain, indexed []*testCase
	for _, c := range cases {
		switch {
		case len(c.keys) == 0 && !c.command.readOnly(), c.arrival != nil && c.arrival.swaps:
			scenes = append(scenes, newScene(c))
		case anyIndexed(c.keys):
			indexed = append(indexed, c)
		default:
			plain = append(plain, c)
		}
	}
	const mostCases = 500 // far below the data at which a member spills by itself
	for _, together := range [][]*testCase{plain, indexed} {
		for part := range slices.Chunk(together, mostCases) {
			scenes = append(scenes, newScene(part...))
		}
	}
	return scenes
}

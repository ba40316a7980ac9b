// Package bag lets the fault tests treat all types like a string with APPEND. A bag is a key
// that collects unique marks. All marks end with the same byte, which occurs nowhere else.
package bag

import (
	"slices"
	"strings"

	"diskv/internal/redis/resp"
)

// Kind is the type of a bag.
type Kind int

// The kinds, and their number.
const (
	String Kind = iota
	List
	Set
	SortedSet
	ScriptedHash
	Kinds
)

var names = [Kinds]string{"string", "list", "set", "zset", "hash"}

func (k Kind) String() string { return names[k] }

// Of returns the kind that a key such as list-7 names. Other keys are strings.
func Of(key string) Kind {
	name, _, _ := strings.Cut(key, "-")
	return Kind(max(slices.Index(names[:], name), 0))
}

// Add returns the command that adds a mark.
func (k Kind) Add(key, mark string) []string {
	switch k {
	case List:
		return []string{"RPUSH", key, mark}
	case Set:
		return []string{"SADD", key, mark}
	case SortedSet:
		return []string{"ZADD", key, "1.5", mark}
	case ScriptedHash: // the members must agree on the random value
		return []string{"EVAL", "return redis.call('HSET', KEYS[1], ARGV[1], math.random(99))", "1", key, mark}
	default:
		return []string{"APPEND", key, mark}
	}
}

// Added returns the content after Add, and its reply.
func (k Kind) Added(content, mark string) (after string, reply int64) {
	switch all, end := content+mark, mark[len(mark)-1:]; k {
	case String:
		return all, int64(len(all))
	case List:
		return all, int64(strings.Count(all, end))
	default:
		return strings.Join(slices.Sorted(strings.SplitAfterSeq(all, end)), ""), 1
	}
}

// Read returns the command that reads all marks.
func (k Kind) Read(key string) []string {
	switch k {
	case List:
		return []string{"LRANGE", key, "0", "-1"}
	case Set:
		return []string{"SMEMBERS", key}
	case SortedSet:
		return []string{"ZRANGE", key, "0", "-1"}
	case ScriptedHash:
		return []string{"HKEYS", key}
	default:
		return []string{"GET", key}
	}
}

// AsString converts the reply to Read into that of GET. Other replies stay as they are.
func (k Kind) AsString(v resp.Value) resp.Value {
	if k == String || v.Kind != resp.KindArray && v.Kind != resp.KindSet {
		return v
	}
	if len(v.Elems) == 0 {
		return resp.Value{Kind: resp.KindNull}
	}
	marks := make([]string, len(v.Elems))
	for i, e := range v.Elems {
		marks[i] = string(e.Str)
	}
	if k == Set || k == ScriptedHash {
		slices.Sort(marks)
	}
	return resp.Value{Kind: resp.KindBulk, Str: []byte(strings.Join(marks, ""))}
}

package everycommand

import (
	"fmt"
	"slices"
	"strings"
)

// kind is a value that a key may have: a type in one of its forms.
type kind struct {
	name  string
	build []call // nil: the key is missing

	inMemory bool // it never moves to a file
	variant  bool // another form of a type, on which only the commands run that succeed on it
	indexed  bool // a search index has it
	expires  bool
}

const (
	// A small collection is one piece of memory, and a large one is a tree.
	small, large = 20, 120
	// lastOfDrained is the last ID in a drained stream. Other streams have further entries.
	lastOfDrained = "15-0"
)

// number is a string that is long enough for a file.
var number = "1." + strings.Repeat("0", 200)

var (
	missing = &kind{name: "missing", inMemory: true}
	text    = &kind{name: "string", build: []call{{"SET", sourceMark, number}}}
	list    = &kind{name: "list", build: collection("RPUSH @key", "member:%02[1]d", small)}
	// drained has no entry that its group has not read, and none that is pending.
	drained = &kind{name: "drained-stream", variant: true, build: append(entries(15), strings.Fields("XGROUP CREATE @key group $"))}

	kinds = []*kind{
		missing, text, list, drained,
		{name: "counter", inMemory: true, variant: true, build: lines("SET @key 10")},
		{name: "long-string", variant: true, expires: true, build: lines("SET @key begin", "SETRANGE @key 17000 end")},
		{name: "hyperloglog", variant: true, build: collection("PFADD @key", "member:%02[1]d", large)},
		{name: "large-list", variant: true, expires: true, build: collection("RPUSH @key", "member:%02[1]d", large)},
		{name: "hash", build: hash(small)},
		{name: "large-hash", variant: true, expires: true, build: hash(large)},
		{name: "dated-hash", inMemory: true, variant: true, build: append(hash(small), strings.Fields("HEXPIREAT @key 5000000000 FIELDS 1 member:03"))},
		{name: "indexed-hash", variant: true, indexed: true, build: append(hash(small), call{"HSET", sourceMark, "title", "quick fox", "colour", "red"})},
		{name: "set", build: collection("SADD @key", "member:%02[1]d", small)},
		{name: "large-set", variant: true, expires: true, build: collection("SADD @key", "member:%02[1]d", large)},
		{name: "integer-set", variant: true, build: collection("SADD @key", "10000000%02[1]d", small)},
		{name: "sorted-set", build: collection("ZADD @key", "%[1]d member:%02[1]d", small)},
		{name: "large-sorted-set", variant: true, expires: true, build: collection("ZADD @key", "%[1]d member:%02[1]d", large)},
		{name: "places", variant: true, build: collection("GEOADD @key", "13.%02[1]d 38.%02[1]d member:%02[1]d", small)},
		{name: "stream", build: stream(small)},
		{name: "large-stream", variant: true, expires: true, build: stream(large)},
		{name: "json", build: document(small)},
		{name: "large-json", variant: true, expires: true, build: document(large)},
		{name: "indexed-json", variant: true, indexed: true, build: document(small)},
		{name: "bloom", build: append(lines("BF.RESERVE @key 0.01 200"), collection("BF.MADD @key", "member:%02[1]d", small)...)},
	}
)

// indexes creates the search indexes for the kinds that have the mark indexed.
var indexes = lines(
	"FT.CREATE hashes PREFIX 1 {indexed-hash}: SCHEMA title TEXT colour TAG",
	"FT.CREATE documents ON JSON PREFIX 1 {indexed-json}: SCHEMA $.text AS title TEXT $.number AS number NUMERIC",
	"FT.CREATE all PREFIX 2 {hash}:0 {large-hash}:0 SCHEMA member:03 NUMERIC",
	"FT.ALIASADD alias hashes",
)

func lines(all ...string) (calls []call) {
	for _, line := range all {
		calls = append(calls, strings.Fields(line))
	}
	return calls
}

// collection returns one command that adds n elements.
func collection(head, element string, n int) []call {
	c := strings.Fields(head)
	for i := range n {
		c = append(c, strings.Fields(fmt.Sprintf(element, i))...)
	}
	return []call{c}
}

func hash(n int) []call { return collection("HSET @key", "member:%02[1]d %[1]d", n) }

func entries(n int) (calls []call) {
	for i := 1; i <= n; i++ {
		calls = append(calls, strings.Fields(fmt.Sprintf("XADD @key %[1]d-0 field member:%02[1]d", i)))
	}
	return calls
}

// stream returns the commands for a stream with a group, whose consumer has some entries pending since 1970.
func stream(n int) []call {
	return slices.Concat(entries(n), lines(
		"XGROUP CREATE @key group 0",
		"XREADGROUP GROUP group consumer COUNT 3 STREAMS @key >",
		"XCLAIM @key group consumer 0 1-0 2-0 3-0 TIME 2000000",
	))
}

func document(n int) []call {
	elements := collection("", `"member:%02[1]d"`, n)[0]
	json := `{"number":3,"text":"quick fox","flag":true,"list":[` + strings.Join(elements, ",") + "]}"
	return []call{{"JSON.SET", sourceMark, "$", json}}
}

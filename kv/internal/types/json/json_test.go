package json_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/redis/rdb"
	"diskv/internal/release"
	"diskv/tests/support/kvtest"
)

func machine(t *testing.T) *kvtest.Machine {
	t.Helper()
	m := kvtest.New(t)
	m.Store.RaiseLevel(release.Current)
	return m
}

// words splits a command at its spaces, so JSON needs no quoting.
func words(line string) (args [][]byte) {
	for word := range strings.FieldsSeq(line) {
		args = append(args, []byte(word))
	}
	return args
}

// play runs lines of the form "command => reply". The reply is in RESP3 with spaces between its frames, and
// without the lengths of strings. An error may be cut short.
func play(m *kvtest.Machine, script string) {
	m.T.Helper()
	for line := range strings.Lines(strings.TrimSpace(script)) {
		command, want, _ := strings.Cut(strings.TrimSpace(line), " => ")
		got := shown(m.DoArgs(words(command)))
		if want[0] == '-' {
			got = got[:min(len(got), len(want))]
		}
		require.Equal(m.T, want, got, command)
	}
}

func shown(reply string) string {
	var frames []string
	for frame := range strings.SplitSeq(strings.TrimSuffix(reply, "\r\n"), "\r\n") {
		if !strings.HasPrefix(frame, "$") {
			frames = append(frames, frame)
		}
	}
	return strings.Join(frames, " ")
}

func TestSetAndGet(t *testing.T) {
	play(machine(t), `
		JSON.SET k $.a 1 => -ERR new objects must be created at the root
		JSON.SET k $ 1 XX => _
		JSON.GET k => _
		JSON.SET k $ {"a": => -EOF while parsing a value at line 1 column 5
		JSON.SET k $ {"b":1,"a":{"b":[1.0]}} NX => +OK
		TYPE k => +ReJSON-RL
		EXPIRE k 100 => :1
		JSON.SET k . 1 NX => _
		JSON.SET k . 1 NX XX => -ERR syntax error
		JSON.SET k . [1.5] FPHA FP32 => -ERR diskv lacks the option FPHA
		JSON.SET k $.c 3 XX => _
		JSON.SET k $.c 3 => +OK
		JSON.SET k $.x.y 3 => _
		JSON.SET k $.c.y 3 => _
		JSON.SET k $..y 3 => -ERR wrong static path
		JSON.SET k $.a.b[1] 3 => -ERR index out of bounds
		JSON.SET k $[ 3 => -Error occurred on position 3
		JSON.GET k => {"b":1,"a":{"b":[1.0]},"c":3}
		JSON.GET k $..b => [1,[1.0]]
		JSON.GET k ..b => 1
		JSON.GET k $.x => []
		JSON.GET k x => -ERR Path '$.x' does not exist
		JSON.GET k b .c b => {"b":1,".c":3}
		JSON.GET k NOESCAPE b $.x => {"b":[1],"$.x":[]}
		JSON.GET k INDENT > NEWLINE / SPACE _ $.a => [/>{/>>"b":_[/>>>1.0/>>]/>}/]
		JSON.SET k $..b {"b":0} => +OK
		JSON.GET k => {"b":{"b":0},"a":{"b":{"b":0}},"c":3}
		JSON.SET k $ [] => +OK
		TTL k => :100
		SET s v => +OK
		JSON.GET s => -Existing key has wrong Redis type
		JSON.SET s $ 1 => -Existing key has wrong Redis type
		GET k => -WRONGTYPE
		JSON.MSET k $ 1 n $.a 1 => -ERR new objects
		JSON.MSET k $ 1 n $ x => -expected value
		JSON.MSET k $ 1 n $ => -ERR wrong number of arguments for 'json.mset'
		JSON.MSET n $ {} n $.a 2 => +OK
		JSON.MGET k s n none $.a => *4 [] _ [2] _
		JSON.MGET k n .a => *2 _ 2`)
}

func TestMergeDeleteAndClear(t *testing.T) {
	play(machine(t), `
		JSON.MERGE k $ {"a":{"b":1,"c":[1]},"d":2} => +OK
		JSON.MERGE k $ {"a":{"b":null,"c":{"x":null,"y":[null]}},"e":{"z":null},"none":null} => +OK
		JSON.MERGE k $.f 0 => +OK
		JSON.GET k => {"a":{"c":{"y":[null]}},"d":2,"e":{},"f":0}
		JSON.CLEAR k $..* => :2
		JSON.GET k => {"a":{},"d":0,"e":{},"f":0}
		JSON.SET k $.a [0,1,2,{"a":3}] => +OK
		JSON.DEL k $.a[2,0,0] => :2
		JSON.GET k a => [1,{"a":3}]
		JSON.FORGET k $..a => :1
		JSON.DEL k none => :0
		JSON.DEL k => :1
		JSON.DEL k => :0
		JSON.CLEAR k => -ERR could not perform this operation on a key that doesn't exist`)
}

func TestArrays(t *testing.T) {
	play(machine(t), `
		JSON.SET k $ {"a":[1,{"a":[]}],"b":{"a":2}} => +OK
		JSON.ARRINSERT k $..a 0 3.0 3 => *3 :4 :2 _
		JSON.ARRINSERT k $..a 3 0 => -ERR index out of bounds
		JSON.ARRINSERT k a x 0 => -Couldn't parse as integer
		JSON.ARRAPPEND k ..a "x" => :3
		JSON.ARRAPPEND k .b 1 => -ERR Path '.b' does not exist or not an array
		JSON.GET k a => [3.0,3,1,{"a":[3.0,3,"x"]},"x"]
		JSON.ARRLEN k $..a => *3 :5 :3 _
		JSON.ARRLEN k b => -WRONGTYPE wrong type of path value - expected array but found object
		JSON.ARRLEN none => _
		JSON.ARRLEN none $ => -ERR could not perform
		JSON.ARRINDEX k $..a 3 => *3 :1 :1 _
		JSON.ARRINDEX k a {"a":[3.0,3,"x"]} => :3
		JSON.ARRINDEX k a "x" 0 -1 => :-1
		JSON.ARRINDEX k a "x" -1 0 => :4
		JSON.ARRPOP k $..a => *3 "x" "x" _
		JSON.ARRPOP k a -99 => 3.0
		JSON.ARRTRIM k a 1 99 => :2
		JSON.ARRTRIM k $..a 2 5 => *3 :0 :0 _
		JSON.ARRPOP k a => _`)
}

func TestScalarsAndDescriptions(t *testing.T) {
	play(machine(t), `
		JSON.SET k $ {"i":9223372036854775806,"f":0.5,"s":"é","t":true,"n":null} => +OK
		JSON.NUMINCRBY k $.* 1 => *5 :9223372036854775807 ,1.5 _ _ _
		JSON.NUMINCRBY k $.* 1 => -ERR numeric overflow
		JSON.NUMMULTBY k f 2 => *1 ,3.0
		JSON.NUMMULTBY k f 1e308 => -ERR result is not a number
		JSON.NUMINCRBY k f "1" => -bad input number
		JSON.NUMINCRBY k s 1 => -ERR Path 's' does not exist or does not contains a number
		JSON.NUMINCRBY k i -9223372036854775805 => *1 :2
		JSON.NUMPOWBY k i 10 => *1 :1024
		JSON.STRAPPEND k $.* "\n" => *5 _ _ :3 _ _
		JSON.STRAPPEND k s 1 => -WRONGTYPE wrong type of path value - expected string but found integer
		JSON.STRAPPEND k "x" => -ERR Path '.' does not exist or not a string
		JSON.STRLEN k s => :3
		JSON.TOGGLE k $['t','n'] => *2 :0 _
		JSON.TOGGLE k t => true
		JSON.DEL k s => :1
		JSON.TYPE k $.* => *1 *4 integer number boolean null
		JSON.TYPE k => *1 object
		JSON.TYPE k none => *1 _
		JSON.OBJLEN k => :4
		JSON.OBJLEN k none => _
		JSON.OBJKEYS k $ => *1 *4 i f t n
		JSON.RESP k => *9 +{ i :1024 f ,3 t +true n _
		JSON.DEBUG MEMORY k $.i => *1 :3
		JSON.DEBUG MEMORY none => :0`)
}

func TestScriptsGetTheRepliesOfTheirProtocol(t *testing.T) {
	m := machine(t)
	m.Expect(`JSON.SET k $ '[1,"a",2.5]'`, "+OK",
		`EVAL "return redis.call('json.numincrby', 'k', '$[*]', 0.5)" 0`, "|[1.5,null,3.0]",
		`EVAL "return redis.call('json.numincrby', 'k', '[0]', 1)" 0`, "$3|2.5",
		`EVAL "return {redis.call('json.type', 'k'), redis.call('json.type', 'none') == false}" 0`, "*2|$5|array|:1",
		`EVAL "redis.setresp(3) return redis.call('json.type', 'k')" 0`, "*1|$5|array")
}

func TestEvents(t *testing.T) {
	m := machine(t)
	do := m.Listen()
	m.Do("DISKV.SETTINGS notify-keyspace-events EA")
	for _, step := range [][2]string{
		{"JSON.SET k $ [1]", "json.set k"}, {"JSON.SET k $ 1 NX", ""}, {"JSON.NUMINCRBY k $[0] 1", "json.numincrby k"}, {"JSON.TOGGLE k $[0]", ""},
		{"JSON.MSET k $[0] 2", "json.mset k"}, {"JSON.ARRPOP k", "json.arrpop k"}, {"JSON.FORGET k", "json.del k"},
	} {
		require.Equal(t, step[1], do(step[0]), step[0])
	}
}

func TestNoEditExceedsTheNesting(t *testing.T) {
	nested := func(n int) string { return strings.Repeat("[", n) + strings.Repeat("]", n) }
	play(machine(t), `
		JSON.SET k $ `+nested(129)+` => -recursion limit exceeded
		JSON.SET k $ {"a":`+nested(127)+`} => +OK
		JSON.SET k $.b `+nested(128)+` => -ERR recursion limit exceeded
		JSON.MERGE k $.a `+nested(128)+` => -ERR recursion limit exceeded
		JSON.ARRAPPEND k $..* [] => -ERR recursion limit exceeded
		JSON.MSET k $.c 1 k $.d `+nested(128)+` => -ERR recursion limit exceeded
		JSON.GET k => {"a":`+nested(127)+`}`)
}

func TestEarlierLevelsLackDocuments(t *testing.T) {
	kvtest.New(t).Raised().Expect("JSON.SET k $ 1", "needs feature level 0.3")
}

func TestPayloadsOfRedis(t *testing.T) {
	m := machine(t)
	m.Expect(`JSON.SET k $ '{"a": 1.0}'`, "+OK")
	payload := m.Dump("k")
	require.Equal(t, golden.Hex("07 8145e25238df912c03 05 09 7b2261223a312e307d 00"), payload[:len(payload)-10])

	number := func(n uint64) rdb.ModuleItem { return rdb.ModuleItem{Tag: rdb.ModuleUnsigned, Number: n} }
	text := func(s string) rdb.ModuleItem { return rdb.ModuleItem{Tag: rdb.ModuleText, Text: []byte(s)} }
	restore := func(version int, items ...rdb.ModuleItem) string {
		v := rdb.Value{Kind: rdb.KindModule, Module: &rdb.Module{Name: "ReJSON-RL", Version: version, Items: items}}
		return m.RestoreKey("k", v.Encode())
	}
	nodes := []rdb.ModuleItem{number(0x20), number(1), number(0x80), text("a"), number(0x40), number(5),
		number(1), number(2), text(`"`), number(4), {Tag: rdb.ModuleDouble, Number: 0x4000 << 48}, number(8), number(1<<64 - 1), number(0x10), text("1")}
	require.Equal(t, "+OK\r\n", restore(0, nodes...))
	play(m, `JSON.GET k => {"a":[null,"\"",2.0,-1,true]}`)
	for _, reply := range []string{restore(0, nodes[:9]...), restore(3), restore(3, text("{")), restore(1, text("1"))} {
		require.Equal(t, "-ERR Bad data format\r\n", reply)
	}
	require.Contains(t, restore(5, text("1")), "-ERR Bad data format: diskv has no JSON documents of version 5")
	require.Equal(t, "+OK\r\n", restore(4, text("\xa1\x61a\xf9\x3c\x00")))
	play(m, `JSON.GET k => {"a":1.0}`)
}

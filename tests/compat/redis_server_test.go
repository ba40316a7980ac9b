package compat

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/redis/resp"
	"diskv/shard"
	"diskv/tests/support/process"
	"diskv/tests/support/seed"
)

// valueLimit is the same for both servers. The default of diskvd depends on the machine.
const valueLimit = "8388608"

// startRedis starts the server whose replies diskv must give, Valkey 9.1, and returns its address.
func startRedis(t *testing.T, args ...string) string {
	t.Helper()
	return valkey9.start(t, append([]string{"--proto-max-bulk-len", valueLimit}, args...)...).Addr
}

// pair is a connection to the server of startRedis and one to diskvd, whose replies must be
// equal.
type pair struct {
	t     *testing.T
	redis *process.Conn
	diskv *process.Conn
}

// startPair starts both servers, Redis with options. The returned function
// opens a new pair of connections with a given protocol version.
func startPair(t *testing.T, options ...string) func(t *testing.T, version string) *pair {
	t.Helper()
	return startPairWith(t, valkey9, options...)
}

// startPairWith is startPair with any reference.
func startPairWith(t *testing.T, r reference, options ...string) func(t *testing.T, version string) *pair {
	t.Helper()
	redis := r.start(t, append([]string{"--proto-max-bulk-len", valueLimit}, options...)...).Addr
	g := process.StartGroup(t, process.Options{Size: 1, StoreArgs: []string{"--max-value-bytes", valueLimit}})
	_, err := g.Members[0].Do("CONFIG", "SET", "redis-version", "7.2.4") // as Valkey reports
	require.NoError(t, err)
	return func(t *testing.T, version string) *pair {
		t.Helper()
		p := &pair{t: t}
		for addr, to := range map[string]**process.Conn{redis: &p.redis, g.Members[0].Addr: &p.diskv} {
			c, err := process.Dial(addr)
			require.NoError(t, err)
			t.Cleanup(c.Close)
			_, err = c.Do("HELLO", version)
			require.NoError(t, err)
			*to = c
		}
		return p
	}
}

// do sends a command to both servers and returns their replies.
func (p *pair) do(args ...string) (redis, diskv resp.Value) {
	p.t.Helper()
	both := []*process.Conn{p.redis, p.diskv}
	for _, c := range both {
		require.NoError(p.t, c.Send(args...))
	}
	redis, err := p.redis.Receive()
	require.NoError(p.t, err)
	diskv, err = p.diskv.Receive()
	require.NoError(p.t, err, "%q", args)
	return redis, diskv
}

// same sends a command to both servers and requires equal replies.
func (p *pair) same(args ...string) {
	p.t.Helper()
	redis, diskv := p.do(args...)
	require.Equal(p.t, alike(redis), alike(diskv), "%q", args)
}

// show formats a reply as one line.
func show(v resp.Value) string {
	s := string(resp.AppendValue(nil, v))
	// The error names the limit by its setting.
	s = strings.ReplaceAll(s, "proto-max-bulk-len", "max-value-bytes")
	return golden.OneLine(s)
}

// Where the texts of Redis and Valkey differ, diskv keeps that of Redis, on which libraries match.
var (
	scriptName  = regexp.MustCompile(`script: \w+, on @`)
	valkeyTexts = strings.NewReplacer(
		"This Redis command", "This Valkey command",
		"No matching script. Please use EVAL.", "No matching script.",
		"Prints this help", "Print this help",
	)
)

// alike is show without the differences of text that diskv keeps on purpose.
func alike(v resp.Value) string {
	return valkeyTexts.Replace(scriptName.ReplaceAllString(show(v), "script: on @"))
}

// sorted formats a reply with unordered elements as one line.
func sorted(v resp.Value) string {
	slices.SortFunc(v.Elems, func(a, b resp.Value) int { return bytes.Compare(a.Str, b.Str) })
	return show(v)
}

// splitLine splits a line like redis-cli.
func splitLine(t *testing.T, line string) []string {
	t.Helper()
	command, err := resp.NewCommandReader(strings.NewReader(line+"\n"), resp.Options{}).ReadCommand()
	require.NoError(t, err, line)
	args := make([]string, len(command))
	for i := range command {
		args[i] = string(command[i])
	}
	return args
}

// run executes one step of a script on both servers, and requires equal replies.
func (p *pair) run(step golden.Step) {
	p.t.Helper()
	args := splitLine(p.t, step.Line)
	redis, diskv := p.do(args...)
	write := alike
	switch step.Mark {
	case '~':
		require.Equal(p.t, resp.KindInt, redis.Kind, "%q", args)
		require.Equal(p.t, resp.KindInt, diskv.Kind, "%q", args)
		require.InDelta(p.t, redis.Int, diskv.Int, 5000, "%q", args)
		return
	case '?':
		write = sorted
	}
	require.Equal(p.t, write(redis), write(diskv), "%q", args)
}

var record = flag.Bool("compat.record", false, "record the replies of the real Redis in the testdata of kv and internal/redis/script")

// eachRecording runs a subtest for each file of scripts of package kv.
func eachRecording(t *testing.T, test func(t *testing.T, file string)) {
	t.Helper()
	files, _ := filepath.Glob("../../kv/testdata/redis/*.txt")
	require.NotEmpty(t, files)
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) { test(t, file) })
	}
}

func readScripts(t *testing.T, file string) []golden.Script {
	t.Helper()
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	return golden.ParseScripts(string(text))
}

// The scripts of package kv run on both servers, in both protocol versions. The replies must be equal.
func TestRepliesAreThoseOfARealRedis(t *testing.T) {
	t.Parallel()
	eachRecording(t, func(t *testing.T, file string) {
		t.Helper()
		scripts := readScripts(t, file)
		for i := range scripts {
			scripts[i].Steps = slices.DeleteFunc(scripts[i].Steps, func(step golden.Step) bool { return unlikeValkey.MatchString(step.Line) })
		}
		compareScripts(t, valkey9, scripts)
	})
}

// unlikeValkey matches the lines to which diskv answers like Redis only: DUMP writes a version that
// both can read, scores may be hexadecimal, and a repeated function has a longer error.
var unlikeValkey = regexp.MustCompile(`^DUMP |^ZADD .* 0x|^FUNCTION LOAD .*for i=1,2 do redis.register_function`)

func compareScripts(t *testing.T, r reference, scripts []golden.Script) {
	t.Helper()
	connect := startPairWith(t, r)
	for _, script := range scripts {
		for _, version := range []string{"2", "3"} {
			t.Run(script.Name+", RESP"+version, func(t *testing.T) {
				p := connect(t, version)
				p.same("FLUSHALL")
				for _, step := range script.Steps {
					p.run(step)
				}
			})
		}
	}
}

// compareRecordingWith compares diskv and a file of recorded replies with a reference.
func compareRecordingWith(t *testing.T, r reference, file string) {
	t.Helper()
	compareScripts(t, r, readScripts(t, file))
	checkRecording(t, r, file)
}

// Package kv compares feature level 0.1 with the recorded replies, which are those of Redis 7.0.
func TestRecordingsAreThoseOfRedis7(t *testing.T) {
	t.Parallel()
	eachRecording(t, func(t *testing.T, file string) {
		t.Helper()
		checkRecording(t, redis7, file)
	})
}

// checkRecording compares recorded replies with a reference, or records them. They are in RESP3,
// which has more kinds of replies.
func checkRecording(t *testing.T, r reference, file string) {
	t.Helper()
	scripts := readScripts(t, file)
	addr := r.start(t, "--proto-max-bulk-len", valueLimit).Addr
	for _, script := range scripts {
		c, err := process.Dial(addr)
		require.NoError(t, err)
		t.Cleanup(c.Close)
		mustDo(t, c, "HELLO", "3")
		mustDo(t, c, "FLUSHALL")
		for i, step := range script.Steps {
			require.NoError(t, c.Send(splitLine(t, step.Line)...))
			reply, err := c.Receive()
			require.NoError(t, err, step.Line)
			if *record {
				script.Steps[i].Reply = recorded(step, reply)
			}
			require.Equal(t, script.Steps[i].Reply, recorded(step, reply), step.Line)
		}
	}
	if *record {
		require.NoError(t, os.WriteFile(file, []byte(golden.FormatScripts(scripts)), 0o600))
	}
}

// recorded formats a reply for a recording.
func recorded(step golden.Step, reply resp.Value) string {
	switch step.Mark {
	case '~':
		return ""
	case '?':
		return sorted(reply)
	}
	return show(reply)
}

// INCRBYFLOAT must format random fractions as Redis does.
func TestNumbersOfARealRedis(t *testing.T) {
	t.Parallel()
	p := startPair(t)(t, "3")
	rnd := rand.New(rand.NewPCG(seed.Of(t), 1))
	digits := func(n int) string {
		var b strings.Builder
		for range n {
			b.WriteByte(byte('0' + rnd.IntN(10)))
		}
		return b.String()
	}
	number := func() string {
		sign := []string{"", "-", "+"}[rnd.IntN(3)]
		switch rnd.IntN(7) {
		case 0:
			return sign + digits(1+rnd.IntN(25))
		case 1:
			return sign + digits(rnd.IntN(10)) + "." + digits(1+rnd.IntN(25))
		case 2:
			return fmt.Sprintf("%s%s.%se%d", sign, digits(1+rnd.IntN(5)), digits(rnd.IntN(5)), rnd.IntN(80)-40)
		case 3:
			return fmt.Sprintf("%s%se%d", sign, digits(1+rnd.IntN(30)), rnd.IntN(10000)-5000)
		case 4:
			return fmt.Sprintf("%s0x%x.%xp%d", sign, rnd.Uint64(), rnd.IntN(1<<20), rnd.IntN(200)-100)
		case 5:
			return strconv.FormatFloat(rnd.NormFloat64()*1e6, 'g', -1, 64)
		default:
			return sign + strconv.FormatFloat(float64(rnd.IntN(100000))/100, 'f', 2, 64)
		}
	}
	for range 5000 {
		p.same("SET", "n", number())
		p.same("INCRBYFLOAT", "n", number())
		if rnd.IntN(3) == 0 {
			p.same("INCRBYFLOAT", "n", number())
		}
	}
}

// Random substrings, overwrites, comparisons and key patterns must have the
// same results as in Redis.
func TestStringsOfARealRedis(t *testing.T) {
	t.Parallel()
	p := startPair(t)(t, "3")
	rnd := rand.New(rand.NewPCG(seed.Of(t), 2))
	text := func(n int, letters string) string {
		b := make([]byte, rnd.IntN(n))
		for i := range b {
			b[i] = letters[rnd.IntN(len(letters))]
		}
		return string(b)
	}
	at := func() string { return strconv.Itoa(rnd.IntN(30) - 15) }
	for range 1500 {
		p.same("SET", "{k}1", text(20, "abc"))
		p.same("SETRANGE", "{k}1", at(), text(8, "xyz"))
		p.same("GETRANGE", "{k}1", at(), at())
		p.same("SET", "{k}2", text(20, "abcx"))
		p.same("LCS", "{k}1", "{k}2")
		p.same("LCS", "{k}1", "{k}2", "IDX", "MINMATCHLEN", at(), "WITHMATCHLEN")
	}
	const letters = `ab{}*?[]^\-c`
	for range 200 {
		// ** matches the empty key in diskv. In Redis only * does.
		p.same("SET", "a"+text(8, letters), "v")
	}
	for range 1500 {
		redis, diskv := p.do("KEYS", text(8, letters))
		require.Equal(t, sorted(redis), sorted(diskv))
	}
}

// COMMAND INFO must return the same arity, flags, keys and categories.
func TestCommandsAreDescribedAsByARealRedis(t *testing.T) {
	t.Parallel()
	p := startPair(t)(t, "3")
	_, list := p.do("COMMAND", "LIST")
	require.NotEmpty(t, list.Elems)
	for _, name := range list.Elems {
		if strings.HasPrefix(string(name.Str), "diskv.") || strings.HasSuffix(string(name.Str), "|help") { // see description
			continue
		}
		redis, diskv := p.do("COMMAND", "INFO", string(name.Str))
		if redis.Elems[0].Kind != resp.KindArray {
			continue // only Redis 8 has it
		}
		if string(name.Str) == "sismember" {
			redis.Elems[0].Elems[1].Int = -3 // Valkey 9.2 has added XX
		}
		if described[string(name.Str)] || typeCategory.MatchString(show(diskv.Elems[0].Elems[6])) {
			assert.Equal(t, description(redis.Elems[0]), description(diskv.Elems[0]))
		}
	}
}

var typeCategory = regexp.MustCompile(`@(hash|list|set|sortedset|stream|bitmap|hyperloglog|geo)\b`)

// described lists the commands on strings and keys.
var described = func() map[string]bool {
	all := map[string]bool{}
	for _, name := range strings.Fields(`append copy dbsize decr decrby del exists expire expireat expiretime flushall flushdb get
		getdel getex getrange getset incr incrby incrbyfloat keys lcs mget mset msetnx object persist pexpire pexpireat pexpiretime
		psetex pttl randomkey rename renamenx scan set setex setnx setrange strlen substr touch ttl type unlink dump restore`) {
		all[name] = true
	}
	return all
}()

// description returns the properties of a command and its subcommands that must
// be equal.
func description(v resp.Value) []string {
	out := []string{show(v.Elems[0]), show(v.Elems[1]), show(v.Elems[3]), show(v.Elems[4]), show(v.Elems[5])}
	out = append(out, sorted(v.Elems[2]), sorted(v.Elems[6]))
	var subs []string
	for _, sub := range v.Elems[9].Elems {
		if strings.HasSuffix(string(sub.Elems[0].Str), "|help") {
			continue // in diskv, the parent command answers help, with the flags of a read
		}
		subs = append(subs, strings.Join(description(sub), " "))
	}
	slices.Sort(subs)
	return append(out, subs...)
}

// The replies about the keys of one hash slot must be equal.
func TestKeysOfAShardAsOfARealRedis(t *testing.T) {
	t.Parallel()
	p := startPair(t, "--cluster-enabled", "yes")(t, "3")
	_, err := p.diskv.Do("CONFIG", "SET", "standalone-replies", "no")
	require.NoError(t, err)
	_, err = p.redis.Do("CLUSTER", "ADDSLOTSRANGE", "0", "16383")
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		_, err := p.redis.Do("SET", "{tag}1", "v")
		return err == nil
	}, patience, 10*time.Millisecond, "a cluster that is whole serves")
	_, err = p.diskv.Do("SET", "{tag}1", "v")
	require.NoError(t, err)
	p.same("SET", "{tag}2", "v")
	p.same("SET", "other", "v")
	id := strconv.Itoa(int(shard.Of([]byte("tag"))))
	for _, count := range []string{"0", "1", "10", "-1", "x"} {
		redis, diskv := p.do("CLUSTER", "GETKEYSINSLOT", id, count)
		if count == "1" { // each server chooses a key
			require.Len(t, redis.Elems, 1)
			require.Len(t, diskv.Elems, 1)
			continue
		}
		require.Equal(t, sorted(redis), sorted(diskv), count)
	}
	for _, id := range []string{id, "0", "-1", "16383", "16384", "x", ""} {
		p.same("CLUSTER", "COUNTKEYSINSLOT", id)
		p.same("CLUSTER", "GETKEYSINSLOT", id, "0")
	}
	p.same("CLUSTER", "COUNTKEYSINSLOT")
	p.same("CLUSTER", "GETKEYSINSLOT", id)
	p.same("CLUSTER", "COUNTKEYSINSLOT", id, "x")
}

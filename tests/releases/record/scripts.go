package main

import (
	"crypto/sha1"
	"fmt"
	"os"
	"strings"
	"time"

	"diskv/internal/golden"
	"diskv/internal/state/audience"
	"diskv/kv"
)

func recordScripts(r *recorder) {
	for _, script := range golden.ParseScripts(string(must(os.ReadFile("internal/redis/script/testdata/redis.txt")))) {
		for _, step := range script.Steps {
			r.do("EVAL", step.Line, "1", "key", "argument")
		}
		r.image()
	}
	sha := string(parse(r.do("SCRIPT LOAD", "return {KEYS[1], redis.call('get', KEYS[1])}")).Str)
	for _, line := range []string{"EVALSHA % 1 a", "EVALSHA_RO % 1 a", "SCRIPT EXISTS % 0", "SCRIPT KILL", "SCRIPT HELP", "SCRIPT FLUSH", "EVALSHA % 1 a"} {
		r.do(strings.ReplaceAll(line, "%", sha))
	}
	for _, source := range []string{
		"#!lua flags=no-writes\nreturn redis.call('set', 'a', 1)",
		"#!lua flags=allow-oom,no-cluster\nreturn redis.call('set', 'a', 1)",
		"#!lua flags=other\nreturn 1",
		"redis.call('set', 'a', 2) error('half done')",
		"redis.call('select', 2) return redis.call('incr', 'a')",
		"return {redis.REDIS_VERSION, redis.REDIS_VERSION_NUM, redis.acl_check_cmd('get', 'a')}",
		"redis.call('set', 'a', 3) while true do end",
		"local s = 'x' while true do s = s .. s end",
		"local function f() return 1 + f() end return f()",
	} {
		r.do("EVAL", source, "0")
	}
	// A script reaches some commands of the server. Later releases add others.
	for _, line := range []string{
		"PING", "ECHO a", "TIME", "INFO", "INFO server", "INFO replication", "INFO cluster", "ROLE", "CLUSTER INFO", "CLUSTER KEYSLOT a", "CONFIG GET maxmemory",
		"CLIENT ID", "COMMAND COUNT", "WAIT 0 0", "RANDOMKEY", "SCAN 0", "MULTI", "SUBSCRIBE a", "DEBUG DIGEST", "ACL WHOAMI", "LASTSAVE",
		"HEXPIRE h 1 FIELDS 1 f", "HGETDEL h FIELDS 1 f", "XACKDEL x g IDS 1 1", "DISKV.ACL DELUSER a",
	} {
		r.do(`EVAL "return redis.pcall(unpack(ARGV))" 0 ` + line)
	}
}

func library(name, function, body string) string {
	return fmt.Sprintf("#!lua name=%s\nredis.register_function('%s', function(keys, args) %s end)\n"+
		"redis.register_function{function_name='%[2]s_ro', callback=function(keys) return redis.call('get', keys[1]) end, flags={'no-writes'}}",
		name, function, body)
}

func recordFunctions(r *recorder) {
	r.expect("$", "FUNCTION LOAD", library("one", "add", "return redis.call('incrby', keys[1], args[1])"))
	r.expect("$", "FUNCTION LOAD", library("two", "draw", "return math.random(1000)"))
	r.expect("-", "FUNCTION LOAD", library("one", "add", "return 1"))
	r.expect("-", "FUNCTION LOAD", library("three", "add", "return 1"))
	r.expect("-", "FUNCTION LOAD", "#!lua name=empty\nlocal a")
	dump := string(parse(r.do("FUNCTION DUMP")).Str)
	for _, change := range [][]string{
		{"HELP"}, {"KILL"}, {"LOAD", "REPLACE", library("one", "add", "return redis.call('append', keys[1], args[1])")},
		{"DELETE", "two"}, {"RESTORE", dump}, {"RESTORE", dump, "REPLACE"}, {"FLUSH"}, {"RESTORE", dump[1:]}, {"RESTORE", dump, "FLUSH"},
	} {
		r.do("FUNCTION", change...)
		r.image()
		for _, line := range []string{
			"FCALL add 1 n 5", "FCALL_RO add 1 n 5", "FCALL_RO add_ro 1 n", "FCALL draw 0", "FCALL draw 0",
			"FUNCTION LIST WITHCODE", "FUNCTION LIST LIBRARYNAME o*", "FUNCTION STATS",
		} {
			r.do(line)
		}
	}
}

// callOf returns the EVALSHA of a script.
func callOf(source string) string { return fmt.Sprintf("EVALSHA %x 0", sha1.Sum([]byte(source))) }

// recordScriptMemory fills the shares of both kinds of scripts, and logs the prices of a transaction that alternates between scripts.
func recordScriptMemory(r *recorder) {
	const size = 50_000
	evalSHA := func(number int) string { return callOf(paddedScript(number, size)) }
	r.next.MemoryLimit = 4 << 20
	for i := range 60 {
		r.expect("$", "SCRIPT LOAD", paddedScript(i, size))
		r.expect(":", "EVAL", paddedScript(100+i, size), "0")
	}
	r.image()
	r.expect("-NOSCRIPT", evalSHA(0))
	r.expect("-NOSCRIPT", evalSHA(100))
	r.add(transaction(nil, evalSHA(59), evalSHA(59), evalSHA(159), evalSHA(159)))
	r.add(transaction(nil, evalSHA(59), evalSHA(159), evalSHA(59), evalSHA(159)))
	r.pass(time.Millisecond)

	r.next.MemoryLimit = 1
	r.expect(":200", "EVAL", paddedScript(200, size), "0")
	r.expect(":200", evalSHA(200))
}

// recordAttempts logs scripts whose results vary between attempts: by the time, by chance, or by the channel that they pop.
func recordAttempts(r *recorder) {
	for range 3 {
		r.add(words("EVAL", "return redis.call('time')", "0"))
		r.do("EVAL", "return {redis.call('time'), redis.call('time')}", "0")
	}

	r.stamp.Audience = kv.FullAudience
	r.repeat(70, "redis.call('rpush', 'channels', 'channel' .. i)")
	for _, flags := range []audience.Flags{audience.Refusable, audience.Refusable | audience.LooksAhead} {
		r.stamp.Counts = audience.Stamp{byte(flags)}
		r.expect("-", "EVAL", "return redis.call('publish', redis.call('lpop', 'channels'), 'm')", "0")
		r.expect("-", "EVAL", "return redis.call('publish', redis.call('lindex', 'channels', 0), 'm')", "0")
		r.expect("-", "EVAL", "for i = 1, 20000 do end return redis.call('publish', redis.call('lpop', 'channels'), 'm')", "0")
	}
	r.expect(":70", "LLEN channels")

	for _, seed := range []uint64{7, 7, 8} {
		r.stamp.Counts = audience.Stamp{byte(audience.Refusable)}.WithSeed(seed)
		r.expect("*2", "EVAL", "return {math.random(1000000), redis.call('randomkey')}", "0")
	}
}

// recordScriptsInUse logs generated scripts that evict each other, but not one that is called in between.
func recordScriptsInUse(r *recorder) {
	const size = 50_000
	r.next.MemoryLimit = 4 << 20
	r.expect("$", "SCRIPT LOAD", "return 7")
	r.expect(":8", "EVAL", "return 8", "0")
	for i := range 100 {
		r.expect("$", "SCRIPT LOAD", paddedScript(i, size))
		r.expect(":", "EVAL", paddedScript(100+i, size), "0")
		if i%4 == 0 {
			r.expect(":7", callOf("return 7"))
			r.expect(":8", callOf("return 8"))
		}
		if i%25 == 0 {
			r.image()
		}
	}
	r.expect("-NOSCRIPT", callOf(paddedScript(0, size)))
	r.expect("-NOSCRIPT", callOf(paddedScript(100, size)))
}

// recordDiscardedCounts logs scripts that publish without the count of their channel. Only those that can see it are refused.
func recordDiscardedCounts(r *recorder) {
	const tell = "local function tell() return redis.call('publish', 'news', 'm') end "
	r.stamp.Counts = audience.Stamp{byte(audience.Refusable)}
	for _, body := range []string{"tell()", "local _ = tell()", "pcall(tell)", "coroutine.wrap(function() tell() end)()", "redis.pcall('spublish', 'news', 'm')"} {
		r.expect("_", "EVAL", tell+body, "0")
	}
	for _, body := range []string{"return tell()", "if tell() > 0 then end", "local ok, n = pcall(tell) return n"} {
		r.expect("-", "EVAL", tell+body, "0")
	}
}

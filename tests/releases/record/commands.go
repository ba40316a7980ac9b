package main

import (
	"os"
	"path/filepath"
	"strings"
	"time"

	"diskv/internal/golden"
	"diskv/internal/state/upstream"
	"diskv/kv"
	"diskv/tests/support/mix"
)

func (r *recorder) pick(choices ...string) string { return choices[r.random.IntN(len(choices))] }

func (r *recorder) oneIn(n int) bool { return r.random.IntN(n) == 0 }

// draw returns a random command.
func (r *recorder) draw() [][]byte {
	return mix.Source{Random: r.random, Date: (r.next.LogTime + r.next.WallOffset) / int64(time.Second)}.Draw()
}

// mix adds n random commands: alone, in scripts, transactions and sessions, and as attempts
// of blocked clients.
func (r *recorder) mix(n int) { r.mixOf(n, r.draw) }

// mixOf is like mix for another source of commands.
func (r *recorder) mixOf(n int, draw func() [][]byte) {
	stamp, session, seq := r.stamp, r.newSession(0), uint64(0)
	for range n {
		args := draw()
		switch r.random.IntN(12) {
		case 0:
			args = append(words("EVAL", r.pick("return redis.call(unpack(ARGV))", "redis.setresp(3) return redis.pcall(unpack(ARGV))"), "0"), args...)
		case 1:
			args = kv.TransactionArgs(nil, nil, [][][]byte{args, draw(), draw()})
		case 2:
			seq += uint64(r.random.IntN(3))
			r.stamp.Session, r.stamp.Seq = session, max(seq, 1)
		}
		if spec, ok := kv.Find(args); ok && spec.Flags&kv.Blocking != 0 {
			r.stamp.Waiting = r.oneIn(2)
		}
		if r.oneIn(20) {
			r.stamp.DB = 1
		}
		r.stamp.NoTouch, r.stamp.FewReplicas = r.oneIn(40), r.oneIn(60)
		r.add(args)
		r.stamp = stamp
		if r.oneIn(4) {
			r.pass(time.Duration(r.random.Int64N(int64(50 * time.Millisecond))))
		}
	}
	r.image()
}

// recordReplies logs the commands whose replies the tests of kv compare with Redis and Valkey.
func recordReplies(r *recorder) {
	for _, file := range must(filepath.Glob("kv/testdata/*/*.txt")) {
		for _, script := range golden.ParseScripts(string(must(os.ReadFile(file)))) {
			for _, step := range script.Steps {
				r.do(step.Line)
			}
			r.image()
			r.do("FLUSHALL")
		}
	}
}

func recordCommands(r *recorder) {
	for _, settings := range []string{
		"notify-keyspace-events KEAmn",
		"hash-max-listpack-entries 3 hash-max-listpack-value 4 zset-max-listpack-entries 3 zset-max-listpack-value 4",
		"set-max-intset-entries 2 hll-sparse-max-bytes 30 stream-node-max-entries 2 stream-node-max-bytes 1kb",
		"maxmemory-policy allkeys-lfu lfu-decay-time 2 lfu-log-factor 3 notify-keyspace-events ''",
	} {
		r.mix(1500)
		r.do("DISKV.FEED seed")
		r.expect("+OK", "DISKV.SETTINGS "+settings)
		r.mix(1500)
		r.next.WallOffset += int64(7 * time.Second)
		r.do(r.pick("FLUSHDB", "SWAPDB 0 1"))
	}
	for _, line := range []string{
		"DISKV.SETTINGS maxmemory 1mb", "DISKV.SETTINGS standalone-replies yes", "DISKV.SETTINGS lfu-log-factor x",
		"DISKV.SETTINGS" + strings.Repeat(" lfu-log-factor 1", len(kv.GroupSettings)),
		"DISKV.SETTINGS" + strings.Repeat(" lfu-log-factor 1", len(kv.GroupSettings)+1),
		"SWAPDB 0 2", "FLUSHDB ASYNC", "OBJECT HELP", "XINFO HELP", "XGROUP HELP", "NOSUCHCOMMAND a", "GET", "SCAN 0",
		"DISKV.DB 1 GET a", "DISKV.ONCE a b c GET a", "GET " + text(kv.MaxKey), "GET " + text(kv.MaxKey+1),
	} {
		r.do(line)
	}
	for _, entry := range []string{"", "\x01", "\x09abc", "\x01\x08\x00\x00\x00\x00\x00\x00\x00\x00", "\x01\x10\x00\x00\x00\x00\x00\x00\x00\x00"} {
		r.apply([]byte(entry))
	}
	recordSource(r)
	r.stamp.MaxValue, r.stamp.Databases, r.stamp.DB = 100, 32, 31
	r.mix(300)
	r.stamp = kv.Command{}
	recordWatches(r)
}

// recordWatches logs transactions whose watched key has met each kind of change.
func recordWatches(r *recorder) {
	for _, change := range []string{"GET w", "SET w 2", "DEL w", "PEXPIRE w 1", "FLUSHDB", "SWAPDB 0 1", "RENAME w {w}2", "DEL {w}2"} {
		for _, start := range []string{"SET w 1", "DEL w"} {
			r.do(start)
			watched := []kv.Watched{{Token: r.query("DISKV.WATCH w").Str, Key: []byte("w")}}
			r.do(change)
			r.add(transaction(watched, "INCR w", "LPUSH w x", "SELECT 3", "INCR w"))
			r.pass(time.Second)
		}
	}
}

// recordCollections grows each type across its layouts, and runs random commands on it.
func recordCollections(r *recorder) {
	for _, n := range []int{17, 70, 129, 520, 3000} {
		r.do("FLUSHALL")
		r.repeat(n, `local m = 'm' .. i * 7919 % 10007
			redis.call('hset', '{t}h1', m, i) redis.call('rpush', '{t}l1', m) redis.call('sadd', '{t}e1', m)`)
		r.repeat(n, `redis.call('zadd', '{t}z1', i % 97 / 7, 'm' .. i) redis.call('sadd', '{t}e2', i)
			redis.call('xadd', '{t}x1', i, 'f', i)`)
		r.repeat(n, `redis.call('geoadd', '{t}g1', i % 89 / 11, i % 83 / 13, 'm' .. i) redis.call('pfadd', '{t}p1', i)
			redis.call('append', '{t}s1', 'value ' .. i)`)
		r.do("XGROUP CREATE {t}x1 g 0")
		r.do("XREADGROUP GROUP g a COUNT 300 STREAMS {t}x1 >")
		for _, key := range strings.Fields("{t}h1 {t}l1 {t}e1 {t}e2 {t}z1 {t}x1 {t}g1 {t}p1 {t}s1") {
			if payload := parse(r.do("DUMP " + key)).Str; n < 200 {
				r.expect("+OK", r.pick("RESTORE", "RESTORE-ASKING"), key+"copy", "5000", string(payload), "IDLETIME", "9")
			}
			r.do("OBJECT ENCODING " + key)
			r.do("MEMORY USAGE " + key)
		}
		r.mix(700)
	}
}

// recordSource follows a source through a full copy and its stream, up to a refusal.
func recordSource(r *recorder) {
	r.expect("+OK", "DISKV.SOURCELOGIN USER mover")
	r.expect("+OK", "DISKV.FOLLOW source:6379")
	link := upstream.Link{Number: r.machine.Store.Source().Link + 1}
	r.apply(link.Claim())
	step := func(s upstream.Step, lines ...string) {
		for _, line := range lines {
			link.Add(&upstream.Unit{Length: uint32(len(line)), Commands: [][][]byte{words(line)}})
		}
		r.apply(link.Next(s))
		r.pass(time.Millisecond)
	}
	step(upstream.Step{Kind: upstream.Begin, Text: "id", Offset: 100})
	step(upstream.Step{Kind: upstream.Load}, "SET copied 1 PXAT 1000000000000", "SELECT 2", "RPUSH copied a")
	r.image()
	step(upstream.Step{Kind: upstream.Switch})
	step(upstream.Step{Kind: upstream.Apply}, "INCR copied", "PERSIST copied", "NOSUCHCOMMAND copied")
	r.expect("-READONLY", "DEL copied")
	r.expect("+OK", "DISKV.FOLLOW ''")
}

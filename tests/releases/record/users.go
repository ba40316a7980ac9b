package main

import (
	"crypto/sha256"
	"fmt"
	"time"

	"diskv/kv"
)

func hashOf(password string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(password))) }

func (r *recorder) as(user, line string) {
	defer func(before string) { r.stamp.User = before }(r.stamp.User)
	r.stamp.User = user
	r.do(line)
}

func recordUsers(r *recorder) {
	r.as(kv.Member, "DISKV.ACL FIRST "+hashOf("first"))
	r.as(kv.Member, "DISKV.ACL FIRST "+hashOf("second"))
	r.as(kv.Member, "DISKV.ACL CHANNELS allchannels")
	r.expect("$", "FUNCTION LOAD", library("one", "add", "return redis.call('incr', keys[1])"))
	for i, rules := range []string{
		"on ~* &* +@all",
		"on ~* +@read +@scripting +@transaction",
		"on %R~{t}* %W~*1 resetchannels &m1 +@all -@dangerous -hset -xgroup|create",
		"on +@hash +eval +select|0 ~{t}h* (+@list +@sortedset ~{t}?2) (+@string %R~*)",
		"off ~* +@all",
		"on ~* +@fast +@stream +@geo +@bitmap +@hyperloglog +@blocking +@keyspace +@pubsub -@set",
	} {
		user := fmt.Sprint("user", i)
		r.as(kv.Member, "DISKV.ACL SETUSER "+user+" #"+hashOf(user)+" "+rules)
		r.as(kv.Member, "DISKV.ACL CHANNELS resetchannels")
		r.stamp.User = user
		r.mix(400)
		for _, line := range []string{"FCALL add 1 n", "FLUSHDB", "SCRIPT FLUSH", "DISKV.SETTINGS lfu-log-factor 4", "DISKV.EVICT 1 0 n", "DISKV.ACL SETUSER made on"} {
			r.do(line)
		}
	}
	for _, category := range []string{"write", "read", "slow", "search", "json", "bloom"} {
		r.as(kv.Member, "DISKV.ACL SETUSER modules reset on ~* +@"+category)
		for _, line := range []string{"FT.CREATE i SCHEMA t TAG", "FT.INFO i", "FT.DROPINDEX i", "JSON.SET j $ 1", "BF.SCANDUMP b 0"} {
			r.as("modules", line)
		}
		r.image()
	}
	r.as(kv.Member, "DISKV.ACL SETUSER user0 db=1,2 (resetdbs +@all ~*)")
	for _, line := range []string{"SET a 1", "DISKV.DB 1 SET a 1", "DISKV.DB 1 MOVE a 3", "FLUSHALL"} {
		r.as("user0", line)
	}
	r.stamp.User = kv.Member
	r.do("DISKV.ACL LOAD", "user0 on ~* +@all", "user1 on ~* +@read db=0", "user5")
	for _, edit := range []string{"SETUSER user1 wrong", "SETUSER user1 reset", "DELUSER user0 user5 nobody", "DELUSER default", "OTHER a", "SETUSER default -set"} {
		r.as(kv.Member, "DISKV.ACL "+edit)
		for _, user := range []string{"", "user0", "user1", "nobody", kv.Member} {
			r.as(user, "SET a 1")
			r.as(user, "DISKV.ACL SETUSER made off")
		}
	}
}

// once executes an operation of a session.
func (r *recorder) once(id kv.SessionID, seq uint64, prefix, line string) {
	r.stamp.Session, r.stamp.Seq = id, seq
	r.expect(prefix, line)
	r.stamp.Session, r.stamp.Seq = kv.SessionID{}, 0
}

func recordSessions(r *recorder) {
	id := r.newSession(0)
	r.once(id, 1, ":1", "INCR n")
	r.once(id, 1, ":1", "INCR n")
	r.once(id, 5, ":2", "INCR n")
	r.once(id, 4, "-"+kv.CodeStaleSeq, "INCR n")
	r.once(id, 6, "-WRONGTYPE", "LPUSH n a")
	r.once(id, 6, "-WRONGTYPE", "INCR n")
	r.once(id, 7, "-ERR", "DBSIZE")
	r.once(id, 7, "+OK", "FLUSHDB")
	r.once(r.newSession(20*time.Minute), 1, ":", "INCR n")
	r.once(r.newSession(20*time.Minute+time.Millisecond), 1, "-"+kv.CodeSessionInvalid, "INCR n")
	r.once(r.newSession(time.Millisecond-kv.SessionLifetime), 1, ":", "INCR n")
	r.once(r.newSession(-kv.SessionLifetime), 1, "-"+kv.CodeSessionExpired, "INCR n")

	// An attempt that finds nothing leaves its number free.
	r.stamp.Waiting = true
	r.once(id, 8, "_", "BLPOP n queue 0")
	r.do("RPUSH queue a b")
	r.once(id, 8, "*2", "BLPOP n queue 0")
	r.once(id, 8, "*2", "BLPOP n queue 0")
	r.stamp.Waiting = false

	recordSharedSessions(r)
	recordKeptReplies(r)
	for range 8 {
		r.pass(10 * time.Minute)
		r.once(id, 9, "", "INCR n")
		r.image()
	}
}

// recordSharedSessions lets each user repeat and continue the session of each other one.
func recordSharedSessions(r *recorder) {
	r.as(kv.Member, "DISKV.ACL SETUSER admin on nopass ~* +@all")
	r.as(kv.Member, "DISKV.ACL SETUSER guest on nopass ~guest* +@read")
	users := []string{"", "admin", "guest", "deleted", kv.Member}
	for _, owner := range users {
		for _, other := range users {
			id := r.newSession(0)
			for i, user := range []string{owner, other, other, owner, owner} {
				r.stamp.User = user
				r.once(id, uint64(1+i/2), "", r.pick("INCR n", "GET guest", "GETSET secret "+text(40)))
			}
			r.stamp.User = other
			r.once(id, 1, "", "GET guest")
		}
	}
	r.stamp.User = "guest"
	for range 50 {
		r.once(r.newSession(0), 1, "", "GET guest")
	}
	r.stamp.User = ""
	r.image()
}

// recordKeptReplies crosses the bounds of one reply and of all replies.
func recordKeptReplies(r *recorder) {
	const framing = len("$65536\r\n\r\n")
	for _, size := range []int{kv.MaxSessionReply - framing, kv.MaxSessionReply - framing + 1} {
		for _, line := range []string{"GET big", "GETSET big a", "SET big a GET", "GETEX big", "GETDEL big", `EVAL "return redis.call('get', KEYS[1])" 1 big`} {
			id := r.newSession(0)
			r.do(fmt.Sprint("SETRANGE big ", size-1, " a"))
			r.once(id, 1, "$", line)
			r.once(id, 1, "", line)
			r.do("DEL big")
		}
	}
	r.image()
	var ids []kv.SessionID
	for range kv.MaxReplies/maxValue + 1 {
		ids = append(ids, r.newSession(0))
		r.do(fmt.Sprint("SETRANGE big ", maxValue-100, " a"))
		r.once(ids[len(ids)-1], 1, "$", "GETDEL big")
	}
	r.once(ids[0], 1, "-"+kv.CodeReplyNotKept, "GETDEL big")

	// Under a memory limit, old replies go sooner.
	r.next.MemoryLimit = 16 << 20
	for range 3 {
		r.once(ids[1], 1, "", "GETDEL big")
		r.do("SET a bbbbbbbbbb")
		r.pass(40 * time.Second)
	}
	r.once(ids[len(ids)-1], 1, "-"+kv.CodeReplyNotKept, "GETDEL big")
}

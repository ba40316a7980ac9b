package compat

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"diskv/internal/redis/resp"
)

func TestUsersOfARealRedis(t *testing.T) {
	t.Parallel()
	lines := `
		AUTH / AUTH x / AUTH a b c / AUTH default x / ACL HELP x / ACL LOAD x / ACL SAVE x
		ACL / ACL NOSUCH / ACL WHOAMI / ACL WHOAMI x / ACL USERS / ACL LIST / ACL GETUSER default / ACL GETUSER nobody
		ACL CAT / ACL CAT nosuch / ACL CAT all / ACL CAT a b / ACL GENPASS 0 / ACL GENPASS x / ACL GENPASS 4097 / ACL GENPASS 1 2
		ACL LOG x / ACL LOG -1 / ACL LOG 1 2 / ACL DELUSER default / ACL DELUSER nobody / ACL SETUSER / ACL SETUSER u / ACL LIST
		ACL SETUSER u what / ACL SETUSER u +nosuch / ACL SETUSER u +@nosuch / ACL SETUSER u -get|x / ACL SETUSER u +get| / ACL SETUSER u +
		ACL SETUSER u +client|nosuch / ACL SETUSER u +client|id|x / ACL SETUSER u +get|a|b / ACL SETUSER u #abc / ACL SETUSER u <none
		ACL SETUSER u ~* ~a / ACL SETUSER u &* &a / ACL SETUSER u %X~a / ACL SETUSER u %RR~a / ACL SETUSER u (+get / ACL SETUSER u (on)
		ACL SETUSER u ON >p >q <q %R~a %w~a %R~r* %W~w* &c* +select|0 (+@hash ~h) / ACL GETUSER u / ACL LIST
		ACL SETUSER v reset +@all -@hash +hget / ACL GETUSER v / ACL SETUSER v -@all +slowlog -slowlog|len skip-sanitize-payload / ACL LIST
		CONFIG SET acl-pubsub-default x / CONFIG SET acl-pubsub-default allchannels / ACL SETUSER v reset () / ACL LIST / CONFIG GET acl-p*
		ACL DRYRUN nobody get a / ACL DRYRUN u nosuch / ACL DRYRUN u get / ACL DRYRUN u client nosuch / ACL DRYRUN u client id
		ACL SETUSER u +@string +@pubsub +@transaction +eval +acl / ACL DRYRUN u mget a b c / ACL DRYRUN u publish x m / ACL DRYRUN u get a
		AUTH v x / AUTH u q / AUTH u p / ACL WHOAMI / SELECT 0 / SELECT 1 / PING / PING / NOSUCH / DEL / DEL a / SET b 1 WRONG
		SET w 1 / SET w 1 GET / GET w / STRLEN w / GET r / HSET h f v / HSET a f v / WATCH b / WATCH w / UNWATCH
		PUBLISH c m / PUBLISH x m / SPUBLISH c m / SPUBLISH x m / SUBSCRIBE c x / PSUBSCRIBE cc* / SSUBSCRIBE x
		MULTI / SET a 1 / GET b / EXEC / MULTI / INCR a / ACL WHOAMI / EXEC
		EVAL return(1) 1 r / EVAL return(redis.call('get','b')) 0 / EVAL return(redis.pcall('ping')) 0 / EVAL return(redis.call('publish','x','m')) 0
		EVAL return{redis.acl_check_cmd('get','a')} 0 / EVAL return(redis.acl_check_cmd('nosuch')) 0
		ACL SETUSER u db=x / ACL SETUSER u db=-1 / ACL SETUSER u db=2,0,2 +select +move (resetdbs) / ACL GETUSER u / ACL LIST
		SELECT 1 / SELECT 99 / MOVE a 1 / ACL DRYRUN u select 3 / ACL DRYRUN u flushall / ACL SETUSER u +debug|x -module -script|debug alldbs
		ACL SETUSER u -exec / MULTI / EXEC / ACL LOG 100 / ACL LOG RESET / ACL LOG
		AUTH default x / ACL DELUSER u v u / CONFIG SET requirepass p / ACL LIST / PING / RESET
		PING / GET / NOSUCH / HELLO 3 / HELLO 3 AUTH default x / AUTH x / AUTH p / PING / ACL LOG
	`
	for _, version := range []string{"2", "3"} {
		p := startPair(t)(t, version)
		for line := range strings.SplitSeq(strings.ReplaceAll(strings.TrimSpace(lines), "\n", "/"), "/") {
			redis, diskv := p.do(strings.Fields(line)...)
			if strings.TrimSpace(line) == "ACL CAT" { // this Valkey has no modules
				for _, category := range []string{"json", "bloom", "search"} {
					redis.Elems = append(redis.Elems, resp.Value{Kind: redis.Elems[0].Kind, Str: []byte(category)})
				}
			}
			if strings.Contains(line, "ACL LOG") {
				for _, entry := range slices.Concat(redis.Elems, diskv.Elems) {
					for _, i := range []int{11, 13, 17, 19} { // the age, the client and the dates
						entry.Elems[i] = entry.Elems[i-1]
					}
				}
			}
			assert.Equal(t, alike(withoutDefaults(redis)), alike(diskv), line)
		}
	}
}

// withoutDefaults removes the words that Valkey 9.1.0 adds to each user, and 9.1.2 no longer does.
func withoutDefaults(v resp.Value) resp.Value {
	if strings.HasPrefix(string(v.Str), "user ") {
		v.Str = []byte(strings.NewReplacer(" sanitize-payload", "", " skip-sanitize-payload", "", " alldbs", "").Replace(string(v.Str)))
	}
	v.Elems = slices.DeleteFunc(v.Elems, func(e resp.Value) bool { return strings.HasSuffix(string(e.Str), "sanitize-payload") })
	for i := range v.Elems {
		v.Elems[i] = withoutDefaults(v.Elems[i])
	}
	return v
}

// These replies are random, or have diskv's own words.
func TestOtherACLRepliesOfARealRedis(t *testing.T) {
	t.Parallel()
	p := startPair(t)(t, "2")
	for _, line := range []string{"ACL GENPASS", "ACL GENPASS 1", "ACL GENPASS 5", "ACL GENPASS 4096"} {
		redis, diskv := p.do(strings.Fields(line)...)
		assert.Equal(t, redis.Kind, diskv.Kind, line)
		assert.Len(t, diskv.Str, len(redis.Str), line)
		assert.Regexp(t, "^[0-9a-f]+$", string(diskv.Str))
	}
	for _, name := range []string{"LOAD", "SAVE"} {
		redis, diskv := p.do("ACL", name)
		assert.Equal(t, strings.Split(show(redis), ".")[0], strings.Split(show(diskv), ".")[0], "the first sentence")
	}
	subcommands := func(help resp.Value) (names []string) {
		for _, line := range help.Elems {
			if name, _, _ := strings.Cut(string(line.Str), " "); name != "" {
				names = append(names, name)
			}
		}
		return names
	}
	redis, diskv := p.do("ACL", "HELP")
	assert.ElementsMatch(t, subcommands(redis), subcommands(diskv))
	redis, diskv = p.do("ACL", "CAT", "bitmap")
	assert.Equal(t, sorted(redis), sorted(diskv))
}

// Each command of both servers must have the same categories, and need the same access to
// its keys.
func TestPermissionsOfARealRedis(t *testing.T) {
	t.Parallel()
	p := startPair(t)(t, "2")
	users := []string{"%R~*", "%W~*", "~none"}
	for _, keys := range users {
		p.same("ACL", "SETUSER", keys, "+@all", keys)
	}
	_, names := p.do("COMMAND", "LIST")
	for _, name := range names.Elems {
		redis, diskv := p.do("COMMAND", "INFO", string(name.Str))
		if redis.Elems[0].Kind != resp.KindArray {
			continue
		}
		if redis, diskv = redis.Elems[0], diskv.Elems[0]; len(diskv.Elems[9].Elems) > 0 {
			continue
		}
		assert.Equal(t, sorted(redis.Elems[6]), sorted(diskv.Elems[6]), string(name.Str))
		args, arity := strings.Split(string(name.Str), "|"), int(redis.Elems[1].Int)
		args = append(args, slices.Repeat([]string{"1"}, max(arity, -arity)-len(args))...)
		if args[0] == "pfmerge" {
			args = append(args, "1") // without a source, Valkey checks no key at all
		}
		if args[0] == "hgetex" || args[0] == "delifeq" {
			continue // Valkey 9.1.0 lets a reader change an expiry, and a writer compare a value
		}
		for _, user := range users {
			redis, diskv := p.do(append([]string{"ACL", "DRYRUN", user}, args...)...)
			assert.Equal(t, show(redis), show(diskv), "%s: %s", user, args)
		}
	}
}

package migrate

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/acl"
	"diskv/internal/redis/backlog"
	"diskv/internal/redis/resp"
	"diskv/internal/state/switchover"
	"diskv/internal/state/upstream"
)

const oldAddress, replicaAddress, memberAddress = "old:1", "replica:1", "member:1"

// world is a model of a Redis with a replica and two Sentinels, and of a group with the real state of a move. After each
// request the follower gets the earlier writes, and then an application writes to each side that lets it. A write has one byte.
type world struct {
	t     *testing.T
	now   time.Duration
	conns map[int]string // the addresses of the open ones

	settings     map[string]info // by address
	file         info            // the config file of the old primary, with its role as replicaof
	end, fork    backlog.Position
	pausedUntil  time.Duration
	runs, forks  byte
	unreadUntil  time.Duration // it holds replies for a client
	shownOfRedis info          // replaces fields of its INFO

	replicaFlags string        // at the Sentinels
	copyingUntil time.Duration // the replica has no data before

	move         switchover.State
	link         upstream.State
	feed         backlog.Position
	shownOfGroup info
	replicaRules []string // of replicaUser; nil: no such user

	acknowledged int64
}

func ownSettings() map[string]info {
	return map[string]info{
		oldAddress:     {"replicaof": "", "masterauth": "own", "masteruser": "", "min-replicas-to-write": "0", "min-replicas-max-lag": "7", "replica-read-only": "no"},
		replicaAddress: {prioritySetting: "50"},
		memberAddress:  {dialectSetting: "auto", modulesSetting: ""},
		"s:1":          {"quorum": "2"},
		"s:2":          {"quorum": "1"},
	}
}

func start(m *Move, ctx context.Context) error {
	m.Source = &Source{Hosts: []string{"s:1", "s:2"}, Master: "m"}
	return m.Start(ctx, func(context.Context, Site, bool) error { return nil })
}

// newWorld returns a world after migrate start and further commands.
func newWorld(t *testing.T, commands ...Command) *world {
	t.Helper()
	w := &world{t: t, settings: ownSettings(), file: ownSettings()[oldAddress], end: backlog.Position{ID: backlog.ID{1}}}
	w.must(start)
	for _, command := range commands {
		w.must(command)
	}
	return w
}

func (w *world) must(command Command) Status {
	w.t.Helper()
	end, _ := w.run(command, -1)
	require.NoError(w.t, end.err)
	require.Empty(w.t, w.conns)
	return end.status
}

// run stops a command after a number of requests that reach a server, unless it has fewer.
func (w *world) run(command Command, requests int) (end result, stopped bool) {
	quiet := func(string, ...any) {}
	o := Options{Timeout: time.Second, Login: upstream.Login{Password: "group"}, Say: quiet, Warn: quiet,
		Progress: func() (func(int64, int64), func()) { return func(int64, int64) {}, func() {} }}
	w.conns = map[int]string{}
	deadline := w.now + time.Minute
	for r := range steps(w.t.Context(), o, command, &end) {
		w.carry(r)
		w.advance()
		if w.now > deadline {
			w.t.Fatal("the command does not end")
		}
		if r.commands != nil {
			requests--
		}
		if requests == 0 {
			return end, true
		}
	}
	return end, false
}

func (w *world) follows() string { return w.settings[oldAddress]["replicaof"] }

func (w *world) redisWrites() bool {
	s := w.settings[oldAddress]
	return w.now >= w.pausedUntil && (w.follows() == "" && s["min-replicas-to-write"] == "0" || w.follows() != "" && s["replica-read-only"] == "no")
}

func (w *world) groupWrites() bool {
	return w.move.Version > 0 && !w.link.Following() && !w.move.Phase.Frozen()
}

func (w *world) redisLinked() bool {
	user, password := w.settings[oldAddress]["masteruser"], w.settings[oldAddress]["masterauth"]
	admitted := user == "" && password == "group" || user == replicaUser && slices.Contains(w.replicaRules, "#"+acl.Hash(password))
	return w.follows() == memberAddress && !w.move.Phase.Follows() && admitted
}

// advance replicates, writes, and checks the invariants.
func (w *world) advance() {
	if w.link.Following() && w.follows() == "" {
		w.link.Phase, w.link.Position = upstream.Streaming, upstream.Position{ID: w.end.ID.String(), Offset: w.end.Offset}
	}
	if w.redisLinked() {
		w.end = w.feed
	}
	write := func(at *backlog.Position) {
		if at.Offset != w.acknowledged {
			w.t.Fatalf("in the phase %v, the primary has %d of %d writes", w.move.Phase, at.Offset, w.acknowledged)
		}
		at.Offset++
		w.acknowledged++
	}
	if w.redisWrites() {
		write(&w.end)
	}
	if w.groupWrites() {
		write(&w.feed)
	}
}

// restartRedis keeps its data, but only the settings of its file.
func (w *world) restartRedis() {
	w.settings[oldAddress] = maps.Clone(w.file)
	w.runs++
	w.pausedUntil = 0
	w.fork = backlog.Position{}
}

func (w *world) carry(r *request) {
	switch r.kind {
	case connect:
		if w.settings[r.address] == nil {
			r.err = silent(r.address, io.EOF)
			return
		}
		w.conns[r.conn] = r.address
	case hangUp:
		require.Contains(w.t, w.conns, r.conn)
		delete(w.conns, r.conn)
	case listMembers:
		r.members = []string{memberAddress}
	case pause:
		w.now += r.limit
		r.now = w.now
	case askMember:
		r.replies = []resp.Value{w.answer(memberAddress, r.commands[0])}
		r.err = r.replies[0].Err()
	case send:
		for _, words := range r.commands {
			reply := w.answer(w.conns[r.conn], words)
			if words[0] == "EXEC" {
				reply.Elems = slices.Clone(r.replies[1:])
			}
			r.replies = append(r.replies, reply)
		}
	}
}

func list(words ...string) (v resp.Value) {
	for _, word := range words {
		v.Elems = append(v.Elems, resp.Value{Str: []byte(word)})
	}
	return v
}

func (w *world) answer(address string, words []string) (v resp.Value) {
	own := w.settings[address]
	switch name := strings.Join(words[:min(len(words), 2)], " "); {
	case words[0] == "INFO":
		for field, value := range w.info(address) {
			v.Str = append(v.Str, field+":"+value+"\r\n"...)
		}
	case name == "CONFIG GET":
		for _, setting := range words[2:] {
			if value, has := own[setting]; has {
				v.Elems = append(v.Elems, list(setting, value).Elems...)
			}
		}
	case name == "CONFIG SET":
		for pair := range slices.Chunk(words[2:], 2) {
			own[pair[0]] = pair[1]
		}
	case name == "SENTINEL SET":
		own[words[3]] = words[4]
	case name == "SENTINEL MASTER":
		return list("name", "m", "ip", "old", "port", "1", "quorum", own["quorum"], "role-reported", w.info(oldAddress)["role"])
	case name == "SENTINEL REPLICAS":
		v.Elems = []resp.Value{list("ip", "replica", "port", "1", "flags", w.replicaFlags)}
	case address == memberAddress:
		return w.answerAsGroup(words)
	case address != oldAddress:
	case name == "CONFIG REWRITE":
		w.file = maps.Clone(own)
	case name == "CLIENT LIST" && w.now < w.unreadUntil:
		v.Str = []byte("id=7 addr=app:1 flags=N user=app obl=0 oll=3\n")
	case name == "CLIENT KILL":
		require.GreaterOrEqual(w.t, w.now, w.unreadUntil, "a client loses replies")
	case name == "CLIENT PAUSE":
		w.pausedUntil = w.now + pauseTime
	case name == "CLIENT UNPAUSE":
		w.pausedUntil = 0
	case name == "REPLICAOF NO":
		own["replicaof"] = ""
		w.forks++
		w.fork = w.end
		w.end.ID = backlog.ID{1, w.forks}
	case words[0] == "REPLICAOF":
		own["replicaof"] = words[1] + ":" + words[2]
	}
	return v
}

func (w *world) answerAsGroup(words []string) (v resp.Value) {
	switch {
	case words[0] == "REPLICAOF":
		w.move.End()
		w.link.Follow("")
	case words[0] == "ACL" && words[1] == "SETUSER":
		w.replicaRules = words[3:]
	case words[0] == "ACL":
		w.replicaRules = nil
	case words[0] != "DISKV.MIGRATE":
	case len(words) == 1:
		v.Str = w.move.Append(nil)
	default:
		e, err := switchover.DecodeEdit([]byte(words[1]))
		require.NoError(w.t, err)
		forks, refusal := w.move.Apply(&e, &w.link, w.feed, w.move.Version)
		if refusal != "" {
			return resp.Value{Kind: resp.KindError, Str: []byte(refusal)}
		}
		if forks {
			w.requireLocks()
			w.feed = backlog.Position{ID: w.move.Heir, Offset: w.move.Fork.Offset}
		}
	}
	return v
}

func (w *world) requireLocks() {
	w.t.Helper()
	require.Equal(w.t, []string{neverPromoted, unreachableQuorum, unreachableQuorum},
		[]string{w.settings[replicaAddress][prioritySetting], w.settings["s:1"]["quorum"], w.settings["s:2"]["quorum"]})
}

func (w *world) info(address string) info {
	i := info{"role": "slave", "master_host": "old", "master_port": "1", "master_replid": w.end.ID.String(), "master_repl_offset": fmt.Sprint(w.end.Offset)}
	switch address {
	case replicaAddress:
		i["role"], i["slave_priority"] = cmp.Or(w.settings[address]["role"], "slave"), w.settings[address][prioritySetting]
		if w.now < w.copyingUntil {
			i["master_repl_offset"] = "0"
		}
	case memberAddress:
		i["leader_address"], i["master_replid"], i["master_repl_offset"] = memberAddress, w.feed.ID.String(), fmt.Sprint(w.feed.Offset)
		if w.link.Following() {
			i["source_state"], i["source_replid"], i["slave_repl_offset"] = w.link.Phase.String(), w.link.ID, fmt.Sprint(w.link.Offset)
		}
		maps.Copy(i, w.shownOfGroup)
	case oldAddress:
		i["redis_version"], i["run_id"] = "8.8.0", fmt.Sprint(w.runs)
		i["master_replid2"], i["second_repl_offset"] = w.fork.ID.String(), fmt.Sprint(w.fork.Offset+1)
		i["master_host"], i["master_port"], _ = strings.Cut(w.follows(), ":")
		if w.follows() == "" {
			i["role"] = "master"
		}
		if w.redisLinked() {
			i["master_link_status"] = "up"
		}
		maps.Copy(i, w.shownOfRedis)
	}
	return i
}

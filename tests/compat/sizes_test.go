package compat

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/tests/support/process"
)

var sizesSeed = flag.Uint64("sizes.seed", 1, "seed of the contents and of the further sizes in TestEverySizeTravelsBothWays")

// An encoding changes at each of these lengths and counts: in the numbers of an RDB, in listpacks and ziplists, in the
// default limits of Redis' compact types, or in the parts that diskv reads and writes.
var (
	edgeLengths = []int{1, 20, 44, 63, 64, 125, 251, 254, 4095, 8192, 16378, 16383, 65536}
	edgeCounts  = []int{2, 63, 100, 128, 512, 1024, 2048}
	edgeBits    = []int{7, 12, 15, 23, 31, 63}
)

// hugeLength makes an element of 2,097,151 bytes in a listpack.
const hugeLength = 1<<21 - 6

// sample is a key with the commands that build and read it. Each command lacks the key.
type sample struct {
	key    string
	writes [][]string
	read   []string
}

func withKey(key string, command []string) []string {
	return append([]string{command[0], key}, command[1:]...)
}

// samplesOf returns a key of each type with the elements.
func samplesOf(name string, elements ...string) []sample {
	hash, zset := []string{"HSET"}, []string{"ZADD"}
	var entries [][]string
	for i, e := range elements {
		hash, zset = append(hash, e, e), append(zset, strconv.Itoa(i), e)
		if i <= 101 { // more than one node
			entries = append(entries, []string{"XADD", fmt.Sprint(i+1, "-1"), e, e})
		}
	}
	entries = append(entries, []string{"XADD", "999-1", "f", "v"}, []string{"XADD", "999-2", "f", "v"}, []string{"XDEL", "999-2"})
	return []sample{
		{"stream:" + name, entries, []string{"XREVRANGE", "+", "-"}},
		{"list:" + name, [][]string{append([]string{"RPUSH"}, elements...)}, []string{"LRANGE", "0", "-1"}},
		{"string:" + name, [][]string{{"SET", elements[0]}}, []string{"GET"}},
		{"set:" + name, [][]string{append([]string{"SADD"}, elements...)}, append([]string{"SMISMEMBER"}, elements...)},
		{"hash:" + name, [][]string{hash}, append([]string{"HMGET"}, elements...)},
		{"zset:" + name, [][]string{zset}, []string{"ZRANGE", "0", "-1", "WITHSCORES"}},
	}
}

func edgeSamples(seed uint64) (all []sample) {
	random := rand.New(rand.NewPCG(seed, 0))
	text := func(length int) string {
		b, letters := make([]byte, length), 1+25*random.IntN(2) // Redis compresses some
		for i := range b {
			b[i] = 'a' + byte(random.IntN(letters))
		}
		return string(b)
	}
	for step := -1; step <= 1; step++ {
		for i, length := range append(edgeLengths, 1+random.IntN(20_000)) {
			all = append(all, samplesOf(fmt.Sprintf("length:%d:%d", i, length+step), text(length+step))...)
		}
		for _, count := range edgeCounts {
			prefix, elements := text(random.IntN(2)), make([]string, count+step)
			for i := range elements {
				elements[i] = prefix + strconv.Itoa(i)
			}
			all = append(all, samplesOf(fmt.Sprint("count:", count+step), elements...)...)
		}
		for _, bits := range edgeBits {
			n := strconv.FormatUint(1<<bits+uint64(step), 10)
			all = append(all, samplesOf("number:"+n, n, "-"+n)...)
		}
	}
	return append(all, samplesOf("huge", text(hugeLength))[0])
}

// sizesTrial has a real server and a group.
type sizesTrial struct {
	*wayBack
	samples []sample
	want    []string // the reply to the read of each sample
}

// each sends the commands for all samples in one pipeline, and returns the replies. A bulk string stays as it is.
func (s *sizesTrial) each(addr string, commands func(i int, one sample) [][]string) (replies []string) {
	s.t.Helper()
	c := connectTo(s.t, addr)
	var all [][]string
	for i, one := range s.samples {
		all = append(all, commands(i, one)...)
	}
	sent := make(chan []string, len(all))
	go func() {
		defer close(sent)
		for _, words := range all {
			_ = c.Send(words...) // the reader notices a failure
			sent <- words
		}
	}()
	for words := range sent {
		v, err := c.Receive()
		require.NoError(s.t, err, "%.40q at %s", words[:2], addr)
		require.NoError(s.t, v.Err(), "%.40q at %s", words[:2], addr)
		replies = append(replies, string(flatten(nil, v)))
	}
	return replies
}

func flatten(dst []byte, v resp.Value) []byte {
	if v.Kind == resp.KindInt {
		return strconv.AppendInt(dst, v.Int, 10)
	}
	for _, e := range v.Elems {
		dst = append(flatten(dst, e), ',')
	}
	return append(dst, v.Str...)
}

func (s *sizesTrial) write(addr string) {
	s.t.Helper()
	s.each(addr, func(_ int, one sample) (all [][]string) {
		for _, command := range one.writes {
			all = append(all, withKey(one.key, command))
		}
		if one.read[0] == "XREVRANGE" {
			all = append(all, []string{"XGROUP", "CREATE", one.key, "g", "0"}, []string{"XREADGROUP", "GROUP", "g", "c", "COUNT", "1", "STREAMS", one.key, ">"})
		}
		return all
	})
}

func (s *sizesTrial) read(addr string) []string {
	s.t.Helper()
	return s.each(addr, func(_ int, one sample) [][]string { return [][]string{withKey(one.key, one.read)} })
}

// requireAllAt reads every element, because a server aborts only then.
func (s *sizesTrial) requireAllAt(addr, way string) {
	s.t.Helper()
	for i, got := range s.read(addr) {
		if got != s.want[i] {
			s.t.Fatalf("%s differs after %s: %.100q", s.samples[i].key, way, got)
		}
	}
}

// restore replaces the keys of a server by the payloads of one.
func (s *sizesTrial) restore(from, to string) {
	s.t.Helper()
	payloads := s.each(from, func(_ int, one sample) [][]string { return [][]string{{"DUMP", one.key}} })
	mustDo(s.t, connectTo(s.t, to), "FLUSHALL")
	s.each(to, func(i int, one sample) [][]string { return [][]string{{"RESTORE", one.key, "0", payloads[i]}} })
}

func (s *sizesTrial) toDiskv(programs process.Programs) {
	t, redis, diskv := s.t, s.replica.Addr, s.group.Members[0].Addr
	s.ask("SAVE")
	out, err := programs.Run(patiently(t), "diskvctl --addr", diskv, "import", filepath.Join(s.replica.Dir, "dump.rdb"))
	require.NoError(t, err, out)
	s.requireAllAt(diskv, "an import")

	host, port, _ := net.SplitHostPort(redis)
	s.do("REPLICAOF", host, port)
	require.NoError(t, s.group.AwaitField(patiently(t), "master_link_status", "up"))
	s.requireAllAt(diskv, "a full copy")

	s.restore(redis, redis)
	c := connectTo(t, redis)
	mustDo(t, c, "SET", "last", "1")
	require.EqualValues(t, 1, mustDo(t, c, "WAIT", "1", "30000").Int)
	s.requireAllAt(diskv, "payloads in the replication stream")
	s.do("REPLICAOF", "NO", "ONE")
}

func (s *sizesTrial) fromDiskv(programs process.Programs, dialect string) {
	t, redis, member := s.t, s.replica.Addr, s.group.Members[0]
	s.attach(member) // without a setting, except for the one that a Redis 6.2 has caused as the source
	s.requireAllAt(redis, "a full copy")

	s.do("FLUSHALL")
	s.write(member.Addr)
	s.awaitReplica(member)
	s.requireAllAt(redis, "commands in the replication stream")

	s.restore(member.Addr, member.Addr)
	s.awaitReplica(member)
	s.requireAllAt(redis, "whole keys in the replication stream")
	out, err := programs.Run(patiently(t), "diskvctl compare", member.Addr, redis)
	require.NoError(t, err, out)
	require.NotContains(t, s.replica.Output(), "CRITICAL", "the replica has refused a command")
	copies := "1"
	if dialect == "redis-7.0" { // its handshake could be that of Redis 8.8, whose file it refuses first
		copies = "2"
	}
	require.NoError(t, s.group.AwaitField(patiently(t), "sync_full", copies))

	s.ask("REPLICAOF", "NO", "ONE")
	s.do("CONFIG", "SET", "rdb-dialect", dialect)
	s.restore(member.Addr, redis)
	s.requireAllAt(redis, "DUMP")

	s.replica.Kill()
	said, err := exec.CommandContext(patiently(t), redis7.program("redis-cli"), "-u", "redis://"+member.Addr, "--rdb", filepath.Join(s.replica.Dir, "dump.rdb")).CombinedOutput()
	require.NoError(t, err, "%s", said)
	s.replica.run(t)
	s.requireAllAt(redis, "a file")
}

func TestEverySizeTravelsBothWays(t *testing.T) {
	t.Parallel()
	programs, err := process.BuildPrograms(t.TempDir())
	require.NoError(t, err)
	samples := edgeSamples(*sizesSeed)
	for r, dialect := range map[reference]string{redis6: "redis-6.2", redis7: "redis-7.0", redis8: "redis-8.8", valkey9: "valkey-9.1"} {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			server := r.start(t, "--hash-max-ziplist-value", "17000", "--zset-max-ziplist-value", "17000") // packs the disputed size too
			s := &sizesTrial{wayBack: &wayBack{t: t, group: process.StartGroup(t, process.Options{Size: 1}), replica: server}, samples: samples}
			s.write(server.Addr)
			s.want = s.read(server.Addr)
			s.toDiskv(programs)
			s.fromDiskv(programs, dialect)
		})
	}
}

func TestRedis88WithTheHandshakeOfRedis70GetsItsForm(t *testing.T) {
	t.Parallel()
	group, server := process.StartGroup(t, process.Options{Size: 1}), redis8.start(t, "--repl-rdb-channel", "no")
	s := &sizesTrial{wayBack: &wayBack{t: t, group: group, replica: server}, samples: samplesOf("disputed", strings.Repeat("x", 16378))}
	s.write(group.Members[0].Addr)
	s.want = s.read(group.Members[0].Addr)
	s.attach(group.Members[0])
	s.requireAllAt(server.Addr, "a full copy")
}

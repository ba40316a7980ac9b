package compat

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
)

// The writes of a source. # becomes a small number, and @ a date that is hours away. HEXPIREAT names one
// field that may have expired, or none: Valkey 9.1 revives such a field on its replicas if another one is alive.
const (
	commonWrites = `SET s# v# | SET s# v EXAT @ | SET brief# v PX #1 | APPEND brief# x | APPEND s# x | INCR n# | INCRBYFLOAT f# 0.# | SETRANGE s# # y
		GETEX s# EXAT @ | GETDEL s# | PERSIST s# | EXPIREAT l# @ | MSET s# a s# b | SETBIT b# ## 1 | BITOP XOR b# b# b# | BITFIELD b# INCRBY u8 # 7
		RPUSH l# a# b# c# | LPOP l# | LMOVE l# l# LEFT RIGHT | LREM l# 0 a# | LTRIM l# 0 2# | LINSERT l# BEFORE b# x | SORT l# ALPHA STORE l#
		SADD set# # m# # | SPOP set# | SPOP set# 2 | SMOVE set# set# m# | SUNIONSTORE set# set# set#
		HSET h# f# # f# # | HDEL h# f# | HINCRBY h# c# # | HINCRBYFLOAT h# g# 0.#
		ZADD z# #.# m# # m# | ZINCRBY z# 0.# m# | ZPOPMIN z# | ZUNIONSTORE z# 2 z# z# AGGREGATE MAX | ZRANGESTORE z# z# 0 # | GEOADD geo #.# #.# m#
		PFADD p# e## e## | PFMERGE p# p# | PFCOUNT p# | XADD x# * f # | XADD x# MAXLEN ~ # LIMIT 200 * f # | XTRIM x# MAXLEN 1#
		XGROUP CREATE x# g 0 MKSTREAM | XREADGROUP GROUP g c# COUNT 2 STREAMS x# > | XREADGROUP GROUP g c# NOACK STREAMS x# > | XAUTOCLAIM x# g c# 0 0 COUNT 1
		RENAME s# s# | COPY h# h# REPLACE | COPY z# z# DB 1 | MOVE set# 1 | UNLINK z# | PUBLISH news # | EVAL rotate 2 l# n# | FCALL bump 1 n#`
	fieldWrites = `HEXPIREAT h# @ FIELDS 1 f# | HEXPIREAT h# @ FIELDS 2 c# c# | HPEXPIRE h# #1 FIELDS 1 f# | HPERSIST h# FIELDS 1 c# | HSETEX h# EXAT @ FIELDS 1 g# # | HGETEX h# PX #1 FIELDS 1 g#
		HGETDEL h# FIELDS 1 f# | MSETEX 2 s# a s# b EXAT @`
	rotate      = `redis.call('rpush', KEYS[1], redis.call('time')[2]) return redis.call('incr', KEYS[2])`
	bumpLibrary = "#!lua name=moved\nredis.register_function('bump', function(keys) return redis.call('incrby', keys[1], 2) end)"
)

var laterWrites = map[reference]string{
	redis8:  fieldWrites + " | XACKDEL x# g IDS 1 0-# | XADD x# MAXLEN # DELREF * f # | DELEX s# IFEQ v# | BITOP DIFF b# b# b#",
	valkey9: fieldWrites + " | DELIFEQ s# v# | SET s# w IFEQ v#",
}

// writeAllTypes writes to a server in single commands and transactions, until stop.
func writeAllTypes(t *testing.T, o redis.Options, release reference) (stop func()) {
	t.Helper()
	lines := slices.DeleteFunc(regexp.MustCompile(`[|\n]`).Split(commonWrites+"|"+laterWrites[release], -1), func(s string) bool { return s == "" })
	random, date := rand.New(rand.NewPCG(79, 0)), time.Now().Add(3*time.Hour).Unix()
	draw := func() (words []any) {
		for word := range strings.FieldsSeq(lines[random.IntN(len(lines))]) {
			for strings.Contains(word, "#") {
				word = strings.Replace(word, "#", fmt.Sprint(1+random.IntN(5)), 1)
			}
			words = append(words, strings.NewReplacer("@", fmt.Sprint(date+random.Int64N(100)), "rotate", rotate).Replace(word))
		}
		return words
	}
	db := clientOf(t, &o)
	require.NoError(t, db.FunctionLoad(patiently(t), bumpLibrary).Err())
	write := func() {
		for _, pipe := range []redis.Pipeliner{db.Pipeline(), db.TxPipeline()} {
			for range 5 {
				pipe.Do(context.Background(), draw()...)
			}
			sent, _ := pipe.Exec(context.Background())
			for _, cmd := range sent {
				if err := cmd.Err(); err != nil && !errors.As(err, new(redis.Error)) { // some commands meet no key
					t.Errorf("%v", cmd)
				}
			}
		}
	}
	for range 200 {
		write()
	}
	ctx, cancel := context.WithCancel(context.Background())
	var writing sync.WaitGroup
	writing.Go(func() {
		for pace := time.Tick(5 * time.Millisecond); ctx.Err() == nil; <-pace {
			write()
		}
	})
	stop = func() {
		cancel()
		writing.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// valueReaders are the commands that show a value of each type. The key follows the first word.
var valueReaders = map[string][]string{
	"string": {"GET"}, "list": {"LRANGE 0 -1"}, "set": {"SORT_RO ALPHA"}, "zset": {"ZRANGE 0 -1 WITHSCORES"},
	"hash": {"HGETALL"}, "stream": {"XRANGE - +", "XPENDING g"},
}

// contentOf returns the values and dates of the first databases, and the libraries, by a description of each.
func contentOf(ctx context.Context, o redis.Options) (map[string]string, error) {
	content := map[string]string{}
	for o.DB = 0; o.DB < 4; o.DB++ {
		db := redis.NewClient(new(o))
		err := addContent(ctx, db, content)
		_ = db.Close()
		if err != nil {
			return nil, err
		}
	}
	return content, nil
}

func addContent(ctx context.Context, db *redis.Client, content map[string]string) error {
	keys, err := db.Keys(ctx, "*").Result()
	if err != nil {
		return err
	}
	types, reads := db.Pipeline(), db.Pipeline()
	for _, key := range keys {
		types.Type(ctx, key)
	}
	kinds, err := types.Exec(ctx)
	if err != nil {
		return err
	}
	reads.Do(ctx, "FUNCTION", "LIST", "WITHCODE")
	for i, key := range keys {
		kind := kinds[i].(*redis.StatusCmd).Val()
		lines := append([]string{"EXPIRETIME"}, valueReaders[kind]...)
		switch {
		case kind == "hash":
			lines = append(lines, "HEXPIRETIME FIELDS 4 f1 f2 c1 g1")
		case key[0] == 'p': // the encodings of equal registers may differ
			lines = []string{"PFCOUNT"}
		}
		for _, line := range lines {
			var words []any
			for word := range strings.FieldsSeq(line) {
				words = append(words, word)
			}
			reads.Do(ctx, slices.Insert(words, 1, any(key))...)
		}
	}
	replies, _ := reads.Exec(ctx)
	for _, reply := range replies {
		value := fmt.Sprint(reply.(*redis.Cmd).Val())
		if reply.Name() != "hexpiretime" || len(value) > len("[-2 -2 -2 -2]") { // Redis 7.0 has no dates of fields
			content[fmt.Sprint("database ", db.Options().DB, ", ", reply.Args())] = value
		}
	}
	return nil
}

// gate carries the connections of a replica to a server. It can hold back the answer to PSYNC after some bytes.
type gate struct {
	t       *testing.T
	addr    string
	limit   atomic.Int64 // for the next PSYNC
	reached atomic.Int64 // the limit at which a connection last stopped

	mu    sync.Mutex
	conns []net.Conn
}

const unlimited = math.MaxInt64

func openGate(t *testing.T, to string) *gate {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	g := &gate{t: t, addr: l.Addr().String()}
	g.reached.Store(-1)
	t.Cleanup(func() {
		_ = l.Close()
		g.cut()
	})
	go func() {
		for replica, err := l.Accept(); err == nil; replica, err = l.Accept() {
			go g.carry(replica, to)
		}
	}()
	return g
}

func (g *gate) carry(replica net.Conn, to string) {
	defer replica.Close()
	server, err := net.Dial("tcp", to)
	if err != nil {
		return
	}
	defer server.Close()
	g.mu.Lock()
	g.conns = append(g.conns, replica)
	g.mu.Unlock()
	var limit atomic.Int64
	limit.Store(unlimited)
	go g.answer(replica, server, &limit)
	for b := make([]byte, 4096); ; {
		n, err := replica.Read(b)
		if bytes.Contains(b[:n], []byte("PSYNC")) {
			limit.Store(g.limit.Load())
		}
		if _, failure := server.Write(b[:n]); err != nil || failure != nil {
			return
		}
	}
}

// answer passes on the bytes of the server, up to the limit.
func (g *gate) answer(replica net.Conn, server io.Reader, limit *atomic.Int64) {
	for b, sent := make([]byte, 32<<10), int64(0); ; {
		n, err := server.Read(b)
		if err != nil {
			_ = replica.Close()
			return
		}
		most := limit.Load()
		_, _ = replica.Write(b[:min(int64(n), most-sent)])
		if most == unlimited {
			continue
		}
		if sent += int64(n); sent >= most {
			g.reached.Store(most)
			return
		}
	}
}

func (g *gate) awaitLimit() {
	g.t.Helper()
	require.Eventually(g.t, func() bool { return g.reached.Load() == g.limit.Load() }, patience, 5*time.Millisecond)
}

// cut breaks all connections.
func (g *gate) cut() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, conn := range g.conns {
		_ = conn.Close()
	}
}

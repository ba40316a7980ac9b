package main

import (
	"strings"
	"time"

	"github.com/stretchr/testify/require"
)

// feature is one side of [TestPairs]. In its commands, # stands for the number of an item.
type feature struct {
	name     string
	settings []string // an import and a standby do not copy these
	schema   []string
	login    []string
	before   []string     // precedes each write, and may be refused without it
	write    []string     // adds an item, whole or not at all
	count    string       // answers how often the item was added
	check    func(*trial) // may be nil
	// plainOnly means that a sharded cluster refuses the schema.
	plainOnly bool
}

const countItem = "STRLEN {f}item:#"

var plainWrites = feature{write: []string{"APPEND {f}item:# x"}, count: countItem}

var features = []feature{
	{
		name:  "scripts",
		write: []string{`EVAL "redis.call('SET', KEYS[2], math.random()) return redis.call('APPEND', KEYS[1], 'x')" 2 {f}item:# {f}random`},
		count: countItem,
	},
	{
		name:  "transactions",
		write: []string{"MULTI", "APPEND {f}draft:# x", "RENAME {f}draft:# {f}item:#", "EXEC"},
		count: "EXISTS {f}item:# {f}draft:#",
	},
	{
		// The first command waits until its timeout, so events meet blocked clients.
		name:   "blocking commands",
		before: []string{"BLPOP {f}empty 0.02"},
		write:  []string{"RPUSH {f}job:# x", "BLMOVE {f}job:# {f}item:# LEFT RIGHT 0.02"},
		count:  "LLEN {f}item:#",
	},
	{
		name:  "expiring fields",
		write: []string{"MULTI", "HSETEX {f}brief PX 150 FIELDS 1 # x", "HSETEX {f}lasting EX 3600 FIELDS 1 # x", "EXEC"},
		count: "HSTRLEN {f}lasting #",
		check: func(s *trial) {
			c := dialPlain(s.t, s.group.Addrs[0])
			require.Eventually(s.t, func() bool { return c.do("EXISTS", "{f}brief") == "0" }, patience, 50*time.Millisecond)
			require.InDelta(s.t, 3300, s.pipeline(c, 0, "HTTL {f}lasting FIELDS 1 #")[0].Elems[0].Int, 300)
		},
	},
	{
		name:   "JSON",
		schema: []string{"JSON.SET {f}document $ {}"},
		write:  []string{`JSON.SET {f}document $.item# '[{"n":#}]'`},
		count:  "JSON.ARRLEN {f}document $.item#",
	},
	{
		name:      "indexes",
		schema:    []string{"FT.CREATE items PREFIX 1 {f}item: SCHEMA n NUMERIC text TEXT"},
		write:     []string{"HSET {f}item:# n # text word#"},
		count:     `FT.SEARCH items "word# @n:[# #]" LIMIT 0 0`,
		plainOnly: true,
	},
	{
		name:   "filters",
		schema: []string{"BF.RESERVE {f}filter 0.000000001 100"},
		write:  []string{"BF.MADD {f}filter # a# b# c# d#"},
		count:  "BF.EXISTS {f}filter #",
	},
	{
		name:     "eviction",
		settings: []string{"CONFIG SET maxmemory 512kb maxmemory-policy volatile-lru"},
		write:    []string{"MULTI", "SETRANGE {f}cached:# 40000 x", "EXPIRE {f}cached:# 3600", "APPEND {f}item:# x", "EXEC"},
		count:    countItem,
		check: func(s *trial) {
			cached := repeatable(s.t, s.group.Addrs[0], "KEYS {f}cached:*").Elems
			require.NotEmpty(s.t, cached)
			require.LessOrEqual(s.t, len(cached), 14)
		},
	},
	{
		name:     "users",
		settings: []string{"ACL SETUSER app on >secret ~{?}* +@read +@write"},
		login:    []string{"app", "secret"},
		write:    plainWrites.write,
		count:    countItem,
		check: func(s *trial) {
			reply := dialPlain(s.t, s.group.Addrs[1], s.feature.login...).do("GET", "other")
			require.True(s.t, strings.HasPrefix(reply, "NOPERM"), reply)
		},
	},
}

package kv

import (
	"slices"

	"diskv/kv/internal/draft"
)

var dictionaryAttacks = typeAttacks{
	stock: func(do func([][]byte)) {
		for part := range slices.Chunk(distinct(60_000)(), 10_000) {
			do(append(words("HSET {a}hash")(), part...))
			do(append(words("SADD {a}set")(), part...))
		}
		do(words("HSET {a}hash big $value f 1e4900")())
		do(words("COPY {a}set {a}set2")())
		do(words("SADD {a}bigset $value")())
		do(joined(words("HSET {a}smallhash"), pairs(draft.SmallHash))())
	},
	costliest: attackTable{
		"hdel":         {joined(words("{a}hash"), distinct(60_000))},
		"hexists":      {words("{a}hash $value")},
		"hget":         {words("{a}hash big")},
		"hgetall":      {words("{a}hash")},
		"hincrby":      {words("{a}hash n 1")},
		"hincrbyfloat": {words("{a}hash f -1e4900")},
		"hkeys":        {words("{a}hash")},
		"hlen":         {words("{a}hash")},
		"hmget":        {joined(words("{a}smallhash"), distinct(60_000))},
		"hmset":        {words("{a}smallhash big $value")},
		"hrandfield":   {words("{a}hash -50000 WITHVALUES")},
		"hscan":        {words("{a}hash 0 COUNT 1000000 MATCH *1*2")},
		"hset":         {joined(words("{a}hash"), pairs(60_000))},
		"hsetnx":       {words("{a}hash $value v")},
		"hstrlen":      {words("{a}hash big")},
		"hvals":        {words("{a}hash")},
		"sadd":         {joined(words("{a}x"), distinct(105_000)), joined(words("{a}set"), pairs(10_000))},
		"scard":        {words("{a}set")},
		"sdiff":        {words("{a}set {a}set2")},
		"sdiffstore":   {words("{a}x {a}set {a}bigset")},
		"sinter":       {words("{a}set {a}set2")},
		"sdiffcard":    {words("2 {a}set {a}set2")},
		"sunioncard":   {words("2 {a}set {a}set2")},
		"sintercard":   {words("2 {a}set {a}set2")},
		"sinterstore":  {words("{a}x {a}set {a}set")},
		"sismember":    {words("{a}bigset $value")},
		"smembers":     {words("{a}set")},
		"smismember":   {joined(words("{a}set"), distinct(60_000))},
		"smove":        {words("{a}bigset {a}set $value")},
		"spop":         {words("{a}set 50000")},
		"srandmember":  {words("{a}set 50000")},
		"srem":         {joined(words("{a}set"), distinct(60_000))},
		"sscan":        {words("{a}set 0 COUNT 1000000")},
		"sunion":       {joined(words("{a}set"), repeated("{a}set", 1000))},
		"sunionstore":  {joined(words("{a}x"), repeated("{a}bigset", 1000))},
	},
}

package main

import "time"

// queryTemplates have the forms of dialect 2, the cursors, and the queries that need no memory for their matches.
const queryTemplates = `HSET <hash> n <int> t <word>,<word> w "<word> <word>"
HSET <hash> w "北京的天气 берёза <word>"
HSET <hash> other <word>
PEXPIRE <hash> 100000
FT.SEARCH hashes <query> DIALECT 2
FT.SEARCH hashes "w'f?x*'" DIALECT 2
FT.SEARCH hashes "@t:{w'r?d'}" DIALECT 2
FT.SEARCH hashes @t:{r*d} DIALECT 2
FT.SEARCH hashes @w:* DIALECT 2
FT.SEARCH hashes @t:{$t} PARAMS 2 t "re\\d" DIALECT 2
FT.SEARCH hashes 天气 LANGUAGE chinese
FT.SEARCH chinese 天气 RETURN 1 w HIGHLIGHT
FT.SEARCH hashes береза LANGUAGE russian
FT.SEARCH hashes <query> SORTBY n LIMIT 0 2 WITHOUTCOUNT
FT.SEARCH hashes <query> SORTBY n DESC LIMIT 1 2 DIALECT 4
FT.AGGREGATE hashes <query> SORTBY 2 @n DESC LIMIT 0 3
FT.AGGREGATE hashes <query> GROUPBY 0 REDUCE MIN 1 @t AS a REDUCE MAX 1 @t AS b REDUCE SUM 1 @t AS c
FT.AGGREGATE hashes <query> LOAD 1 @n LIMIT 0 9 WITHCURSOR COUNT 2
`

// recordQueries logs queries on a small and on a large index, which is then altered and dropped in steps.
func recordQueries(r *recorder) {
	r.expect("+OK", "FT.CREATE hashes"+hashSchema)
	r.expect("+OK", "FT.CREATE chinese PREFIX 1 {t}d LANGUAGE chinese SCHEMA w TEXT")
	r.mixTemplates(400, queryTemplates)
	r.repeat(5000, "redis.call('hset', '{t}d' .. i, 'n', i % 1009, 't', i % 3 == 0 and 'red' or 'blue', 'w', 'fox', 'other', i % 5)")
	r.mixTemplates(60, queryTemplates)

	steps := func(probe string) {
		r.image()
		r.image() // a replay restarts at one of the two
		for range 30 {
			r.do(probe)
			r.pass(10 * time.Millisecond)
		}
	}
	r.expect("+OK", "FT.ALTER hashes SCHEMA ADD other TAG")
	steps("FT.SEARCH hashes @other:{1} LIMIT 0 0")
	r.expect("+DISKV.DROPPING", "FT.DROPINDEX hashes DD")
	steps("DBSIZE")

	// The scan of an index pauses at the memory limit.
	r.repeat(1000, "redis.call('hset', '{t}d' .. i, 'w', 'word' .. i)")
	r.next.MemoryLimit = r.machine.Store.Memory() + 20_000
	r.expect("+OK", "FT.CREATE hashes"+hashSchema)
	steps("FT.SEARCH hashes word1 LIMIT 0 0")
	r.next.MemoryLimit = 0
	steps("FT.SEARCH hashes word1 LIMIT 0 0")
}

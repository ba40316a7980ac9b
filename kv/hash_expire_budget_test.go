package kv

import "slices"

// stockDatedHash writes a hash whose fields expire. It needs feature level 0.2.
func stockDatedHash(do func([][]byte)) {
	for part := range slices.Chunk(pairs(60_000)(), 20_000) {
		do(append(words("HSETEX {a}dated EX 1000000 FIELDS 10000")(), part...))
	}
}

func allFields(before string) []func() [][]byte {
	return []func() [][]byte{joined(words(before+" FIELDS 60000"), distinct(60_000))}
}

var datedHashAttacks = typeAttacks{
	stock: func(func([][]byte)) {},
	costliest: attackTable{
		"hexpire":      append(allFields("{a}dated 2000000"), words("{a}hash 100 FIELDS 1 big")),
		"hexpireat":    allFields("{a}dated 1"),
		"hexpiretime":  allFields("{a}dated"),
		"hgetdel":      allFields("{a}dated"),
		"hgetex":       allFields("{a}dated EX 2000000"),
		"hpersist":     allFields("{a}dated"),
		"hpexpire":     allFields("{a}hash 2000000"),
		"hpexpireat":   allFields("{a}dated 4000000000000 GT"),
		"hpexpiretime": allFields("{a}dated"),
		"hpttl":        allFields("{a}dated"),
		"hsetex":       {joined(words("{a}dated FXX EX 100 FIELDS 60000"), pairs(60_000)), words("{a}smallhash EX 100 FIELDS 1 big $value")},
		"httl":         allFields("{a}dated"),
	},
}

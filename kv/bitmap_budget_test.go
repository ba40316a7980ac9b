package kv

import "strings"

var bitmapAttacks = typeAttacks{
	stock: func(do func([][]byte)) { do(words("SET {a}zeros $value")()) },
	costliest: attackTable{
		"bitcount":    {words("{a}v")},
		"bitfield":    {words("{a}v" + strings.Repeat(" INCRBY i64 32740 1 INCRBY i64 3274399 1", 10_000))},
		"bitfield_ro": {words("{a}v" + strings.Repeat(" GET i64 60000001", 40_000))},
		"bitop":       {joined(words("OR {a}x"), repeated("{a}v", 16)), joined(words("ONE {a}x"), repeated("{a}v", 4))},
		"bitpos":      {words("{a}zeros 1")},
		"getbit":      {words("{a}v 60000000")},
		"setbit":      {words("{a}x 67108863 1")},
	},
}

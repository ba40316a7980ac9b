package kv

import (
	"bytes"

	"diskv/internal/data/hll"
)

var hyperLogLogAttacks = typeAttacks{
	stock: func(do func([][]byte)) {
		do(joined(words("PFADD {a}dense"), distinct(50_000))())
		runs := hll.Registers(bytes.Repeat([]byte{1, 0, 2, 3}, 1<<12))
		do(append(words("SET {a}sparse")(), runs.Encode(hll.New(), hll.MaxSize)))
	},
	costliest: attackTable{
		"pfadd":   {words("{a}x e"), joined(words("{a}sparse"), distinct(60_000))},
		"pfcount": {words("{a}dense"), repeated("{a}sparse", 1000)},
		"pfdebug": {words("GETREG {a}sparse")},
		"pfmerge": {words("{a}x {a}sparse {a}dense")},
	},
}

package kv

var listAttacks = typeAttacks{
	stock: func(do func([][]byte)) {
		for range 4 {
			do(joined(words("RPUSH {a}list"), pairs(60_000))())
		}
		do(words("RPUSH {a}biglist $value")())
	},
	costliest: attackTable{
		"blmove":      {words("{a}biglist {a}list LEFT RIGHT 1e-4900")},
		"blmovem":     {words("{a}biglist {a}list LEFT RIGHT 1e-4900")},
		"blmpop":      {words("0 1 {a}list RIGHT COUNT 400000")},
		"blpop":       {joined(repeated("{a}none", 60_000), words("0"))},
		"brpop":       {words("{a}biglist 0")},
		"brpoplpush":  {words("{a}list {a}list 0.1")},
		"lindex":      {words("{a}biglist 0")},
		"linsert":     {words("{a}list AFTER none x")},
		"llen":        {words("{a}list")},
		"diskv.merge": {words("{a}new {a}biglist LEFT")},
		"lmove":       {words("{a}biglist {a}biglist LEFT RIGHT")},
		"lmovem":      {words("{a}list {a}list LEFT LEFT COUNT 400000 BULK"), words("{a}list {a}biglist RIGHT LEFT COUNT 31 OBO")},
		"lmpop":       {words("1 {a}list LEFT")},
		"lpop":        {words("{a}list 400000")},
		"lpos":        {words("{a}list v COUNT 0")},
		"lpush":       {joined(words("{a}list"), pairs(60_000))},
		"lpushx":      {words("{a}biglist x")},
		"lrange":      {words("{a}list 0 -1")},
		"lrem":        {words("{a}list 0 v"), words("{a}list -100000 v")},
		"lset":        {words("{a}list 200000 $value")},
		"ltrim":       {words("{a}list 100 -100")},
		"rpop":        {words("{a}list")},
		"rpoplpush":   {words("{a}list {a}biglist")},
		"rpush":       {words("{a}list $value")},
		"rpushx":      {words("{a}list x")},
	},
}

package kv

// indexAttacks need the level of indexes, and the index i of all hashes.
var indexAttacks = typeAttacks{
	stock: func(func([][]byte)) {},
	costliest: attackTable{
		"ft._aliasaddifnx": {words("a i")},
		"ft._aliasdelifx":  {words("a")},
		"ft._alterifnx":    {words("i SCHEMA ADD g TAG")},
		"ft._createifnx":   {words("j SCHEMA f TEXT")},
		"ft._dropifx":      {words("i")},
		"ft._dropindexifx": {words("i DD")},
		"ft._list":         {words("")},
		"ft.aggregate":     {words("i * LOAD * GROUPBY 1 @f REDUCE TOLIST 1 @f")},
		"ft.aliasadd":      {words("a i")},
		"ft.aliasdel":      {words("a")},
		"ft.aliasupdate":   {words("a i")},
		"ft.alter":         {words("i SCHEMA ADD g TAG")},
		"ft.create":        {words("j SCHEMA f TEXT")},
		"ft.drop":          {words("i")},
		"ft.dropindex":     {words("i DD")},
		"ft.info":          {words("i")},
		"ft.search":        {words("i %%%abc%%% LIMIT 0 100000")},
		"ft.tagvals":       {words("i f")},
	},
}

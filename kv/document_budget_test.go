package kv

import (
	"fmt"
	"strings"
)

func manyObjects(n int) string { return "[" + strings.Repeat(`{"a":[1],"b":true,"s":""},`, n) + "0]" }

// stockDocuments needs the level of documents.
func stockDocuments(do func([][]byte)) {
	var wide strings.Builder
	for i := range 20_000 {
		fmt.Fprintf(&wide, `"n%d":%d,`, i, i)
	}
	do(words(`JSON.SET {a}doc $ {` + wide.String() + `"long":` + manyObjects(20_000) + `}`)())
	do(words("BF.RESERVE {a}bloom 1e-300 10000")())
}

var documentAttacks = typeAttacks{
	stock: func(func([][]byte)) {},
	costliest: attackTable{
		"bf.add":            {words("{a}bloom $value")},
		"bf.card":           {words("{a}bloom")},
		"bf.debug":          {words("{a}bloom")},
		"bf.exists":         {words("{a}bloom $value")},
		"bf.info":           {words("{a}bloom MAXSCALEDCAPACITY")},
		"bf.insert":         {joined(words("{a}x CAPACITY 1 EXPANSION 1 ITEMS"), distinct(60_000))},
		"bf.loadchunk":      {words("{a}bloom 2 x")},
		"bf.madd":           {joined(words("{a}bloom"), distinct(60_000))},
		"bf.mexists":        {joined(words("{a}bloom"), distinct(60_000))},
		"bf.reserve":        {words("{a}x 0.01 300000000")},
		"bf.scandump":       {words("{a}bloom 1")},
		"json.arrappend":    {words("{a}doc $..a 1")},
		"json.arrindex":     {words("{a}doc $..* 2")},
		"json.arrinsert":    {words("{a}doc $..a 0 1")},
		"json.arrlen":       {words("{a}doc $..*..*")},
		"json.arrpop":       {words("{a}doc $..a")},
		"json.arrtrim":      {words("{a}doc long 1 1")},
		"json.clear":        {words("{a}doc $.*")},
		"json.debug|help":   {words("")},
		"json.debug|memory": {words("{a}doc")},
		"json.del":          {words("{a}doc $..b")},
		"json.forget":       {words("{a}doc $.*")},
		"json.get":          {words("{a}doc $..[?($..none)]"), words("{a}doc INDENT $half")},
		"json.merge":        {words(`{a}doc $.long[*] {"c":1}`)},
		"json.mget":         {joined(repeated("{a}doc", 1000), words("$"))},
		"json.mset":         {words("{a}x $ $value")},
		"json.numincrby":    {words("{a}doc $..* 0.1")},
		"json.nummultby":    {words("{a}doc $..* 1e300")},
		"json.numpowby":     {words("{a}doc $..* 0.5")},
		"json.objkeys":      {words("{a}doc")},
		"json.objlen":       {words("{a}doc $..*")},
		"json.resp":         {words("{a}doc")},
		"json.set":          {words("{a}doc $.* " + manyObjects(1000))},
		"json.strappend":    {words(`{a}doc $..s "x"`)},
		"json.strlen":       {words(`{a}doc $..[?(@=~"(a|b){999}")]`)},
		"json.toggle":       {words("{a}doc $..b")},
		"json.type":         {words("{a}doc $..*")},
	},
}

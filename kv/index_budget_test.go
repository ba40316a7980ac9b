package kv

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv/internal/work"
)

// indexAttacks need the level of indexes, and so the store of [withIndex].
var indexAttacks = typeAttacks{
	stock: func(func([][]byte)) {},
	costliest: attackTable{
		"ft._aliasaddifnx": {words("b i")},
		"ft._aliasdelifx":  {words("a")},
		"ft._alterifnx":    {words("i SCHEMA ADD g TAG")},
		"ft._createifnx":   {words("j SCHEMA f TEXT")},
		"ft._dropifx":      {words("i")},
		"ft._dropindexifx": {words("i DD")},
		"ft._list":         {words("")},
		"ft.aggregate":     {words("i * LOAD * GROUPBY 1 @f REDUCE TOLIST 1 @f")},
		"ft.aliasadd":      {words("b i")},
		"ft.aliasdel":      {words("a")},
		"ft.aliasupdate":   {words("a i")},
		"ft.alter":         {words("i SCHEMA ADD g TAG")},
		"ft.config":        {words("GET *")},
		"ft.create":        {words("j SCHEMA f TEXT")},
		"ft.cursor":        {words("READ i 0")},
		"ft.del":           {words("i {a}1")},
		"ft.drop":          {words("i")},
		"ft.dropindex":     {words("i DD")},
		"ft.explain":       {words("i %%%abc%%%")},
		"ft.explaincli":    {words("i abc|x*")},
		"ft.get":           {words("i {a}1")},
		"ft.info":          {words("i")},
		"ft.mget":          {words("i {a}1 {a}2")},
		"ft.search":        {words("i %%%abc%%% LIMIT 0 100000")},
		"ft.tagvals":       {words("i t")},
	},
}

// withIndex returns a store with the index i of all hashes, and its alias a.
func withIndex(t *testing.T) *hostile {
	t.Helper()
	const keys = 1000
	h := &hostile{t: t, s: New()}
	h.s.RaiseLevel(release.Indexes)
	h.s.Begin(1, nanosPerMilli)
	h.s.Apply(nil, h.prepare(words("FT.CREATE i SCHEMA f TEXT t TAG")()))
	h.s.Apply(nil, h.prepare(words("FT.ALIASADD a i")()))
	for i := range keys {
		h.s.Apply(nil, h.prepare(words(fmt.Sprintf("HSET {a}%d f abc%[1]d,x%[1]d t a%[1]d,b%[1]d", i))()))
	}
	require.Equal(t, keys, h.s.Indexes()[0].Docs)
	h.s.Begin(2, nanosPerMilli)
	h.s.setup.Settings.TimeLimit = 30
	return h
}

// The counted work of each command covers its time, alone and in an endless script.
func TestEveryCommandOfAnIndexIsBounded(t *testing.T) {
	for name, lines := range indexAttacks.costliest {
		for _, prefix := range []string{"", "EVAL $endless 0 "} {
			if prefix != "" && !sampled(name) {
				continue
			}
			args := joined(words(prefix+name), lines[0])()
			spec, _ := Lookup(args[0])
			best, limit := time.Hour, time.Duration(0)
			for attempt := 0; attempt < 10 && best > limit; attempt++ {
				h := withIndex(t)
				c, reply := h.run(spec, h.prepare(args))
				refused := prefix != "" || name == "ft.cursor" // no cursor is ever open
				require.Equal(t, refused, strings.HasPrefix(string(reply), "-"), "%s%s: %.200s", prefix, name, reply)
				require.Less(t, c.allocated, uint64(3*work.MinBudget), prefix+name)
				best = min(best, c.processor)
				limit = 4*c.counted + 50*time.Millisecond // a margin for slow machines
				if !checksCPUTime() {
					best = 0
				}
			}
			require.LessOrEqual(t, best, limit, prefix+name)
		}
	}
}

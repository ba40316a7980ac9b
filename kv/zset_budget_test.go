package kv

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv/internal/draft"
	"diskv/kv/internal/work"
)

// scoredMembers returns n members. Each follows the words of a format for its number.
func scoredMembers(format string, n int) func() [][]byte {
	return func() (args [][]byte) {
		for i, member := range distinct(n)() {
			args = append(append(args, words(fmt.Sprintf(format, i))()...), member)
		}
		return args
	}
}

var sortedSetAttacks = typeAttacks{
	stock: func(do func([][]byte)) {
		for part := range slices.Chunk(scoredMembers("%d.1", 40_000)(), 40_000) {
			do(append(words("ZADD {a}zset")(), part...))
		}
		do(words("ZADD {a}bigzset 1 $value")())
		do(joined(words("ZADD {a}smallzset"), scoredMembers("%de-300", draft.SmallSortedSet))())
	},
	costliest: attackTable{
		"bzmove":           {words("{a}bigzset {a}zset MAX 0")},
		"bzmpop":           {words("0 1 {a}zset MAX COUNT 300")},
		"bzpopmax":         {words("{a}bigzset 0")},
		"bzpopmin":         {words("{a}zset 0")},
		"zadd":             {joined(words("{a}x"), scoredMembers("%d", 35_000)), joined(words("{a}zset"), scoredMembers("1.%de-320", 9000))},
		"zcard":            {words("{a}zset")},
		"zcount":           {words("{a}zset 1e-329 1e309")},
		"zdiff":            {words("2 {a}zset {a}bigzset WITHSCORES")},
		"zdiffstore":       {words("{a}x 1 {a}zset")},
		"zincrby":          {words("{a}zset 1.5 m")},
		"zinter":           {words("2 {a}zset {a}set")},
		"zintercard":       {joined(words("20000"), repeated("{a}smallzset", 20_000))},
		"zinterstore":      {words("{a}x 1 {a}bigzset")},
		"zlexcount":        {words("{a}zset [a (~")},
		"zmove":            {words("{a}zset {a}smallzset BYSCORE -inf inf"), words("{a}smallzset {a}zset MAX COUNT 31")},
		"zmovemember":      {joined(words("{a}zset {a}smallzset NX MEMBERS 40000"), distinct(40_000))},
		"zmpop":            {words("1 {a}zset MIN COUNT 1000")},
		"zmscore":          {joined(words("{a}smallzset"), distinct(60_000))},
		"zpopmax":          {words("{a}zset 39000")},
		"zpopmin":          {words("{a}zset")},
		"zrandmember":      {words("{a}zset -40000 WITHSCORES")},
		"zrange":           {words("{a}zset 0 -1 WITHSCORES")},
		"zrangebylex":      {words("{a}bigzset - +")},
		"zrangebyscore":    {words("{a}smallzset 0 1 WITHSCORES")},
		"zrangestore":      {words("{a}x {a}zset 1 -2")},
		"zrank":            {words("{a}bigzset $value")},
		"zrem":             {joined(words("{a}zset"), distinct(20_000))},
		"zremrangebylex":   {words("{a}zset - +")},
		"zremrangebyrank":  {words("{a}zset 0 700")},
		"zremrangebyscore": {words("{a}zset 0 20000")},
		"zrevrange":        {words("{a}zset 0 -1")},
		"zrevrangebylex":   {words("{a}zset + -")},
		"zrevrangebyscore": {words("{a}zset inf 0 LIMIT 30000 1")},
		"zrevrank":         {words("{a}zset {a}7")},
		"zscan":            {words("{a}zset 0 COUNT 1000000")},
		"zscore":           {words("{a}bigzset $value")},
		"zunion":           {joined(words("1000"), repeated("{a}zset", 1000))},
		"zunionstore":      {words("{a}x 2 {a}zset {a}smallzset")},
	},
}

var geoAttacks = typeAttacks{
	stock: func(do func([][]byte)) {
		do(joined(words("GEOADD {a}geo"), scoredMembers("1.%[1]d 2.%05[1]d", 20_000))())
	},
	costliest: attackTable{
		"geoadd":               {words("{a}geo 1e308 1e308 m")},
		"geodist":              {words("{a}geo {a}1 {a}2")},
		"geohash":              {joined(words("{a}geo"), distinct(20_000))},
		"geopos":               {joined(words("{a}geo"), distinct(20_000))},
		"georadius":            {words("{a}geo 1 2 500 km STOREDIST {a}x")},
		"georadius_ro":         {words("{a}geo 1e-300 0 200 km")},
		"georadiusbymember":    {words("{a}geo {a}1 inf m DESC WITHCOORD WITHDIST")},
		"georadiusbymember_ro": {words("{a}geo {a}1 0 m")},
		"geosearch":            {words("{a}geo FROMLONLAT 1 2 BYBOX 500 500 km COUNT 1"), words("{a}geo BYPOLYGON 3000" + strings.Repeat(" -9 -9 9 -9 0 9", 1000) + " COUNT 1")},
		"geosearchstore":       {words("{a}x {a}bigzset FROMLONLAT 0 0 BYRADIUS inf m")},
	},
}

var sortAttacks = typeAttacks{
	stock: func(func([][]byte)) {},
	costliest: attackTable{
		"sort":    {words("{a}set ALPHA STORE {a}x"), joined(words("{a}set ALPHA STORE {a}x"), repeated("GET", 60_000))},
		"sort_ro": {words("{a}geo BY * GET #"), joined(words("{a}set BY nosort"), repeated("GET", 60_000))},
	},
}

func TestBulkChangesOfSortedSetsFitTheBudget(t *testing.T) {
	s := New()
	for part := range slices.Chunk(scoredMembers("%d", 120_000)(), 30_000) {
		require.Equal(t, ":15000\r\n", applyWords(s, joined(words("ZADD z"), func() [][]byte { return part })))
	}
	for _, step := range [][2]string{
		{"ZRANGE z 1 100000 WITHSCORES", "*100000"},
		{"ZRANGESTORE y z 0 99999", ":100000"},
		{"ZUNIONSTORE y 2 y z", "-" + work.ErrBudget},
		{"ZPOPMIN y 200000", "*100000"},
		{"ZREMRANGEBYSCORE z 30000 (90000", ":60000"},
	} {
		head, _, _ := strings.Cut(applyWords(s, words(step[0])), "\r")
		require.Equal(t, step[1], head, step[0])
	}
	for _, line := range []string{"ZADD y 1 $value", "ZADD y CH 2 $value", "ZREM y $value"} {
		require.Equal(t, ":1\r\n", applyWords(s, words(line)), line)
	}
}

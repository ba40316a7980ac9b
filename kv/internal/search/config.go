package search

import (
	"slices"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/kv/internal/command"
)

// settings are the options of Redis' search that describe diskv too. They are fixed, because replies must not differ between members.
var settings = [][2]string{
	{"DEFAULT_DIALECT", "1"}, {"DEFAULT_SCORER", "BM25STD"}, {"MAXAGGREGATERESULTS", "unlimited"}, {"MAXEXPANSIONS", "unlimited"},
	{"MAXPREFIXEXPANSIONS", "unlimited"}, {"MAXSEARCHRESULTS", "unlimited"}, {"MINPREFIX", "2"}, {"MINSTEMLEN", "4"}, {"ON_TIMEOUT", "fail"}, {"TIMEOUT", "0"},
}

// config implements FT.CONFIG GET option and FT.CONFIG SET option value. The latter succeeds if it would change nothing.
func config(c *command.Call) {
	named := slices.DeleteFunc(slices.Clone(settings), func(s [2]string) bool { return !command.Is(c.Args[2], s[0]) })
	get := command.Is(c.Args[1], "GET") && len(c.Args) == 3
	switch {
	case !get && (!command.Is(c.Args[1], "SET") || len(c.Args) != 4):
		c.Fail("ERR FT.CONFIG takes GET option, or SET option value")
	case !begin(c):
	case get:
		if string(c.Args[2]) == "*" {
			named = settings
		}
		c.Out = resp.AppendMap(c.Out, len(named))
		for _, s := range named {
			c.Texts(s[0], s[1])
		}
	case len(named) == 1 && (strings.EqualFold(string(c.Args[3]), named[0][1]) || string(c.Args[3]) == "-1" && named[0][1] == "unlimited"):
		c.OK()
	default:
		c.Fail("ERR diskv cannot change the search option " + string(command.Cut(c.Args[2], 64)) + ": FT.CONFIG GET * lists the fixed values, and each query may name its DIALECT and SCORER")
	}
}

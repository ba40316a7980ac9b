package everycommand

import (
	"net"
	"slices"
	"strconv"

	"github.com/stretchr/testify/require"
)

// prepareValues builds each kind at the reference. Scenes restore these dumps, so that even the times within a stream are equal.
// It also sets the variables that all servers share.
func (r *Rig) prepareValues(target string) {
	c := r.reference.clients[atLeader]
	r.dumps = map[*kind]string{}
	for _, k := range kinds {
		for _, words := range k.build {
			c.mustAll((&testCase{call: words, keys: []key{{name: k.name}}}).words())
		}
		r.dumps[k] = string(c.must("DUMP", k.name).Str)
	}
	host, port, err := net.SplitHostPort(target)
	require.NoError(r.t, err)
	chunk := c.must("BF.SCANDUMP", "bloom", "1").Elems
	r.variables = map[string]string{
		"@host": host, "@port": port, "@empty": "", "@dump": r.dumps[list],
		"@iterator": strconv.FormatInt(chunk[0].Int, 10), "@chunk": string(chunk[1].Str),
	}
}

// fill replaces the variables in a call. It asks a member for those that belong to it.
func (r *Rig) fill(c *client, words call) call {
	words = slices.Clone(words)
	for i, word := range words {
		switch value, shared := r.variables[word]; {
		case shared:
			words[i] = value
		case word == "@session":
			words[i] = string(c.must("DISKV.SESSION").Str)
		case word == "@cursor":
			page := c.must("FT.AGGREGATE", "all", "*", "LOAD", "*", "WITHCURSOR", "COUNT", "1")
			words[i] = strconv.FormatInt(page.Elems[1].Int, 10)
		}
	}
	return words
}

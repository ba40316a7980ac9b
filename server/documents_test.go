package server_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
)

func TestDocumentsAndFiltersInRESP2(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 1)
		c := g.dialLeader()
		c.script(`
		JSON.SET k $ [1,null,2.5] => OK
		JSON.NUMINCRBY k $[*] 0.5 => "[1.5,null,3.0]"
		JSON.TYPE k => "array"
		BF.MADD f a a => [1 0]
		BF.INFO f ITEMS => [1]
		MULTI => OK
		JSON.NUMMULTBY k [0] 2 => QUEUED
		JSON.TYPE k $[1] => QUEUED
		EXEC => ["3.0" ["null"]]`)
		require.Contains(t, c.do("MODULE LIST"), `["name" "ReJSON" "ver" 80000 "path" "built-in" "args" []] ["name" "bf"`)
		require.Contains(t, c.do("HELLO 2"), `"modules" [["name" "ReJSON"`)
		require.Contains(t, c.text("INFO modules"), "module:name=bf,ver=80000,")
		require.Contains(t, c.do("COMMAND LIST FILTERBY MODULE bf"), `"bf.add"`)
		require.Contains(t, c.do("ACL CAT json"), `"json.get"`)
	})
}

func TestAReplicaGetsOnlyTheKeysOfItsModules(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 1)
		c, old := g.dialLeader(), g.dialFeed(t, 0)
		old.fullCopy()
		require.Equal(t, "OK", c.do("JSON.SET k $ [1]"))
		require.NotContains(t, old.rest(), "JSON.SET")

		again := g.dialFeed(t, 0)
		require.Contains(t, again.continueFrom(old), `-NOMASTERLINK ReJSON-RL "k" in database 0 cannot go to a replica that may lack JSON documents`)
		require.Equal(t, "OK", c.do("CONFIG SET replica-modules rejson"))
		require.Equal(t, "+CONTINUE", again.continueFrom(old))
		valkey := g.dialFeed(t, 0, "REPLCONF version 9.0.0")
		valkey.fullCopy()
		require.Equal(t, "OK", c.do("JSON.MERGE k $[0] 2"))
		require.Equal(t, []string{"JSON.SET k $ [1]", "JSON.MERGE k $[0] 2"}, []string{again.next(), again.next()})
		require.NotContains(t, valkey.rest(), "JSON.MERGE")

		require.Equal(t, "1", c.do("BF.ADD f a"))
		require.NotContains(t, again.rest(), "BF.ADD")
		require.Equal(t, "OK", c.args("CONFIG", "SET", "replica-modules", "ReJSON bf"))
		g.dialFeed(t, 0).fullCopy()
		require.Contains(t, g.dialFeed(t, 0, "REPLCONF version 9.0.0").continueFrom(valkey), `-NOMASTERLINK MBbloom-- "f" in database 0 cannot go`)
	})
}

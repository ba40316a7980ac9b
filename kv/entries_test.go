package kv

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/relay"
	"diskv/internal/release"
	"diskv/kv/internal/command"
)

func TestEachPopStatesItsFacts(t *testing.T) {
	for _, s := range Commands().All() {
		pops, blocks := s.Flags&command.Pops != 0, s.Flags&Blocking != 0
		ofCollection := slices.Contains([]string{"list", "set", "sorted-set"}, s.Group)
		handsOut := ofCollection && s.KeyUse == "RW access delete" // and has no second key that takes the elements
		if handsOut {
			require.True(t, pops, "%s returns what it deletes: add the flag command.Pops to its entry, so that its reply is kept", s.Name)
		}
		if ofCollection && blocks {
			require.NotZero(t, command.ElementType(s), "%s blocks: add Elements to its entry, with the type that it waits for", s.Name)
		}
		if handsOut && !blocks {
			require.NotNil(t, command.RefundOf(s), "%s pops: add a Refund to its entry, so that a proxy can return its elements", s.Name)
		} else {
			require.Nil(t, command.RefundOf(s), "%s is no plain pop: remove the Refund from its entry", s.Name)
		}
		if ofCollection && pops {
			require.True(t, s.HasIdleForm(), "%s pops: add Idle to its entry, so that the poll of an empty key costs no fsync", s.Name)
		}
	}
}

// namesEchoedAsGiven returns the names of the entries with that echo. It reads the sources, because a spec hides its echo.
func namesEchoedAsGiven(t *testing.T) (names []string) {
	t.Helper()
	require.NoError(t, filepath.WalkDir(".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		var name string // each entry begins with it
		for node := range ast.Preorder(file) {
			if field, ok := node.(*ast.KeyValueExpr); ok && types.ExprString(field.Key) == "Name" {
				name = strings.Trim(types.ExprString(field.Value), `"`)
			}
			if use, ok := node.(*ast.SelectorExpr); ok && use.Sel.Name == "AsGiven" {
				require.NotEmpty(t, name, "%s: use command.AsGiven only in an entry, behind its Name", path)
				names = append(names, name)
				name = ""
			}
		}
		return nil
	}))
	return names
}

func TestOnlyCommandsOfRedis62AreEchoedAsGiven(t *testing.T) {
	// Only a replica with RedisBloom can hold a filter at all, and that module has these commands.
	exceptions := []string{"bf.add", "bf.loadchunk", "bf.madd", "bf.reserve"}
	names := namesEchoedAsGiven(t)
	require.Subset(t, names, exceptions)
	lacking := slices.DeleteFunc(names, func(name string) bool {
		s, found := Lookup([]byte(name))
		require.True(t, found, "%s has command.AsGiven, but is no command: teach this test its full name", name)
		since, ofRedis := release.ParseRedisVersion(s.Since) // our own commands have a version 0.x
		// A module has its own versions, but its commands came after level 0.2.
		inRedis62 := ofRedis && since < 0x06_03_00 && s.Level() <= release.Second
		return inRedis62 || slices.Contains(exceptions, name)
	})
	require.Empty(t, lacking, "Redis 6.2 lacks these commands, so a replica would diverge: "+
		"replace command.AsGiven with an Echo that returns a command of Redis 6.2, as asPop does for BLPOP")
}

func TestTheFormsThatAreOftenIdle(t *testing.T) {
	for line, want := range map[string]bool{
		"rpop q": true, "lmove a b LEFT LEFT": true, "xautoclaim s g c 1 0": true,
		"set k v NX": true, "set k v PX 5 nx": true, "setnx k v": true,
		"set k nx": false, "set k v PX 5": false, "set k v IFEQ nx": false, "set k v NX GET": false, "incr k": false,
		"zadd z GT 1 m": true, "zadd z XX CH 1 m": true, "zadd z XX 1 gt": false, "zadd z 1 m": false,
		"setbit k 7 1": true, "setbit k 7 0": false,
		"script LOAD x": true, "script flush sync": false, "function load x": false,
		"del" + strings.Repeat(" k", 15): true, "del" + strings.Repeat(" k", 16): false,
	} {
		words := bytes.Fields([]byte(line))
		named, _ := Lookup(words[0])
		require.Equal(t, want, named.IsOftenIdle(words), line)
	}
}

// A proxy lets a pop return behind a later write only if that keeps the data.
func TestTheWritesThatKeepTheDataAgreeWithTheTable(t *testing.T) {
	for _, s := range Commands().All() {
		if !s.IsWrite() && s.Flags&PubSub == 0 {
			continue
		}
		_, hasReadOnlyForm := Lookup([]byte(s.Name + "_ro"))
		want := hasReadOnlyForm && !s.RunsScript() || s.Flags&PubSub != 0 || s.Name == "getex"
		require.Equal(t, want, relay.KeepsData([][]byte{[]byte(s.Name), []byte("k")}), "update relay.KeepsData for %s", s.Name)
	}
}

func TestOnlyTheFormsWithoutAnEffectKeepTheData(t *testing.T) {
	for _, line := range []string{
		"SORT list", "SORT list ALPHA DESC LIMIT 0 1", "SORT list store to",
		"GEORADIUS places 1 1 9 km", "GEORADIUS places 1 1 9 km STORE to", "GEORADIUS places 1 1 9 km STOREDIST to",
		"GEORADIUSBYMEMBER places a 9 km WITHDIST", "GEORADIUSBYMEMBER places a 9 km STORE to", "GEORADIUSBYMEMBER places a 9 km storedist to",
		"BITFIELD text GET u4 0", "BITFIELD text GET u4 0 SET u4 0 1", "BITFIELD text OVERFLOW SAT INCRBY u4 0 1",
		"GETEX text", "GETEX text PERSIST", "GETEX text EX 5",
	} {
		s := New()
		s.RaiseLevel(release.Current)
		s.Begin(1, 1e9)
		for _, setup := range []string{"RPUSH list 2 1", "GEOADD places 1 1 a", "SET text abc EX 100"} {
			s.Apply(nil, encodeWords(setup))
		}
		s.Begin(2, 2e9)
		require.NotEqual(t, byte('-'), s.Apply(nil, encodeWords(line))[0], line)
		require.Equal(t, s.Effects() == 0, relay.KeepsData(bytes.Fields([]byte(line))), line)
	}
}

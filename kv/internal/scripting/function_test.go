package scripting

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv/internal/command"
)

// library has a function that may write, and one that only reads.
const library = `#!lua name=l
redis.register_function('put', function(keys) return redis.call('set', keys[1], 'v') end)
redis.register_function{function_name='look', callback=function(keys) return redis.pcall('set', keys[1], 'v') end, flags={'no-writes'}}`

func withLibrary(t *testing.T) *rig {
	t.Helper()
	r := newRig(t)
	require.Equal(t, "$1\r\nl\r\n", r.logged("FUNCTION", "LOAD", library))
	return r
}

func TestAFailedEditKeepsTheLibraries(t *testing.T) {
	r := withLibrary(t)
	before := r.programs
	for _, words := range [][]string{
		{"FUNCTION", "LOAD", library},
		{"FUNCTION", "LOAD", "REPLACE", library + " error('late')"},
		{"FUNCTION", "DELETE", "other"},
		{"FUNCTION", "RESTORE", "damaged", "FLUSH"},
	} {
		require.Regexp(t, "^-ERR", r.logged(words...), words)
		require.Same(t, before, r.programs, words)
	}
	require.Equal(t, "+OK\r\n", r.logged("FUNCTION", "DELETE", "l"))
	require.Contains(t, r.logged("FCALL", "put", "1", "k"), "Function not found")
}

func TestOnlyAFunctionThatMayWriteChangesKeys(t *testing.T) {
	r := withLibrary(t)
	require.Contains(t, string(r.run(command.Query, "FCALL_RO", "put", "1", "k").Reply), "write flag using *_ro")
	require.Contains(t, r.logged("FCALL", "look", "1", "k"), "not allowed from read-only scripts")
	require.Zero(t, r.space.Keys)
}

func TestWhichCallsCountAsWritesForRedis(t *testing.T) {
	r := withLibrary(t)
	for line, want := range map[string]bool{
		"FCALL PUT 0": true, "FCALL look 0": false, "FCALL unknown 0": true, "FCALL_RO put 0": false,
		"EVAL return 0": true, "SCRIPT FLUSH": false, "FUNCTION FLUSH": true,
	} {
		args := bytes.Fields([]byte(line))
		spec, _ := toys.Find(args)
		require.Equal(t, want, MayWrite(r.programs, spec, args), line)
	}
}

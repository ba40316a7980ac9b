package kv

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv/internal/command"
)

// A command counts with its largest possible reply, even inside another command.
func TestValuesInAReply(t *testing.T) {
	once := "DISKV.ONCE k " + NewSessionID(1_000_000_000, 7).String() + " 1 "
	for line, want := range map[string]int{
		"SET k v":                  0,
		"SET get get":              0,
		"INCR k":                   0,
		"SET k v PX 100 get":       1,
		"GETDEL k":                 1,
		"GET k":                    1,
		"MGET k k k":               3,
		"KEYS *":                   command.MaxArgs,
		once + "INCR k":            0,
		once + "SET k v GET":       1,
		"DISKV.EXEC k 0 3 SET k v": 0,
		"DISKV.EXEC k 0 3 SET k v 2 GET k 2 GETDEL k": 2,
		once + "DISKV.EXEC k 0 2 GET k":               1,
	} {
		p, refusal := Prepare(bytes.Fields([]byte(line)))
		require.Empty(t, string(refusal), line)
		require.Equal(t, want, p.Values, line)
		require.Len(t, p.Command.Append(nil), p.Command.Size(), line)
	}
}

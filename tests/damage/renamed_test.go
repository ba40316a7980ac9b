package damage

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// The absent member has the only intact copy under its old name. It can get neither the log nor a snapshot from the damaged ones.
func TestAnAbsentMemberRepairsARenamedValue(t *testing.T) {
	t.Parallel()
	const mark = "<renamed>"
	text := mark + strings.Repeat(".", textBytes)
	type renaming struct {
		command, db, key string
		applied          bool // by the absent member after its start; otherwise the value is the last entry of its log
	}
	renamings := []renaming{
		{"RENAME old new", "0", "new", true},
		{"COPY old new DB 1", "1", "new", false},
		{"MOVE old 1", "1", "old", true},
	}
	for _, c := range variants(t, renamings...) {
		t.Run(c.command, func(t *testing.T) {
			t.Parallel()
			play(t, func(t *testing.T) {
				g := startGroup(t, false)
				g.write("SET", "old", text)
				if c.applied {
					g.write("SET", "last", "its record has the commit index of the value")
				}
				g.AwaitEven()
				for _, disk := range g.sized {
					disk.Size.Store(1 << 30)
				}
				g.Stop(2)
				g.write(strings.Fields(c.command)...)
				g.write("DEL", "old")
				for range 250 { // more log than the others keep for it
					g.write("SET", "filler", textOf(-1))
				}
				for i := range 2 {
					g.Save(i)
				}
				for i := range 2 {
					g.Stop(i)
					path, offset := valueFile.locate(t, g.Options[i].Dir, mark)
					flip(t, nil, path, offset)
				}
				g.runAll()
				for i := range members {
					g.eventually("the value is back", func(int) error {
						return g.try(i, func(conn *process.Conn) error {
							if _, err := conn.Do("SELECT", c.db); err != nil {
								return err
							}
							v, err := conn.Do("GET", c.key)
							require.True(t, err != nil || string(v.Str) == text)
							return err
						})
					})
				}
				g.requireRecovery()
				require.Contains(t, g.Logs[0].String()+g.Logs[1].String(), "was renamed while a peer was away")
			})
		})
	}
}

package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/conf"
	"diskv/tests/support/process"
)

// A node starts with the server's stock file, every parameter of it, and an ACL file that it has
// written with a rule for each of its commands and categories.
func TestFilesOfRealServers(t *testing.T) {
	t.Parallel()
	stock := map[reference]string{redis7: "/etc/redis/redis.conf", redis8: filepath.Join(redis8.dir, "etc/redis.conf")}
	for _, r := range references {
		t.Run(r.name, func(t *testing.T) {
			dir := t.TempDir()
			users, file := filepath.Join(dir, "users.acl"), filepath.Join(dir, "redis.conf")
			require.NoError(t, os.WriteFile(users, nil, 0o600))
			source := connect(t, r.start(t, "--aclfile", users).Addr)
			for _, name := range texts(t, source, "COMMAND", "LIST") {
				texts(t, source, "ACL", "SETUSER", "not-"+name, "+@all", "-"+name)
			}
			for _, name := range texts(t, source, "ACL", "CAT") {
				texts(t, source, "ACL", "SETUSER", "only-"+name, "+@"+name)
			}
			texts(t, source, strings.Fields("ACL SETUSER app on >it's %R~a* &b +@read -keys (+set ~c)")...)
			texts(t, source, "ACL", "SAVE")

			text, _ := os.ReadFile(stock[r]) // Valkey's package has none, and only the group redis may read Debian's
			content := string(text)
			for pair := range slices.Chunk(texts(t, source, "CONFIG", "GET", "*"), 2) {
				if name, value := pair[0], pair[1]; name != "replicaof" && name != "slaveof" {
					content += fmt.Sprintf("\n%s %s", name, conf.Quote(value))
				}
			}
			require.NoError(t, os.WriteFile(file, []byte(content+"\ntimeout 77"), 0o600))
			g := process.StartGroup(t, process.Options{Size: 1, StoreArgs: []string{"--config", file}})
			c := connect(t, g.Members[0].Addr)
			require.Equal(t, []string{"timeout", "77"}, texts(t, c, "CONFIG", "GET", "timeout"))
			require.Equal(t, texts(t, source, "ACL", "USERS"), texts(t, c, "ACL", "USERS"))
			texts(t, c, "AUTH", "app", "it's")
			texts(t, c, "SET", "c", "1")
			_, err := c.Do("SET", "a", "1")
			require.ErrorContains(t, err, "NOPERM")
		})
	}
}

func connect(t *testing.T, addr string) *process.Conn {
	t.Helper()
	c, err := process.Dial(addr)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

// texts executes a command, and returns the elements of its reply.
func texts(t *testing.T, c *process.Conn, args ...string) (all []string) {
	t.Helper()
	v, err := c.Do(args...)
	require.NoError(t, err, args)
	for _, e := range v.Elems {
		all = append(all, string(e.Str))
	}
	return all
}

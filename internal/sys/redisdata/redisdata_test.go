package redisdata

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/conf"
)

// create makes empty files, with their directories.
func create(t *testing.T, paths string) {
	t.Helper()
	for path := range strings.FieldsSeq(paths) {
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o750))
		require.NoError(t, os.WriteFile(path, nil, 0o600))
	}
}

func TestFindLooksWhereRedisWould(t *testing.T) {
	for _, c := range []struct{ files, dataDir, redisDir, directive, want string }{
		{"dump.rdb", "./diskv-data", "", "", "dump.rdb"},
		{"dump.rdb", "data", "", "", ""},
		{"export.rdb from-redis/dump.rdb", "diskv-data", "", "", ""},
		{"data/dump-6379.rdb data/notes", "data", "", "", "data/dump-6379.rdb"},
		{"dump.rdb appendonlydir/m", "diskv-data", "", "", "appendonlydir dump.rdb"},
		{"r/dump.rdb r/appendonly.aof", "data", "r", "", "r/dump.rdb r/appendonly.aof"},
		{"r/dump.rdb r/appendonly.aof", "data", "r", "appendonly yes", "r/appendonly.aof r/dump.rdb"},
		{"r/dump.rdb r/6380", "r/diskv-data", "r", "dbfilename 6380", "r/6380"},
		{"r/log/m", "data", "r", "appenddirname log", "r/log"},
		{"r/notes", "data", "r", "dbfilename ", ""},
	} {
		t.Chdir(t.TempDir())
		create(t, c.files)
		s := Search{DataDir: c.dataDir, RedisDir: c.redisDir}
		if name, value, ok := strings.Cut(c.directive, " "); ok {
			s.Directives = []conf.Directive{{Name: name, Args: []string{value}}}
		}
		var want Files
		for path := range strings.FieldsSeq(c.want) {
			want = append(want, absolute(path))
		}
		require.Equal(t, want, s.Find(), "%+v", c)
	}
}

func TestMoveAsideKeepsEarlierFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	create(t, "from-redis/dump.rdb")
	command, first := Files{"my dump", "appendonlydir"}.MoveAside()
	require.Equal(t, "mkdir from-redis-2 && mv 'my dump' appendonlydir from-redis-2", command)
	require.Equal(t, "from-redis-2/my dump", first)
}

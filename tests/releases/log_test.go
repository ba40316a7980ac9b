package releases

import (
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/releases/goldenlog"
)

// recorded lists the releases in testdata with their sites. A test fails if the data of one is missing.
var recorded = []struct {
	name  string
	sites []string
}{
	{"0.1", []string{"single", "group", "cluster"}},
	{"0.2", []string{"single", "group", "cluster", "grown", "converted", "following"}},
	{"0.3", []string{"single", "group", "cluster", "grown", "converted", "following"}},
	{"0.4", []string{"single", "group", "cluster", "grown", "converted", "following", "values", "encrypted"}},
	{"0.5", []string{"single", "group", "cluster", "grown", "converted", "following", "values", "encrypted"}},
	{"0.6", []string{"single", "group", "cluster", "grown", "converted", "following", "values", "encrypted"}},
	{"0.7", []string{"single", "group", "cluster", "grown", "converted", "following", "values", "encrypted"}},
}

func TestGoldenLogReplaysExactly(t *testing.T) {
	percent := debug.SetGCPercent(400) // a replay allocates much and keeps little
	t.Cleanup(func() { debug.SetGCPercent(percent) })
	for _, release := range recorded {
		name := release.name
		files, _ := filepath.Glob(filepath.Join("testdata", name, "log", "*.gz"))
		require.NotEmpty(t, files)
		for _, file := range files {
			t.Run(name+"/"+strings.TrimSuffix(filepath.Base(file), ".gz"), func(t *testing.T) {
				t.Parallel()
				f, err := os.Open(file)
				require.NoError(t, err)
				defer f.Close()
				chapter, err := goldenlog.Read(f)
				require.NoError(t, err)
				require.NotEmpty(t, chapter.Slots)
				if err := goldenlog.Replay(chapter); err != nil {
					t.Fatal(err) // require would escape the lines
				}
			})
		}
	}
}

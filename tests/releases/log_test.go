package releases

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/releases/goldenlog"
)

// recorded lists the releases in testdata. A test fails if the data of one is missing.
var recorded = []string{"0.1"}

func eachRelease(t *testing.T, test func(t *testing.T, dir string)) {
	t.Helper()
	for _, name := range recorded {
		t.Run(name, func(t *testing.T) { test(t, filepath.Join("testdata", name)) })
	}
}

func TestGoldenLogReplaysExactly(t *testing.T) {
	eachRelease(t, func(t *testing.T, dir string) {
		files, _ := filepath.Glob(filepath.Join(dir, "log", "*.gz"))
		require.NotEmpty(t, files)
		for _, file := range files {
			t.Run(strings.TrimSuffix(filepath.Base(file), ".gz"), func(t *testing.T) {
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
	})
}

package monitor

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv"
)

func TestNamesOfIndexesNeedAPermission(t *testing.T) {
	all := []kv.IndexStatus{{Name: "a\n", Docs: 3, Bytes: 100, Progress: 1}, {Database: 1, Name: "secret", Failures: 2, Progress: 0.5}}
	require.Equal(t, []shownIndex{{Name: `"a\n"`, Docs: 3, Bytes: 100, Progress: 1}, {DB: 1, Failures: 2, Progress: 0.5}},
		showIndexes(all, func(db int) bool { return db == 0 }))
}

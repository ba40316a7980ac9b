package forecast

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTrialsFollowTheRecentRuns(t *testing.T) {
	for runs, want := range map[string]bool{
		"r": true, "w": false, "wwwr": true, "wwwrw": false, "wrwrw": true,
		"rwwwwww": true, "rwwwwwww": false, "wrwwwwwwwwrw": false,
	} {
		table := New()
		for _, run := range runs {
			table.Note([]byte("name"), run == 'w')
		}
		pays, known := table.Pays([]byte("name"))
		require.True(t, known, runs)
		require.Equal(t, want, pays, runs)
		_, known = table.Pays([]byte("other"))
		require.False(t, known, runs)
	}
}

func TestAFullTableTakesNewScripts(t *testing.T) {
	table := New()
	for i := range 20_000 {
		name := strconv.AppendInt(nil, int64(i), 10)
		table.Note(name, false)
		pays, _ := table.Pays(name)
		require.True(t, pays)
	}
}

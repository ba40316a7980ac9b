package datadir

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/clienttag"
)

const notedDeletion = `v3 first 7 2 last 90 1 time 5 date 6 keys 300 others 2 trimmed 0 flags true false true true db 3 by "o p\n" "" "del" patterns "a:*\x00b c*"` + "\n"

func TestNotedDeletionsGolden(t *testing.T) {
	const content = notedDeletion + "2d7878ba\n"
	all, err := decodeDeletions([]byte(content))
	require.NoError(t, err)
	require.Equal(t, []string{"a:*", "b c*"}, all[0].Patterns)
	require.Equal(t, []any{true, 3}, []any{all[0].OneDB, all[0].DB})
	require.Equal(t, content, string(encodeDeletions(all)))
	require.Equal(t, []any{uint64(7), int64(300), "o p\n"}, []any{all[0].First.Slot, all[0].Keys, all[0].Last.User})

	all[0].Last.Client = clienttag.New("10.0.0.7:1", "\xff").AsDeleter()
	back, err := decodeDeletions(encodeDeletions(append(all, all...)))
	require.NoError(t, err)
	require.Equal(t, append(all, all...), back)
	_, err = decodeDeletions([]byte(notedDeletion + "00000000\n"))
	require.Error(t, err)
}

func FuzzNotedDeletions(f *testing.F) {
	f.Add([]byte(notedDeletion))
	f.Fuzz(func(t *testing.T, text []byte) {
		if all, err := decodeDeletions(seal(text)); err == nil {
			back, err := decodeDeletions(encodeDeletions(all))
			require.NoError(t, err)
			require.Equal(t, all, back)
		}
	})
}

package follow

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/internal/upstream"
)

func TestAnEditGetsTheMeaningOfItsSourceOrStopsTheLink(t *testing.T) {
	mark := func(i info, level release.Level, line string) string {
		u := &upstream.Unit{Commands: [][][]byte{bytes.Fields([]byte(line))}}
		if err := editsOf(i, true).mark(u, func(needed release.Level) bool { return level >= needed }); isFinal(err) {
			return err.Error()
		}
		return string(u.Commands[0][0])
	}
	valkey := info{"valkey_version": "9.1.0"}
	require.Equal(t, "VALKEY.json.clear", mark(valkey, release.Current, "json.clear k"))
	require.Equal(t, "DEL", mark(valkey, release.Current, "DEL k"))
	require.Equal(t, "JSON.CLEAR", mark(info{"valkey_version": "9.1.0", redisJSONModule: "1"}, release.Current, "JSON.CLEAR k"))
	require.Equal(t, "JSON.SET", mark(valkey, release.Third, "JSON.SET k $.a[0] 1"))
	require.Contains(t, mark(valkey, release.Third, "JSON.MSET k $ 1 l $.*.a 1"), "upgrade finish")
	require.Contains(t, mark(info{}, release.Current, "JSON.ARRTRIM k $ 0 -1"), "+info")
}

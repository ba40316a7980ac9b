package follow

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/deeppaths"
	"diskv/internal/state/upstream"
)

func TestAnEditGetsTheMeaningOfItsSourceOrStopsTheLink(t *testing.T) {
	mark := func(i info, line string) string {
		u := &upstream.Unit{Commands: [][][]byte{bytes.Fields([]byte(line))}}
		if err := editsOf(i, true).mark(u); isFinal(err) {
			return err.Error()
		}
		return string(u.Commands[0][0])
	}
	valkey := info{"valkey_version": "9.1.0"}
	require.Equal(t, "VALKEY.json.clear", mark(valkey, "json.clear k"))
	require.Equal(t, "DEL", mark(valkey, "DEL k"))
	require.Equal(t, "JSON.CLEAR", mark(info{"valkey_version": "9.1.0", redisJSONModule: "1"}, "JSON.CLEAR k"))
	require.Contains(t, mark(info{}, "JSON.ARRTRIM k $ 0 -1"), "+info")

	require.Contains(t, mark(info{}, "JSON.SET k $ 1"), "+info")
	require.Equal(t, "JSON.SET", mark(info{}, "JSON.SET k $.a 1"))
}

func TestADeepEditIsMarked(t *testing.T) {
	mark := func(setting deeppaths.Setting, line string) string {
		u := &upstream.Unit{Commands: [][][]byte{bytes.Fields([]byte(line))}}
		markDeepPaths(u, setting)
		return string(u.Commands[0][0])
	}
	const edit = "json.set k $.a.b 1"
	require.Equal(t, "DEEP.json.set", mark(deeppaths.On, edit))
	require.Equal(t, "DEEP-HIDDEN.JSON.MSET", mark(deeppaths.Hidden, "JSON.MSET k $ 1 l $.a.b 1"))
	require.Equal(t, "DEEP-UNKNOWN.json.set", mark(deeppaths.Unknown, edit))
	require.Equal(t, "json.set", mark(deeppaths.Off, edit))
}

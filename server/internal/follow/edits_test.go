package follow

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/deeppaths"
	"diskv/internal/release"
	"diskv/internal/state/upstream"
)

func TestAnEditGetsTheMeaningOfItsSourceOrStopsTheLink(t *testing.T) {
	mark := func(i info, level release.Level, line string) string {
		u := &upstream.Unit{Commands: [][][]byte{bytes.Fields([]byte(line))}}
		if err := editsOf(i, true).mark(u, func(needed release.Level) bool { return level >= needed }); isFinal(err) {
			return err.Error()
		}
		shown := [][]byte{u.Commands[0][0]}
		for _, added := range u.Commands[1:] {
			shown = append(shown, added...)
		}
		return string(bytes.Join(shown, []byte(" ")))
	}
	valkey := info{"valkey_version": "9.1.0"}
	require.Equal(t, "VALKEY.json.clear", mark(valkey, release.Current, "json.clear k"))
	require.Equal(t, "DEL", mark(valkey, release.Current, "DEL k"))
	require.Equal(t, "JSON.CLEAR", mark(info{"valkey_version": "9.1.0", redisJSONModule: "1"}, release.Current, "JSON.CLEAR k"))
	require.Equal(t, "JSON.SET", mark(valkey, release.Third, "JSON.SET k $.a[0] 1"))
	require.Contains(t, mark(valkey, release.Third, "JSON.MSET k $ 1 l $.*.a 1"), "upgrade finish")
	require.Contains(t, mark(info{}, release.Current, "JSON.ARRTRIM k $ 0 -1"), "+info")

	require.Equal(t, "json.set PERSIST k", mark(valkey, release.Third, "json.set k . 1 XX"))
	require.Equal(t, "JSON.SET", mark(valkey, release.Third, "JSON.SET k $ 1 nx"))
	require.Equal(t, "JSON.MSET PERSIST k PERSIST m", mark(valkey, release.Third, "JSON.MSET k $ 1 l $.a 1 m $ 1"))
	require.Contains(t, mark(info{}, release.Current, "JSON.SET k $ 1"), "+info")
	require.Equal(t, "JSON.SET", mark(info{}, release.Current, "JSON.SET k $.a 1"))
}

func TestADeepEditIsMarkedOrStopsTheLink(t *testing.T) {
	mark := func(setting deeppaths.Setting, level release.Level, line string) string {
		u := &upstream.Unit{Commands: [][][]byte{bytes.Fields([]byte(line))}}
		if err := markDeepPaths(u, setting, func(needed release.Level) bool { return level >= needed }); isFinal(err) {
			return err.Error()
		}
		return string(u.Commands[0][0])
	}
	const edit = "json.set k $.a.b 1"
	require.Equal(t, "DEEP.json.set", mark(deeppaths.On, release.Current, edit))
	require.Equal(t, "DEEP-HIDDEN.JSON.MSET", mark(deeppaths.Hidden, release.Current, "JSON.MSET k $ 1 l $.a.b 1"))
	require.Equal(t, "DEEP-UNKNOWN.json.set", mark(deeppaths.Unknown, release.Current, edit))
	require.Equal(t, "json.set", mark(deeppaths.Off, release.Current, edit))
	require.Contains(t, mark(deeppaths.On, release.Fourth, edit), "json-auto-create-deep-paths, which the group lacks until diskvctl upgrade finish")
	require.Equal(t, "JSON.SET", mark(deeppaths.On, release.Fourth, "JSON.SET k $ 1"))
	require.Equal(t, "json.set", mark(deeppaths.Unknown, release.Fourth, edit))
}

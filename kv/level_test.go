package kv_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv"
)

func TestSettingsNeedTheirLevel(t *testing.T) {
	m := newMachine(t)
	for _, line := range []string{"DISKV.SETTINGS maxmemory 1mb", "DISKV.SETTINGS standalone-replies yes"} {
		require.Equal(t, "-ERR unknown setting of a group\r\n", m.do(line))
	}
	m.atSecondLevel()
	require.Zero(t, m.store.Settings().StandaloneReplies, "the group has had commands")
	require.Equal(t, "+OK\r\n", m.do("DISKV.SETTINGS maxmemory 1mb standalone-replies yes"))
	s := copyOf(t, m.store)
	require.Equal(t, release.Second, s.Level())
	require.EqualValues(t, 1<<20, s.MemoryCap())
	require.NotZero(t, s.Settings().StandaloneReplies)
}

func TestImageOfLevelTwoHasGoldenBytes(t *testing.T) {
	m := newMachine(t).atSecondLevel()
	m.do(once(kv.NewSessionID(epoch, 1), 2, "k", "DEL k"))
	requireRecords(t, records(t, m.store.Image()), []string{
		"01000000 04000000 0100000000000000 00002a36fe9c9717 0000000000000000 0200",
		"0b000000 01000000 12000000 7374616e64616c6f6e652d7265706c696573 03000000 796573",
		`03000000 01000000 0068e5cf8b010000 0100000000000000 0200000000000000 cd1d 02 00 0068e5cf8b010000
		 04000000 3a300d0a 07000000 64656661756c74`,
		"04000000 00000000 0000000000000000 0100000000000000",
	})
}

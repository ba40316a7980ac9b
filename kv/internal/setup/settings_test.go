package setup

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv/internal/command"
)

// Old logs and images rely on these facts. To give new groups another default, keep the old value as the Former one of settingdef.
func TestTheTableOfSettingsKeepsTheLogFormat(t *testing.T) {
	require.Equal(t, command.Settings{
		Policy: command.NoEviction, LfuDecayMinutes: 1, LfuLogFactor: 10,
		HashEntries: 512, HashValue: 64, ZsetEntries: 128, ZsetValue: 64, SetEntries: 128, SetValue: 64, ListSize: -2, IntsetEntries: 512,
		StreamNodeEntries: 100, StreamNodeBytes: 4096, IdmpDuration: 100, IdmpMessages: 100, HllSparseBytes: 3000,
		TimeLimit: 10_000, LogClients: 1, RedisVersion: 0x07_02_04, FeedBacklog: 32 << 20, FeedLife: 3600,
	}, initialSettings())
	newGroup := initialSettings()
	newGroup.StandaloneReplies, newGroup.LocalReads, newGroup.ReplicatePublish, newGroup.RedisVersion = 1, 1, 1, 0x08_00_00
	got := NewGroup()
	got.SetDefaults(release.ReplicatedMessages)
	require.Equal(t, newGroup, got.Settings, "another default for new groups needs a feature level")
	var unshared []string
	for _, g := range GroupSettings {
		if !g.Shared() {
			unshared = append(unshared, g.Name)
		}
	}
	require.Equal(t, []string{"list-spill-bytes", "max-list-bytes", "maxmemory", "standalone-replies", "values-on-disk"}, unshared)
}

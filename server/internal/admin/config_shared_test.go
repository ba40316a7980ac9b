package admin

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestARemovedLineResetsOnlyASettingWithOneDefault(t *testing.T) {
	for name, resets := range map[string]bool{
		"maxmemory-policy": true,

		"local-reads": false, "redis-version": false, "replicate-publish": false, "standalone-replies": false,
		"aof-load-truncated": false, "of-a-later-release": false,
	} {
		require.Equal(t, resets, removal(name).setting != nil, name)
	}
}

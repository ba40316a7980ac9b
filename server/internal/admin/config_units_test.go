package admin

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/settingdef"
)

func TestValuesGetTheirPlainForm(t *testing.T) {
	for _, c := range [][3]string{
		{"maxmemory", "512MiB", "536870912"},
		{"maxmemory", "1.5 GB", "1610612736"},
		{"maxmemory", "2k", "2000"},
		{"maxmemory-clients", "1Mi", "1048576"},
		{"maxmemory-clients", "10%", "10%"},
		{"commandlog-reply-larger-than", "-1", "-1"},
		{"command-time-limit", "30s", "30000"},
		{"command-time-limit", "30", "30"},
		{"slowlog-log-slower-than", "2.5ms", "2500"},
		{"slowlog-log-slower-than", "-1", "-1"},
		{"lfu-decay-time", "1h", "60"},
		{"timeout", "5 minutes", "300"},
		{"lua-time-limit", "5s", "5000"},
		{"auto-aof-rewrite-min-size", "64MiB", "67108864"},
		{"election-timeout", "0.3s", "300ms"},
		{"client-output-buffer-limit", "pubsub 1MiB 1KiB 2m normal 0 0 3", "pubsub 1048576 1024 120 normal 0 0 3"},
		{"maxclients", "1k", "1k"},
		{"requirepass", " 1kb", " 1kb"},
	} {
		require.Equal(t, c[2], findSetting(c[0]).plain(c[1]), "%s %s", c[0], c[1])
	}
}

func TestRefusalOfADurationNamesTheUnit(t *testing.T) {
	for _, c := range [][3]string{
		{"timeout", "500ms", "argument must be a whole number of seconds"},
		{"command-time-limit", "2h", "argument must be between 1 and 3600000 inclusive (2h0m0s is 7200000 milliseconds)"},
		{"command-time-limit", "0", "argument must be between 1 and 3600000 inclusive"},
		{"timeout", "1mb", "argument must be a duration such as 2m, or a whole number of seconds"},
		{"command-time-limit", "1.5", "argument must be a duration such as 2m, or a whole number of milliseconds"},
		{"timeout", "x", "argument couldn't be parsed into an integer"},
		{"timeout", strings.Repeat("0", maxText) + "1s", "argument couldn't be parsed into an integer"},
		{"maxmemory", "30s", "argument must be a memory value"},
	} {
		p := findSetting(c[0])
		require.Equal(t, c[2], p.explain(c[1], p.check(p.plain(c[1]))), "%s %s", c[0], c[1])
	}
}

// It finds a size whose row has the wrong unit, or none.
func TestEachSettingThatTakesASizeTakesAllSpellings(t *testing.T) {
	for i := range allSettings {
		p := &allSettings[i]
		if p.set == nil && p.group == nil {
			continue
		}
		if p.unit == settingdef.Bytes || p.check("2mb") == "" {
			require.Empty(t, p.check(p.plain("2MiB")), p.name)
		}
		if p.unit.Step() != 0 {
			require.Empty(t, p.check(p.plain("2 min")), p.name)
		}
	}
}

func TestRefusalOfAnOptionNamesItsCommand(t *testing.T) {
	require.Equal(t, "can't set immutable config: run diskvctl option set archive VALUE", findSetting("archive").immutable())
	require.Equal(t, "can't set immutable config", findSetting("daemonize").immutable())
}

package admin

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEachSettingStandsInOneTable(t *testing.T) {
	seen := make(map[string]bool)
	for _, p := range allSettings {
		for _, name := range []string{p.name, p.alias} {
			require.False(t, seen[name], "%s stands twice: remove it from inertSettings", name)
			seen[name] = name != ""
		}
	}
}

// The check of a config file has no member.
func TestValuesAreCheckedWithoutAMember(t *testing.T) {
	for _, p := range allSettings {
		for _, value := range []string{"", "1", "yes", "2mb", "50%", "normal 1 1 1"} {
			if p.set != nil {
				require.NotPanics(t, func() { p.set(nil, []byte(value)) }, p.name)
			}
		}
	}
}

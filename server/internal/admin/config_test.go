package admin

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/groupopt"
	"diskv/internal/state/settingdef"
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

func TestEachDefinitionIsBoundInItsScope(t *testing.T) {
	for _, def := range settingdef.All() {
		p := findSetting(def.Name)
		require.NotNil(t, p, def.Name)
		_, isOption := groupopt.Find(def.Name)
		scope := settingdef.Start
		switch {
		case isOption:
			scope = settingdef.Option
		case p.edit != nil || p.group != nil && p.group.Shared():
			scope = settingdef.Cluster
		case p.logged != nil || p.group != nil:
			scope = settingdef.Group
		case p.set != nil && !p.startOnly:
			scope = settingdef.Member
		}
		require.Equal(t, scope, def.Scope, def.Name)
	}
	require.Len(t, settingdef.Options(), int(groupopt.Count))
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

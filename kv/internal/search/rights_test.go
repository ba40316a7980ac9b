package search_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/tests/support/kvtest"
)

func (m *machine) editUsers(edit string) {
	m.tb.Helper()
	m.user = kv.Member
	m.expect("DISKV.ACL "+edit, "[...")
}

// allowed returns those of some commands that a user may run.
func (m *machine) allowed(user string) string {
	m.user = user
	var names []string
	for _, line := range []string{"CREATE j SCHEMA t TAG", "ALIASDEL a", "_LIST", "INFO j", "SEARCH j *", "AGGREGATE j *", "DROPINDEX j"} {
		if !strings.HasPrefix(m.do("FT."+line), "NOPERM") {
			names = append(names, strings.Fields(line)[0])
		}
	}
	return strings.Join(names, " ")
}

func TestCategoriesAreThoseOfRedis(t *testing.T) {
	m := newMachine(t)
	for rules, want := range map[string]string{
		"+@read +@write":   "SEARCH AGGREGATE DROPINDEX",
		"(~* +@write)":     "DROPINDEX",
		"+@SLOW":           "_LIST DROPINDEX",
		"+@search -@admin": "CREATE ALIASDEL INFO SEARCH AGGREGATE DROPINDEX",
		"+@search db=1":    "",
	} {
		m.editUsers("SETUSER u reset on ~* " + rules)
		require.Equal(t, want, m.allowed("u"), rules)
		m.store = kvtest.CopyOf(t, m.store)
		require.Equal(t, want, m.allowed("u"), rules)
	}
}

func TestOldRulesKeepTheirCommands(t *testing.T) {
	const rules, before = " on ~* +@read +@write -@admin", "CREATE ALIASDEL _LIST INFO SEARCH AGGREGATE DROPINDEX"
	m := machineAt(t, release.Third)
	m.editUsers("SETUSER old" + rules)
	require.Equal(t, before, m.allowed("old"))
	m.store.RaiseLevel(release.ModuleCategories)
	for _, edit := range []string{"SETUSER new" + rules, "SETUSER old +ping", "SETUSER old reset nopass" + rules, "LOAD 'old" + rules + "' 'new" + rules + "'"} {
		m.editUsers(edit)
		m.store = kvtest.CopyOf(t, m.store)
		require.Equal(t, before, m.allowed("old"), edit)
		require.Equal(t, "SEARCH AGGREGATE DROPINDEX", m.allowed("new"), edit)
	}
	m.editUsers("SETUSER old -@write")
	require.Equal(t, "_LIST INFO SEARCH AGGREGATE", m.allowed("old"))
}

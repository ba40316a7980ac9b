package setup

import (
	"bytes"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// member runs the commands of this package for one group of a cluster.
type member struct {
	command.Env
	Group
	at      Facts
	refusal string // of each change of the settings
}

func newMember(id shard.GroupID) *member {
	return &member{Group: NewGroup(), at: Facts{Level: release.Current, Shares: true, Group: id, Date: 1000}}
}

func (m *member) Setup() (*Group, Facts) { return &m.Group, m.at }
func (*member) AddWork(int64)            {}

func (m *member) ChangeSettings(next command.Settings) string {
	if m.refusal == "" {
		m.Settings = next
	}
	return m.refusal
}

func (m *member) do(run func(*command.Call), args string) string {
	c := command.Call{
		Env: m, Space: new(keyspace.NewSpace()), Settings: &m.Settings, Level: m.at.Level,
		Budget: &work.Budget{Left: math.MaxInt32}, Args: bytes.Fields([]byte("name " + args)),
	}
	run(&c)
	return string(c.Out)
}

// learn merges the changes of another group.
func (m *member) learn(t *testing.T, from *member) {
	t.Helper()
	changes, _, _ := from.Ledger.After(0, math.MaxInt)
	settings, _, err := m.Merge(changes, m.at.Level)
	require.NoError(t, err)
	m.Settings = settings
}

func TestSettingsChangeAllOrNone(t *testing.T) {
	m := newMember(1)
	require.Contains(t, m.do(changeSettings, "lfu-log-factor 3 maxmemory-policy best"), "must be one of")
	m.refusal = "ERR not now"
	require.Equal(t, "-ERR not now\r\n", m.do(changeSettings, "lfu-log-factor 3"))
	require.Empty(t, m.ChosenSettings())
	require.Zero(t, m.Ledger.Len())
}

func TestASettingTakesOnlyTheValuesOfItsLevel(t *testing.T) {
	m := newMember(1)
	require.Equal(t, "+OK\r\n", m.do(changeSettings, "maxmemory-policy allkeys-lrm"))
	m.at.Level = release.First
	require.Contains(t, m.do(changeSettings, "maxmemory-policy allkeys-lrm"), "must be one of")
	require.Contains(t, m.do(changeSettings, "maxmemory 1gb"), "unknown setting")
}

func TestOtherGroupsLearnUsersAndSharedSettings(t *testing.T) {
	a, b := newMember(1), newMember(2)
	a.do(changeSettings, "lfu-log-factor 3 maxmemory 1gb")
	a.do(editUsers, "SETUSER app on")
	b.learn(t, a)
	require.Equal(t, []string{"lfu-log-factor"}, b.ChosenSettings())
	require.NotNil(t, b.Users.Named("app"))

	b.do(editUsers, "DELUSER app")
	a.learn(t, b)
	require.Nil(t, a.Users.Named("app"))
}

func TestACopyKeepsTheSettingsThatAGroupHasChosen(t *testing.T) {
	old, joining := newMember(1), newMember(2)
	joining.at.Shares = false
	old.do(changeSettings, "lfu-log-factor 3 lfu-decay-time 4")
	joining.do(changeSettings, "lfu-log-factor 5")
	_, settings, err := joining.AfterCopy(old.Encode(), release.Current)
	require.NoError(t, err)
	require.EqualValues(t, 5, settings.LfuLogFactor)
	require.EqualValues(t, 4, settings.LfuDecayMinutes)
}

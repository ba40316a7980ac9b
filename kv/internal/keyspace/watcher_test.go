package keyspace

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/shard"
)

// listener writes down what it hears.
type listener struct {
	heard    []string
	compares bool
}

func (l *listener) Changed(*Database, Item, Item) { l.heard = append(l.heard, "changed") }
func (l *listener) Vacated()                      { l.heard = append(l.heard, "vacated") }
func (l *listener) RolledBack()                   { l.heard = append(l.heard, "rolled back") }
func (l *listener) Compares(Type) bool            { return l.compares }

func TestEachWatcherHearsOfChangesUntilItLeaves(t *testing.T) {
	s, stays, leaves := NewSpace(), &listener{}, &listener{compares: true}
	s.Watch(leaves)
	s.Watch(stays)
	key := []byte("k")
	s.Put(&s.DBs[0], shard.Of(key), NewItem(TypeString, key, nil, 0))
	require.True(t, s.KeepsOldEntries(TypeHash))

	s.Unwatch(leaves)
	require.False(t, s.KeepsOldEntries(TypeHash))
	s.Remove(&s.DBs[0], shard.Of(key), key)
	s.Vacate(&s.DBs[0])
	s.RollBack()
	require.Equal(t, []string{"changed"}, leaves.heard)
	require.Equal(t, []string{"changed", "changed", "vacated", "rolled back"}, stays.heard)
}

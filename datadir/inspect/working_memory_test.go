package inspect

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/datadir"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/replica"
)

// Otherwise a replay would execute a command that the group has refused.
func TestAReplayKeepsTheWorkingMemoryOfItsBatches(t *testing.T) {
	m := &boundedMachine{StateMachine: datadir.Store{Store: kv.New()}}
	m.RaiseLevel(release.Second)
	replica.Bounded(m).LimitWorkingMemory(1)
	m.Begin(1, 1)
	set := kv.Command{Args: [][]byte{[]byte("SET"), []byte("k"), []byte("v")}, MaxValue: 1}
	require.Contains(t, string(m.Apply(nil, set.Append(nil))), "needs more working memory")
}

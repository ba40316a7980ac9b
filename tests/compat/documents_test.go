package compat

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// Libraries add documents at a follower, while the leader is killed. After each one they search for all that they have written.
// They see no error, although they keep their default options. In the end each tries its filters, pages and deletions.
func TestLibrariesWithSearchOutliveTheLeader(t *testing.T) {
	t.Parallel()
	const rounds = 12
	g := process.StartGroup(t, process.Options{Size: 3, Args: []string{steady}})
	leader, err := g.Leader(patiently(t))
	require.NoError(t, err)
	used := g.Members[(leader.Index+1)%len(g.Members)]
	libraries := map[string]*foreign{"redisvl": startForeign(t, python, "python/vectors.py", used.Addr)}
	for _, name := range []string{"langgraphCheckpointer", "langgraphStore", "langchain", "redisOM"} {
		libraries[name] = startForeign(t, "node", "node/driver.mjs", name, "plain", used.Addr)
	}

	var halfway, done sync.WaitGroup
	halfway.Add(len(libraries))
	killed := make(chan struct{})
	for name, library := range libraries {
		done.Go(func() {
			for i := range int64(rounds) {
				switch i {
				case rounds / 2:
					halfway.Done()
					halfway.Wait()
				case rounds - 1:
					<-killed
				}
				n, err := library.Incr(patiently(t), "")
				if assert.NoError(t, err, name) {
					assert.Equal(t, i+1, n, name)
				}
			}
			assert.NoError(t, library.do(patiently(t), foreignRequest{Op: "first"}, new(any)), name)
		})
	}
	halfway.Wait()
	leader.Kill()
	close(killed)
	done.Wait()
}

package deletions

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCleanupOfFinishedJobsIsNone(t *testing.T) {
	for want, lists := range map[int][]string{0: {"bull:q:completed"}, 1: {"bull:q:completed", "bull:q:delayed"}} {
		g := withKeys(650)
		e := Effect{Keys: 150, Taken: 150, Named: 150}
		for _, list := range lists {
			e.CountShrunkKey([]byte(list))
		}
		g.app("bull:q:1", e)
		require.Len(t, g.Found(), want, lists)
	}
}

func TestForgottenResultsAreNone(t *testing.T) {
	g := withKeys(650)
	for i := range 200 {
		g.app(fmt.Sprint("celery-task-meta-", i), Effect{Keys: 1})
	}
	require.Empty(t, g.Found())
	g.app("celery-task-meta-1", Effect{Keys: 200})
	require.Len(t, g.Found(), 1, "forget sends no batch")
}

func TestAWorkerThatTrimsRecordsKeepsItsCredit(t *testing.T) {
	g := withKeys(650)
	for range 200 {
		e := Effect{Keys: 1, Taken: 3, Named: 1}
		for _, key := range []string{"bull:q:active", "bull:q:completed", "bull:q:events"} {
			e.CountChangedKey([]byte(key), false)
		}
		g.app("bull:q:1", e)
		g.app("upload:1", Effect{Keys: 1})
	}
	require.Empty(t, g.Found())
}

func TestOnlyTheKeysOfChordsAndFlowsCollectResults(t *testing.T) {
	require.True(t, CollectsResults([]byte("q:1:processed"), true))
	require.False(t, CollectsResults([]byte("orders"), true))
}

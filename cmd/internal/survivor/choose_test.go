package survivor

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
)

// logOf returns a log with slots from 1. Each word is the round of a ballot and a value, or - for a slot in a snapshot.
func logOf(commit paxos.Slot, promised uint64, slots string) Log {
	l := Log{Commit: commit, Promised: paxos.Ballot{Round: promised}, Tail: map[paxos.Slot]Entry{}}
	for i, word := range strings.Fields(slots) {
		if word != "-" {
			l.Tail[paxos.Slot(i+1)] = Entry{Ballot: paxos.Ballot{Round: uint64(word[0] - '0')}, Sum: int64(word[1])}
		}
	}
	return l
}

func TestBestSurvivorHasWhatALeaderWouldKeep(t *testing.T) {
	suspect, unfit := logOf(1, 1, "1a 1b"), logOf(3, 3, "3x 3y 3z")
	suspect.Suspect = "cut"
	unfit.Unfit = "recovering"
	for name, test := range map[string]struct {
		better, worse Log
		slot          paxos.Slot
	}{
		"a longer log of one leader":          {logOf(1, 1, "1a 1b 1c"), logOf(2, 1, "1a 1b"), 3},
		"a deposed leader's tail":             {logOf(1, 2, "1a 2x"), logOf(1, 1, "1a 1b 1c 1d"), 2},
		"the same, beside a chosen value":     {logOf(2, 2, "1a 2x"), logOf(1, 2, "1a 1b 1c 1d"), 2},
		"a stale last entry after new ones":   {logOf(1, 2, "1a 2x 2y 1d"), logOf(1, 2, "1a 2x"), 4},
		"a new leader has begun to repeat":    {logOf(1, 1, "1a 1b 1c 1d"), logOf(2, 2, "1a 2b"), 4},
		"a promise alone":                     {logOf(1, 1, "1a 1b 1c"), logOf(1, 5, "1a 1b"), 3},
		"a snapshot of the same leader":       {logOf(1, 1, "1a 1b 1c"), logOf(2, 1, "- -"), 3},
		"a snapshot of a later leader":        {logOf(2, 2, "- -"), logOf(1, 1, "1a 1b 1c"), 2},
		"a suspect log among equals":          {logOf(1, 1, "1a 1b"), suspect, 2},
		"a member that has not kept its disk": {logOf(0, 1, "1a"), unfit, 1},
	} {
		for i, all := range [][]Log{{test.better, test.worse}, {test.worse, test.better}} {
			best, err := Choose(all)
			require.NoError(t, err, name)
			require.Equal(t, Choice{Index: i, Slot: test.slot}, best, name)
		}
	}
	_, err := Choose([]Log{unfit})
	require.ErrorContains(t, err, "no member has its data")
	_, err = Choose([]Log{{Cluster: "a"}, {Cluster: "b"}})
	require.ErrorContains(t, err, "different groups")
}

func TestLaterSlotsBehindASnapshotAreDoubtful(t *testing.T) {
	for other, doubtful := range map[string]bool{"- -": true, "1a 5x": false, "1a 1b": false} {
		all := []Log{logOf(2, 5, other), logOf(1, 1, "1a 1b 1c")}
		best, err := Choose(all)
		require.NoError(t, err)
		i, ok := Doubtful(all, best)
		require.Equal(t, doubtful, ok && i == 1, other)
	}
}

//go:build e2e

package scenarios

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// listStep appends a unique element to the list of a key, or reads the list.
type listStep struct {
	key     string
	element string // empty for a read
	read    []string
}

// listTransaction is one transaction of a list-append history.
type listTransaction struct {
	steps      []listStep
	start, end time.Duration
	// A refused transaction must have no effect, and an unknown one may have one at any
	// later time. Neither has results.
	refused, unknown bool
}

// checkLists returns an error unless a history is strictly serializable. final has the
// lists after all transactions.
//
// The lists reveal the order of all appends, and the place of each read among them. With
// real time that gives a graph of "must precede", which may have no cycle. Jepsen's Elle
// uses the same idea.
func checkLists(history []listTransaction, final map[string][]string) error {
	type place struct{ tx, step int }
	appended := make(map[[2]string]place)
	for i, tx := range history {
		kept, all := 0, 0
		for j, s := range tx.steps {
			if s.element != "" {
				appended[[2]string{s.key, s.element}] = place{i, j}
				if all++; slices.Contains(final[s.key], s.element) {
					kept++
				}
			}
		}
		if kept > 0 && tx.refused || kept < all && (kept > 0 || !tx.refused && !tx.unknown) {
			return fmt.Errorf("%d of %d appends took effect: %+v", kept, all, tx)
		}
	}

	later := make([][]int, len(history))
	precede := func(a, b place) {
		if a.tx != b.tx || a.step >= b.step { // a wrong order within one transaction is a cycle too
			later[a.tx] = append(later[a.tx], b.tx)
		}
	}
	writer := func(key string, at int) place { return appended[[2]string{key, final[key][at]}] }
	for key, list := range final {
		for at, element := range list {
			if _, ok := appended[[2]string{key, element}]; !ok {
				return fmt.Errorf("nobody appended %q to %s", element, key)
			}
			if at > 0 {
				precede(writer(key, at-1), writer(key, at))
			}
		}
	}
	for i, tx := range history {
		if tx.refused || tx.unknown {
			continue
		}
		for j, s := range tx.steps {
			list, n := final[s.key], len(s.read)
			if n > len(list) || !slices.Equal(s.read, list[:n]) {
				return fmt.Errorf("a read of %s returned %v, which is no prefix of %v", s.key, s.read, list)
			}
			if n > 0 {
				precede(writer(s.key, n-1), place{i, j})
			}
			if s.element == "" && n < len(list) {
				precede(place{i, j}, writer(s.key, n))
			}
		}
	}
	return findCycle(history, later)
}

// findCycle searches the given edges and those of real time.
func findCycle(history []listTransaction, later [][]int) error {
	const open, closed = 1, 2
	state := make([]uint8, len(history))
	var visit func(i int) error
	visit = func(i int) (err error) {
		tx := &history[i]
		switch state[i] {
		case open:
			return fmt.Errorf("a transaction precedes itself: %+v", *tx)
		case closed:
			return nil
		}
		state[i] = open
		for j := 0; j < len(later[i]) && err == nil; j++ {
			err = visit(later[i][j])
		}
		for j := 0; j < len(history) && err == nil && !tx.unknown; j++ {
			if state[j] != closed && tx.end < history[j].start {
				err = visit(j)
			}
		}
		state[i] = closed
		return err
	}
	for i := range history {
		if err := visit(i); err != nil {
			return err
		}
	}
	return nil
}

func TestListCheckFindsAnomalies(t *testing.T) {
	add := func(key, element string) listStep { return listStep{key: key, element: element} }
	read := func(key string, list ...string) listStep { return listStep{key: key, read: list} }
	at := func(start time.Duration, steps ...listStep) listTransaction {
		return listTransaction{steps: steps, start: start, end: start + 1}
	}
	both := []listStep{add("x", "1"), add("y", "2")}
	final := map[string][]string{"x": {"1"}, "y": {"2"}}
	require.NoError(t, checkLists([]listTransaction{at(0, both...), at(0, read("x")), at(5, read("x", "1"), read("y", "2"))}, final))
	require.NoError(t, checkLists([]listTransaction{{steps: both, unknown: true}, at(5, read("x"))}, final))
	for name, history := range map[string][]listTransaction{
		"stale read":         {at(0, both...), at(5, read("x"))},
		"read of the future": {at(5, both...), at(0, read("x", "1"))},
		"fractured read":     {at(0, both...), at(0, read("x", "1"), read("y"))},
		"write skew":         {at(0, read("y"), both[0]), at(0, read("x"), both[1])},
		"own write missed":   {at(0, both[0], read("x"), both[1])},
		"dirty read":         {at(0, both...), at(0, read("x", "3"))},
		"lost write":         {at(0, both...), at(0, add("x", "3"))},
		"refused write":      {{steps: both, refused: true}},
		"half a transaction": {at(0, both[0]), {steps: []listStep{both[1], add("x", "3")}, unknown: true}},
	} {
		require.Error(t, checkLists(history, final), name)
	}
	require.Error(t, checkLists([]listTransaction{at(0, both[0])}, map[string][]string{"x": {"1", "1"}}), "doubled write")
}

package kv

import "slices"

// The arguments of a script do not tell how many elements it will push. If the leader guesses too few, the state sends back the rest
// of the pipeline, which costs two fsyncs. A guess that is too high costs an entry in the log, and its waiter misses its turn in that
// slot. The scripts of one queue are much alike, so the leader guesses the most that its last scripts have left there.

// maxYield bounds a guess. A script that wakes more clients is worth its fsyncs.
const maxYield = 64

// yields holds the numbers of elements that the last scripts have left for a queue.
type yields struct {
	last [8]uint8
	next int
}

func (y *yields) add(elements int64) {
	y.last[y.next] = uint8(min(elements, maxYield))
	y.next = (y.next + 1) % len(y.last)
}

func (y *yields) most() int64 { return int64(slices.Max(y.last[:])) }

// mayCountYields reports whether a script has changed a key for which the leader guesses.
func (ws *Waiters) mayCountYields() bool { return ws != nil && len(ws.scripted) > 0 }

// countYields records what the last command of s has left in these keys.
func (ws *Waiters) countYields(s *Store) {
	scripted := ws.scripted
	ws.scripted = nil
	if s != ws.store || s.exec.Pausing.Ruined {
		return
	}
	for _, k := range scripted {
		for _, l := range k.queues {
			if elements, err := s.supply(k.db, []byte(k.name), l.waitKind); err == nil {
				l.yields.add(elements)
			}
		}
	}
}

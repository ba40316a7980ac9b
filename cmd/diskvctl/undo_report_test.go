//go:build !e2e

package main

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/cmd/diskvctl/internal/undo"
	"diskv/tests/support/bubble"
)

func TestUndoNamesTheJobsThatRanWithoutTheirData(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		for id := 1; id <= 4; id++ {
			s.send(fmt.Sprintf("HSET bull:q:%d name j data {} opts {} timestamp 1", id))
		}
		s.send("HSET profile data 1")
		loop := s.mistake("DEL bull:q:1", "DEL bull:q:2", "DEL bull:q:3", "DEL bull:q:4", "DEL profile")
		s.send("HSET bull:q:1 processedOn 2", "HSET bull:q:2 processedOn 2", "DEL bull:q:2") // the second one is removed on completion
		s.send("HSET bull:q:3 name j data {} opts {} timestamp 2", "HSET profile seen 1")
		const note = `the deleted hash of 2 BullMQ jobs, such as "bull:q:1", "bull:q:2": those jobs ran without their data`
		require.Contains(t, s.undo(loop).stdout, note)
		require.Contains(t, s.undo(loop, "--merge", "--list", "1", "--yes").stdout, note)
		require.NotContains(t, s.undo(loop, "--merge", "--key", "bull:q:1").stdout, "BullMQ", "that job is done")
	})
}

func TestACopyNamesTheJobsWhoseIDsHadLeftTheQueue(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		for id := 1; id <= 3; id++ {
			s.send(fmt.Sprintf("HSET bull:q:%d name j data {} opts {} timestamp 1", id))
		}
		s.send("SET bull:q:id 3", "HSET bull:q:meta v 1", "HSET bull:q:1 finishedOn 2", "LPUSH bull:q:wait 2 3")
		loop := s.mistake("DEL bull:q:1 bull:q:2 bull:q:3", "RPOP bull:q:wait", "DEL bull:q:id bull:q:meta bull:q:wait")
		plan := s.undo(loop, "--kind", "deletion", "--into", "old:").stdout
		require.Contains(t, plan, `cannot finish 1 job, such as "2", because the selection has the hash, but the id had left the queue`)
	})
}

func TestUndoWarnsOfTheTasksThatCeleryHadReserved(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("LPUSH celery b", "HSET unacked tag a", "ZADD unacked_index 1 tag", "HSET other:unacked f v")
		flush := s.mistake("FLUSHALL")
		const note = `"unacked": Celery's workers had reserved these tasks`
		plan := s.undo(flush).stdout
		require.Contains(t, plan, note)
		require.NotContains(t, plan, `"other:unacked": Celery`)
		require.NotContains(t, s.undo(flush, "--key", "celery").stdout, note)
		require.NotContains(t, s.undo(flush, "--into", "old:").stdout, note, "no worker looks there")

		s.send("HSET unacked later c", "ZADD unacked_index 2 later")
		require.Contains(t, s.undo(flush, "--merge").stdout, note)
	})
}

func TestAMergeSaysThatItsSelectionHasTheNewJobsToo(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("LPUSH q a b")
		both := s.mistake("DEL q", "LPUSH q c")
		const note = "the undo removes what they have added"
		require.Contains(t, s.undo(both, "--merge").stdout, note)
		require.NotContains(t, s.undo(both, "--merge", "--kind", "deletion").stdout, note)
	})
}

func TestAMergeOfTwoRemovalsEndsAsPlanned(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		var both []string
		for _, job := range []string{"a", "b"} {
			s.send("ZADD schedule 1 " + job)
			both = append(both, s.slip("DEL schedule")...)
		}
		s.send("ZADD schedule 1 c")
		s.undone(undo.Report{Merged: 1, Elements: 2}, both, "--merge")
		s.expect("a b c", "ZRANGE", "schedule", "0", "-1")
	})
}

func TestUndoCallsNoMergedKeyLeftAlone(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("HSET account balance 100", "SET name ada")
		mistake := s.mistake("HINCRBY account balance -50", "DEL account", "DEL name")
		s.send("HSET account seen 1", "SET name bob")
		const summary = "; 1 conflict merged, but undone only in part; 1 conflict left alone\n"
		require.Contains(t, s.undo(mistake, "--merge").stdout, summary)
		got := s.undo(mistake, "--merge", "--yes")
		require.Contains(t, got.stdout, summary)
		require.Equal(t, exitDifferent, got.status)
	})
}

func TestAnnouncedCommandKeepsToTheDatabaseOfTheDeletion(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		loop := dialPlain(t, s.Addrs[0])
		loop.send("SELECT 1")
		loop.fill("order:", 120, "v")
		s.fill("order:", 120, "v")
		for i := 1; i <= 120; i++ {
			loop.send(fmt.Sprint("DEL order:", i))
			if i%30 == 5 {
				s.send(fmt.Sprint("DEL order:", i))
			}
		}
		s.runAnnounced("deleted 120 keys .* --db 1 ")
		loop.expect("120", "DBSIZE")
		s.expect("116", "DBSIZE")
	})
}

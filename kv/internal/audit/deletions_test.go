package audit

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/undomark"
	"diskv/kv/internal/command"
	"diskv/kv/internal/deletions"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/request"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// A scene is a key space with a watch. A test edits the keys, and commits them in the name of a command.
type scene struct {
	space keyspace.Space
	facts Facts
	watch Deletions
}

// newScene returns a scene with the keys order:0 to order:999.
func newScene() *scene {
	s := &scene{space: keyspace.NewSpace(), facts: Facts{N: 1, LogTime: int64(time.Hour)}}
	s.space.Budget = new(work.Budget)
	s.space.Slot = 1
	s.put("order", 0, 1000)
	s.commit(request.Command{})
	return s
}

func keyOf(family string, i int) []byte { return fmt.Appendf(nil, "%s:%d", family, i) }

func (s *scene) putExpiring(key []byte, expiry int64) {
	s.space.Put(&s.space.DBs[0], shard.Of(key), keyspace.NewItem(keyspace.TypeString, key, []byte("value"), expiry))
}

func (s *scene) put(family string, from, to int) {
	for i := from; i < to; i++ {
		s.putExpiring(keyOf(family, i), 0)
	}
}

func (s *scene) del(family string, from, to int) {
	s.space.Journal.Acts |= keyspace.Deleted
	for i := from; i < to; i++ {
		key := keyOf(family, i)
		s.space.Remove(&s.space.DBs[0], shard.Of(key), key)
	}
}

func (s *scene) commit(cmd request.Command) {
	s.watch.Commit(&s.space, &cmd, &request.Admission{Spec: &command.Spec{Name: "eval"}}, &s.facts)
	s.nextSlot()
}

func (s *scene) nextSlot() {
	s.space.ForgetChanges()
	s.space.Slot++
	s.facts.LogTime += int64(time.Millisecond)
}

func TestAMassDeletionNamesItsCulprit(t *testing.T) {
	s := newScene()
	s.facts.N = 3
	s.del("order", 0, 200)
	s.commit(request.Command{User: "ops"})

	slot, _ := s.watch.Last()
	require.EqualValues(t, 2, slot)
	found := s.watch.Announced()
	require.Len(t, found, 1)
	require.Equal(t, deletions.Position{Slot: 2, N: 3}, found[0].First)
	require.Equal(t, "ops", found[0].Last.User)
	require.EqualValues(t, 200, found[0].Keys)
}

func TestOnlyNewKeysMakeUpForDeletedOnes(t *testing.T) {
	for name, c := range map[string]struct {
		between func(s *scene, i int)
		mass    bool
	}{
		"new keys":     {func(s *scene, i int) { s.put("order", 1000+i, 1001+i) }, false},
		"new versions": {func(s *scene, _ int) { s.put("order", 999, 1000) }, true},
	} {
		s := newScene()
		for i := range 300 {
			s.del("order", i, i+1)
			s.commit(request.Command{})
			c.between(s, i)
			s.commit(request.Command{})
		}
		slot, _ := s.watch.Last()
		require.Equal(t, c.mass, slot != 0, name)
		require.Equal(t, c.mass, len(s.watch.Announced()) > 0, name)
	}
}

func TestTakenJobsPayForDeletedKeys(t *testing.T) {
	s := newScene()
	for i := range 300 {
		s.put("queue", 0, 1)
		s.space.Journal.Taken = 1
		s.commit(request.Command{})
		s.del("order", i, i+1)
		s.commit(request.Command{})
	}
	require.Empty(t, s.watch.Announced())
}

func TestAWriteThatRemovesNothingGetsNoEffect(t *testing.T) {
	s := newScene()
	s.put("order", 500, 1500)
	s.commit(request.Command{})
	require.Zero(t, s.watch.effect)
}

func TestExpiredKeysAreNoLoss(t *testing.T) {
	s := newScene()
	for i := range 500 {
		s.putExpiring(keyOf("lock", i), s.facts.now()+1)
	}
	s.commit(request.Command{})
	s.del("lock", 0, 500)
	s.commit(request.Command{})
	slot, _ := s.watch.Last()
	require.Zero(t, slot)
	require.Empty(t, s.watch.Announced())
}

func TestTheDeletionsOfASourceKeepFilesButHaveNoCulprit(t *testing.T) {
	s := newScene()
	s.del("order", 0, 200)
	s.commit(request.Command{FromSource: true})
	slot, _ := s.watch.Last()
	require.NotZero(t, slot)
	require.Empty(t, s.watch.Announced())
}

func TestTheStepsOfADropBelongToItsCommand(t *testing.T) {
	s := newScene()
	s.facts.Dropping = true
	s.commit(request.Command{User: "ops"})
	s.facts.Dropping = false
	s.del("order", 0, 200)
	s.watch.Commit(&s.space, nil, nil, &s.facts)

	found := s.watch.Announced()
	require.Len(t, found, 1)
	require.EqualValues(t, 2, found[0].First.Slot)
	require.Equal(t, "ops", found[0].Last.User)
}

func TestOnlyAnUndoThatWritesItsMarkEndsAnAnnouncement(t *testing.T) {
	mark := undomark.Key(1, 0, undomark.Undone, []string{"2.1"})
	for first, announced := range map[string]int{"SET " + mark + " 1": 0, "SET other 1": 1, "GET " + mark: 1} {
		s := newScene()
		s.del("order", 0, 200)
		s.commit(request.Command{})
		earlier := s.watch.Announced()

		undo := request.Admission{Transaction: &request.Transaction{Commands: []request.Part{{Args: words(first)}}}}
		s.watch.Commit(&s.space, &request.Command{Args: words("DISKV.EXEC " + mark)}, &undo, &s.facts)
		require.Len(t, s.watch.Undos(), 1)
		require.Len(t, s.watch.Announced(), announced, first)
		s.watch.Recall(earlier, s.space.Slot)
		require.Len(t, s.watch.Announced(), announced, first)
	}
}

func words(line string) [][]byte { return bytes.Fields([]byte(line)) }

// A logout in the same turn must reach the log, before the member has heard of the deletion.
func TestAnAnnouncedDeletionIsHeldAtOnce(t *testing.T) {
	s := newScene()
	s.watch.SetFilesHeld(false)
	s.del("order", 0, 200)
	s.commit(request.Command{})
	require.Len(t, s.watch.Announced(), 1)
	require.True(t, s.watch.Held())
}

package audit

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/request"
)

// trace starts a tracer on a scene. It returns the tracer, and a function that takes its reports so far.
func (s *scene) trace() (t *Tracer, take func() []string) {
	var lines []string
	t = new(Tracer)
	t.Start(&s.space, s.traceFacts(), func(e *Effect) {
		for c := range e.Changes() {
			lines = append(lines, fmt.Sprintf("cause %d: %s %t to %t", e.Cause, c.Key, c.Before.Exists(), c.After.Exists()))
		}
		lines = append(lines, e.Others...)
	})
	return t, func() (taken []string) {
		taken, lines = lines, nil
		return taken
	}
}

func (s *scene) traceFacts() TraceFacts { return TraceFacts{Moment: s.facts.Moment} }

func TestATracerReportsOnlyTheNetChanges(t *testing.T) {
	s := newScene()
	tracer, take := s.trace()
	s.put("draft", 0, 1)
	s.del("draft", 0, 1)
	s.del("order", 0, 1)
	tracer.Command(s.traceFacts(), request.Command{FromSource: true})
	require.Equal(t, []string{fmt.Sprintf("cause %d: order:0 true to false", BySource)}, take())
}

func TestAnExpiredKeyIsGoneBeforeTheCommandThatMeetsIt(t *testing.T) {
	s := newScene()
	s.putExpiring(keyOf("lock", 0), s.facts.now()+1)
	s.nextSlot()
	tracer, take := s.trace()
	s.put("lock", 0, 1)
	tracer.Command(s.traceFacts(), request.Command{})
	require.Equal(t, []string{
		fmt.Sprintf("cause %d: lock:0 true to false", ByExpiry),
		fmt.Sprintf("cause %d: lock:0 false to true", ByClient),
	}, take())
}

func TestACommandIsNotBlamedForChangesBeforeACatchUp(t *testing.T) {
	s := newScene()
	tracer, take := s.trace()
	f := s.traceFacts()
	f.Settings.MaxMemory = 1
	tracer.Command(f, request.Command{})
	require.Equal(t, []string{"settings"}, take())

	f.Settings.MaxMemory = 2
	tracer.CatchUp(f)
	tracer.Command(f, request.Command{})
	require.Empty(t, take())
}

func TestATracerThatIsOffIgnoresShards(t *testing.T) {
	require.NotPanics(t, func() { new(Tracer).ShardLeft(new(keyspace.ShardData)) })
}

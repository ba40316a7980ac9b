package kv

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/internal/state/upstream"
)

// scriptedHost executes no command, and answers each step with its refusal.
type scriptedHost struct{ refusal string }

func (*scriptedHost) newCopy() *Store                      { return New() }
func (h *scriptedHost) stage(*upstream.Step) string        { return h.refusal }
func (h *scriptedHost) switchToCopy(*upstream.Step) string { return h.refusal }

func (h *scriptedHost) discardKeys(*upstream.Step) string { return h.refusal }

func (*scriptedHost) applyLive(*upstream.Step, *uint8, *int64) *linkError { return nil }

func TestOnlyTheNextStepOfTheNewestLinkTakesEffect(t *testing.T) {
	var r replicaOf
	var host scriptedHost
	r.link.Follow("source:6379")
	next := func(kind upstream.Kind) *upstream.Step {
		return &upstream.Step{Kind: kind, Link: r.link.Link, Number: r.link.Steps + 1, Text: "history", Offset: 7}
	}
	do := func(step *upstream.Step) string {
		_, refusal := r.apply(step, release.Current, 1, &host)
		return refusal
	}
	require.Empty(t, do(next(upstream.Claim)))
	deposed := next(upstream.Begin)
	require.Empty(t, do(next(upstream.Claim)))
	require.Equal(t, errStaleStep, do(deposed))

	begin := next(upstream.Begin)
	require.Empty(t, do(begin))
	require.Equal(t, errStaleStep, do(begin))
	require.NotNil(t, r.staged)

	host.refusal = "no room"
	require.Equal(t, "ERR no room", do(next(upstream.Load)))
	require.Equal(t, upstream.Stopped, r.link.Phase)
	require.Nil(t, r.staged, "a stopped link frees its copy")
}

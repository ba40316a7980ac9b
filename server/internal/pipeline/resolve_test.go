package pipeline

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
)

// A new leader may not have applied a raised level yet, while the last one has executed
// the command.
func TestTooNewSaysNothingAboutEarlierCopies(t *testing.T) {
	refusal := tooNew("set", release.Current, release.Floor)
	require.Equal(t, verdict.Refused, verdict.Of(resp.Value{Kind: resp.KindError, Str: []byte(refusal)}))
}

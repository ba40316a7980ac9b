package cli

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWriteErrorFailsTheProgram(t *testing.T) {
	r, w := io.Pipe()
	require.NoError(t, r.Close())
	var stderr strings.Builder
	p := Program{Out: w, Err: &stderr, name: "tool"}
	p.Printf("lost")
	require.Equal(t, ExitFailure, p.Exit(nil))
	require.Equal(t, "tool: "+io.ErrClosedPipe.Error()+"\n", stderr.String())
}

func TestAWarningShowsNoPassword(t *testing.T) {
	var stderr strings.Builder
	p := Program{Err: &stderr, name: "tool"}
	p.Warnf("%s is slow", "redis://app:sesame@a:1")
	require.Equal(t, "tool: warning: redis://app:xxxxx@a:1 is slow\n", stderr.String())
}

package script

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNamesAreDigests(t *testing.T) {
	var n Names
	for _, source := range []string{"", "return 1", "return 2", "return 2", "return 1", strings.Repeat(" ", maxNamedSource+1)} {
		require.Equal(t, SHA([]byte(source)), n.Of([]byte(source), nil))
	}
	source := []byte("return 1")
	require.Zero(t, testing.AllocsPerRun(10, func() { n.Of(source, nil) }))
}

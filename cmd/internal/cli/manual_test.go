package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

func TestManualHasNestedCommandsAndEscapesMarkup(t *testing.T) {
	leaf := &cobra.Command{Use: "leaf KEY", Long: ".so file\n'a\\n'", Example: "  an example", Run: func(*cobra.Command, []string) {}}
	leaf.Flags().Int("max-keys", 3, "`number` of keys")
	root := Root(&cobra.Command{Use: "tool"})
	root.AddCommand(Parent(&cobra.Command{Use: "branch"}, leaf))
	var page strings.Builder
	require.NoError(t, (&Program{Out: &page, Err: &page}).Execute(t.Context(), root, []string{"manual", "a summary"}))
	require.Contains(t, page.String(), `tool \- a summary`)
	require.Contains(t, page.String(), `
.SS tool branch leaf KEY [flags]
.PP
\&.so file
\(aqa\en\(aq
.PP
.EX
  an example
.EE
.TP
\fB\-\-max\-keys\fR \fInumber\fR
number of keys (default 3)
`)
	require.NotContains(t, page.String(), "manual")
}

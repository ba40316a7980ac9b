package cli

import (
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

func TestHelpGroupsByTask(t *testing.T) {
	command := func(name string) *cobra.Command {
		cmd := &cobra.Command{Use: name, Run: func(*cobra.Command, []string) {}}
		for _, flag := range []string{"a", "b", "c"} {
			cmd.Flags().Bool(flag, false, "")
		}
		return cmd
	}
	root, watch := command("root"), command("watch")
	GroupCommands(root, "Every day", watch, command("add"))
	GroupFlags(root, []FlagGroup{{"Common", "c absent a"}, {"Empty", "absent"}})
	new(Program).readInput(root)
	require.Regexp(t, `Every day:\s+watch\s+add\s+Common:\s+--c\s+--a\s+Other flags:\s+--b\s+Use `, root.UsageString())
	require.Regexp(t, `\nFlags:\s+--a\s+--b\s+--c\s*$`, watch.UsageString())
}

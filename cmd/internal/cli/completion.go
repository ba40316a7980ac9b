package cli

import (
	"fmt"

	"github.com/spf13/cobra"
)

// CompletionCommand returns the command that prints the completion scripts of a program.
func CompletionCommand(program string) *cobra.Command {
	return &cobra.Command{
		Use: "completion bash|zsh|fish", Short: "Print a shell completion script",
		Long: fmt.Sprintf(`Print a script that completes commands, flags and arguments. Load it with:

  source <(%[1]s completion bash)
  source <(%[1]s completion zsh)
  %[1]s completion fish | source`, program),
		Args: Arguments(1, 1), ValidArgs: []string{"bash", "zsh", "fish"},
		RunE: func(cmd *cobra.Command, args []string) error {
			switch root, out := cmd.Root(), cmd.OutOrStdout(); args[0] {
			case "bash":
				return root.GenBashCompletionV2(out, true)
			case "zsh":
				return root.GenZshCompletion(out)
			case "fish":
				return root.GenFishCompletion(out, true)
			}
			return Usage("shell %q: must be bash, zsh or fish", args[0])
		},
	}
}

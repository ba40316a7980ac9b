package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"diskv/internal/cli"
)

func (a *app) completion() *cobra.Command {
	return &cobra.Command{
		Use: "completion bash|zsh|fish", Short: "Print a shell completion script",
		Long: `Print a script that completes commands, flags and group numbers. Load it with:

  source <(diskvctl completion bash)
  source <(diskvctl completion zsh)
  diskvctl completion fish | source`,
		Args: cli.Arguments(1, 1), ValidArgs: []string{"bash", "zsh", "fish"},
		RunE: func(cmd *cobra.Command, args []string) error {
			switch args[0] {
			case "bash":
				return cmd.Root().GenBashCompletionV2(a.Out, true)
			case "zsh":
				return cmd.Root().GenZshCompletion(a.Out)
			case "fish":
				return cmd.Root().GenFishCompletion(a.Out, true)
			}
			return cli.Usage("shell %q: must be bash, zsh or fish", args[0])
		},
	}
}

// groupNumbers completes a group number as the argument at a position.
func (a *app) groupNumbers(position int) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
		const none = cobra.ShellCompDirectiveNoFileComp
		if len(args) != position || a.environment(cmd) != nil {
			return nil, none
		}
		ctx, cancel := context.WithTimeout(cmd.Context(), time.Second)
		defer cancel()
		var out []cobra.Completion
		_ = a.withMasters(ctx, func(ctx context.Context) error { // an error leaves nothing to suggest
			config, err := a.masters.Newest(ctx)
			if err != nil {
				return err
			}
			for _, g := range config.Groups {
				out = append(out, cobra.CompletionWithDesc(fmt.Sprint(g.ID), cli.Count(config.Held(g.ID), "shard")))
			}
			return nil
		})
		return out, none
	}
}

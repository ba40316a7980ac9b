package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"diskv/cmd/internal/cli"
)

// groupNumbers completes a group number as the argument at a position.
func (a *app) groupNumbers(position int) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
		const none = cobra.ShellCompDirectiveNoFileComp
		if len(args) != position {
			return nil, none
		}
		if err := a.environment(cmd); err != nil {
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

package main

import (
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"diskv/cmd/diskvd/internal/demo"
	"diskv/cmd/internal/cli"
)

func demoCommand() *cobra.Command {
	var keep bool
	cmd := &cobra.Command{
		Use: "demo", Short: "Kill a leader and delete a disk, and count the writes that survive", Args: cli.Arguments(0, 0),
		Long: `Start three members in a temporary directory, and write to them through the proxy. Meanwhile,
kill the leader with kill -9, delete the disk of another member, and finally kill all three.
Then count the errors, and look for every acknowledged write. The exit status is 1 if one is
missing or doubled.

The demo takes about ten seconds, and removes its processes and files, also after Ctrl-C.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			program, err := os.Executable()
			if err != nil {
				return fmt.Errorf("find the program for the members: %w", err)
			}
			// A closed terminal must not skip the cleanup.
			ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGHUP)
			defer stop()
			return demo.Run(ctx, program, cmd.OutOrStdout(), keep)
		},
	}
	cmd.Flags().BoolVar(&keep, "keep-running", false, "leave the group running until Ctrl-C, and print its addresses")
	return cmd
}

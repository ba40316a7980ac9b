package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"diskv/cmd/internal/cli"
	"diskv/internal/state/groupopt"
	"diskv/internal/state/settingdef"
	"diskv/internal/sys/envelope"
)

// groupOption is the JSON output of option list.
type groupOption struct {
	Name   string `json:"name"`
	Value  string `json:"value"`
	Stored bool   `json:"stored"` // false: each member follows its own flag
}

func (a *app) option() *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use: "option", Short: "Show or change the options that the members of a group share",
		Long: `Show or change the options that the members of a group share. A group stores an option when
its members agree on the flag. If all members restart with the same new value, it adopts that.
In a sharded cluster, forward, the archive, its retention and the backup key hold in all groups.`,
	},
		&cobra.Command{
			Use: "list", Short: "Print the options of a group", Args: cli.Arguments(0, 0), RunE: a.withGroup(a.listOptions),
		},
		&cobra.Command{
			Use: "set NAME VALUE", Short: "Change an option at all members, without a restart", Args: cli.Arguments(2, 2),
			Long: `Change an option for the group at --addr. The value overrides the flags of its members, also after
restarts. In a sharded cluster, forward, the archive, its retention and the backup key change in all groups.

Options:` + optionsHelp(),
			Example: `  diskvctl option set archive s3://backups/diskv
  diskvctl option set archive ""                  end the continuous backup
  diskvctl option set archive-retention 30d
  diskvctl option set backup-public-key age1...   encrypt backups; see diskvctl backup keygen`,
			RunE: func(cmd *cobra.Command, args []string) error {
				return a.withGroup(func(ctx context.Context, best member, _ []member) error {
					return a.setOption(ctx, best, args[0], args[1])
				})(cmd, args)
			},
		},
	)
}

// optionsHelp returns a line for each option, after a line break.
func optionsHelp() string {
	var help strings.Builder
	for _, s := range settingdef.Options() {
		fmt.Fprintf(&help, "\n  %-18s  %s", s.Name, strings.ReplaceAll(s.Help, "`", ""))
	}
	return help.String()
}

// optionField returns the name of an option within a field of INFO.
func optionField(prefix string, o groupopt.Option) string {
	return prefix + "_" + strings.ReplaceAll(o.String(), "-", "_")
}

func (a *app) listOptions(_ context.Context, best member, _ []member) error {
	stored := best.info["options_stored"]
	var all []groupOption
	var rows [][]string
	for o := range groupopt.Count {
		if shown, has := best.info[optionField("option", o)]; has {
			option, from := groupOption{o.String(), groupopt.Unquote(shown), slices.Contains(strings.Fields(stored), o.String())}, "flags"
			if option.Stored || o == groupopt.BackupKey {
				from = "group"
			}
			all, rows = append(all, option), append(rows, []string{option.Name, shown, from})
		}
	}
	return a.Result(all, func() { a.Table([]string{"OPTION", "VALUE", "FROM"}, rows) })
}

func (a *app) setOption(ctx context.Context, best member, name, value string) error {
	option, known := groupopt.Find(strings.ToLower(name))
	if known && option == groupopt.Forward && best.info["service"] != "plain" {
		return a.setForward(ctx, best, value)
	}
	if option == groupopt.BackupKey || envelope.HasPrivateKey(value) { // a private key must not even reach a member
		if _, err := envelope.ParsePublicKeys(value); err != nil {
			return cli.Usage("%s: %w", name, err)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	if _, err := a.client.Ask(ctx, best.address, "DISKV.OPTION", name, value); err != nil {
		return err
	}
	if option == groupopt.BackupKey && value == "" {
		a.Warnf("the key is empty, so new backups are not encrypted")
	}
	return a.Result(groupOption{name, value, true}, func() { a.Printf("the group has %s %s\n", name, groupopt.Show(value)) })
}

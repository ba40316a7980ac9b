package main

import (
	"fmt"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"diskv/cmd/diskvctl/internal/site"
	"diskv/cmd/internal/cli"
	"diskv/internal/sys/envelope"
)

const aliasUsage = "further `host` for every certificate, such as a load balancer; may be repeated"

// setupResult is the JSON output of the setup commands.
type setupResult struct {
	Hosts   []string  `json:"hosts"`
	Written []string  `json:"written"`          // relative to the directory
	Expires time.Time `json:"expires,omitzero"` // of the new certificates
	Next    string    `json:"next"`
}

// setupCommands are the subcommands of setup. They connect to nobody.
type setupCommands struct{ *cli.Program }

func (c setupCommands) root() *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use: "setup", Short: "Write the certificates, secrets and settings of a group",
		Long: `Keep the certificate authority (CA), certificates, secrets and settings of a group in a
directory, from which you copy them to the machines. These commands change only that
directory, and never overwrite or delete a secret. docs/production.md has all steps.
To set a group up by hand instead, follow the comments in /etc/diskv/diskv.env.`,
	}, c.create(), c.add(), c.remove(), c.renew())
}

func (c setupCommands) create() *cobra.Command {
	var plan site.Plan
	var backupKey string
	cmd := &cobra.Command{
		Use: "create DIRECTORY HOST...", Short: "Write the files of a new group", Args: cli.Arguments(2, -1),
		Long: `Write the files of a group with one member on each HOST, which is a name or an IP address.
A member with a name listens on all interfaces. If DIRECTORY already has a CA, a password
or a secret, the group uses them.

  ca.crt, password, secret       copy them to /etc/diskv on every machine
  members/HOST/*                 copy them to /etc/diskv on that machine
  ca.key                         signs the certificates; keep it off the machines
  admin.env                      points diskvctl at the group; load it into your shell
  prometheus.yml, targets.json   a scrape job for Prometheus`,
		Example: "  diskvctl setup create site 10.0.0.1 10.0.0.2 10.0.0.3 --archive s3://backups/diskv",
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if args[0] == "" || net.ParseIP(args[0]) != nil {
				return cli.Usage("DIRECTORY %q: name a directory before the hosts, such as site", args[0])
			}
			plan.BackupKey, err = envelope.ParsePublicKeys(backupKey)
			if err != nil {
				return cli.Usage("--backup-public-key: %w", err)
			}
			if backupKey == "" && cmd.Flags().Changed("backup-public-key") { // as from an unset variable
				return cli.Usage("--backup-public-key is empty: give the key that diskvctl backup keygen has printed, or omit the flag")
			}
			plan.Hosts = cli.List(strings.Join(args[1:], ","))
			if err := plan.Check(); err != nil {
				return cli.UsageError{Err: err}
			}
			s, err := site.Create(args[0], plan)
			if err != nil {
				return err
			}
			return c.report(args[0], s, "copy the files to the machines, and start them: docs/production.md")
		},
	}
	f := cmd.Flags()
	f.StringVar(&plan.Archive, "archive", "", "`location` of the continuous backup: a shared directory or s3://BUCKET/PREFIX (default: none)")
	f.StringVar(&backupKey, "backup-public-key", "", "`key` from diskvctl backup keygen, for which all backups are encrypted (default: none)")
	f.IntVar(&plan.Port, "port", 7379, "`port` for clients and members")
	f.IntVar(&plan.HTTPPort, "http-port", 8379, "`port` for metrics and the status page")
	f.StringSliceVar(&plan.Aliases, "alias", nil, aliasUsage)
	return cmd
}

func (c setupCommands) add() *cobra.Command {
	var old string
	cmd := &cobra.Command{
		Use: "add DIRECTORY HOST", Short: "Write the files of a new machine", Args: cli.Arguments(2, 2),
		Long: `Write the files of a new machine for a running group, and add it to DISKV_PEERS of the others.
It gets the settings of the machine that it replaces, or else those of the first one. Once
started, it waits for diskvctl member add or member replace.`,
		Example: "  diskvctl setup add site 10.0.0.4 --replace 10.0.0.3",
		RunE: c.change(func(s *site.Site, args []string) (string, error) {
			const next = "install and start %s, run diskvctl member %s %s, and copy diskv.env to the other machines"
			host := args[0]
			if old == "" {
				return fmt.Sprintf(next, host, "add", s.Address(host)), s.Add(host)
			}
			return fmt.Sprintf(next, host, "replace ID", s.Address(host)), s.Replace(old, host)
		}),
	}
	cmd.Flags().StringVar(&old, "replace", "", "`host` of the machine that the new one replaces")
	return cmd
}

func (c setupCommands) remove() *cobra.Command {
	return &cobra.Command{
		Use: "remove DIRECTORY HOST", Short: "Remove a machine from the settings of the others", Args: cli.Arguments(2, 2),
		RunE: c.change(func(s *site.Site, args []string) (string, error) {
			return "run diskvctl member remove if the group still has that member, and copy diskv.env to the other machines", s.Remove(args[0])
		}),
	}
}

func (c setupCommands) renew() *cobra.Command {
	var aliases []string
	cmd := &cobra.Command{
		Use: "renew DIRECTORY", Short: "Renew the certificates of all machines", Args: cli.Arguments(1, 1),
		Long: `Issue a new certificate for each machine, which is valid for 13 months. The keys stay.
To replace a machine's key too, delete its member.key first.

The CA lasts ten years. To change it:
  1. Get a new CA, for example from diskvctl setup create in another directory.
  2. Put its certificate above the old one in ca.crt. Copy that file to all machines and clients.
  3. Replace ca.key with the new key, run this command, and copy the new certificates.
  4. Remove the old certificate from ca.crt everywhere.`,
		RunE: c.change(func(s *site.Site, _ []string) (string, error) {
			return "copy the new files to /etc/diskv on each machine; no member needs a restart", s.Renew(aliases...)
		}),
	}
	cmd.Flags().StringSliceVar(&aliases, "alias", nil, aliasUsage)
	return cmd
}

// change returns the action of a command whose first argument is an existing directory. edit gets
// the other arguments, and returns the operator's next step.
func (c setupCommands) change(edit func(*site.Site, []string) (string, error)) func(*cobra.Command, []string) error {
	return func(_ *cobra.Command, args []string) error {
		s, err := site.Open(args[0])
		if err != nil {
			return err
		}
		next, err := edit(s, args[1:])
		if err != nil {
			return err
		}
		return c.report(args[0], s, next)
	}
}

func (c setupCommands) report(dir string, s *site.Site, next string) error {
	if s.CAEnds {
		c.Warnf("the CA expires on %s, and all certificates with it: see docs/security.md#certificates", s.Expires.Format(time.DateOnly))
	}
	if len(s.CALacks) > 0 {
		c.Warnf("strict clients, such as Python 3.13, refuse these certificates, because the CA lacks %s: see docs/security.md#certificates", strings.Join(s.CALacks, ", and "))
	}
	folders := make(map[string][]string)
	for _, name := range s.Written() {
		folder := filepath.Join(dir, filepath.Dir(name))
		folders[folder] = append(folders[folder], filepath.Base(name))
	}
	return c.Result(setupResult{s.Hosts, s.Written(), s.Expires, next}, func() {
		for _, folder := range slices.Sorted(maps.Keys(folders)) {
			c.Printf("wrote %s: %s\n", folder, strings.Join(folders[folder], " "))
		}
		if !s.Expires.IsZero() {
			c.Printf("the new certificates expire on %s\n", s.Expires.Format(time.DateOnly))
		}
		c.Printf("next: %s\n", next)
	})
}

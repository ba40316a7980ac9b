package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"diskv/cmd/internal/cli"
	"diskv/datadir"
	"diskv/internal/sys/conf"
	"diskv/internal/sys/input"
	"diskv/server"
	"diskv/server/join"
	"diskv/server/node"
	"diskv/server/redis"
)

// runCheck implements --check. A start ends at its first problem, so a redis.conf with five of them would take
// five attempts. It writes nothing, and neither listens nor connects.
func (o *serveOptions) runCheck(cmd *cobra.Command) error {
	problems := o.refused
	problems.Add(o.readConfig(cmd.Flags()))
	o.ignoreAdminShell()
	opts, placed, err := o.passOverFaults(cmd, &problems)
	if err == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
		o.addEach(&problems, opts.LoadTLS())
		problems.Add(o.locate(opts.CheckArchive()))
		o.warnOfRelativeArchive(opts.Archive)
		if placed {
			problems.Add(o.locate(checkOwner(&opts)))
			problems.Add(node.CheckFounding(&opts))
		}
		problems.Add(o.checkAddresses(&opts))
		if info, err := os.Stat(opts.Archive); err == nil && !info.IsDir() {
			o.warnings.add("--archive " + opts.Archive + " is a file, so nothing would be archived: give a directory or s3://BUCKET/PREFIX")
		}
	}
	problems.Add(o.checkPaths())
	o.warnOfOptionalFiles()
	remarks, err := redis.ExamineFiles(&opts)
	problems.Add(err)

	out := cli.TextOnly(cmd.OutOrStdout())
	for _, text := range slices.Concat(o.warnings.texts, remarks) {
		printLine(out, "note: "+input.WithoutPasswords(text))
	}
	o.warnings.texts = nil
	for _, problem := range problems {
		printLine(out, input.WithoutPasswords(problem.Error()))
	}
	if len(problems) > 0 {
		return cli.ExitError{Status: cli.ExitUsage, Err: errors.New(cli.Count(len(problems), "problem") + " would stop the start")}
	}
	printLine(out, "the configuration is valid")
	return nil
}

// checkOwner returns the reason why a start would refuse the data directory with some complete options.
func checkOwner(opts *server.Options) error {
	if join.Needed(opts) {
		return nil
	}
	err := datadir.CheckOwner(datadir.Options{
		Path: opts.Dir, Group: opts.Group, Service: opts.Service, Index: opts.Index, Size: opts.Founders(),
		Bootstrap: opts.Bootstrap, AwaitInit: opts.AwaitsInit(),
	})
	if errors.Is(err, fs.ErrPermission) { // checkPaths notes that
		return nil
	}
	return err
}

// addEach adds the problems in an error that are new, each with its line of the config file.
func (o *serveOptions) addEach(problems *conf.Problems, err error) {
	var found conf.Problems
	found.Add(err)
	for _, problem := range found {
		problem = o.locate(problem)
		if !slices.ContainsFunc(*problems, func(known error) bool { return known.Error() == problem.Error() }) {
			problems.Add(problem)
		}
	}
}

func printLine(out io.Writer, text string) { _, _ = fmt.Fprintln(out, cli.Escape(text)) }

// placeFlags depend on each other, so the check passes over all of them after a fault that it cannot reset.
var placeFlags = strings.Fields("peers index join replace await-place bootstrap shardmasters group")

// passOverFaults adds each fault of the options to the problems, and resets its flag. placed is false if the options
// have lost the member's place thereby. The error is a fault that remains.
func (o *serveOptions) passOverFaults(cmd *cobra.Command, problems *conf.Problems) (opts server.Options, placed bool, err error) {
	placed = true
	var last string
	for {
		opts, err = o.completeOptions(cmd)
		if err == nil || err.Error() == last && !placed {
			return opts, placed, err
		}
		last = err.Error()
		o.addEach(problems, err)
		if o.resetFlag(cmd.Flags(), err) {
			continue
		}
		if !placed {
			return opts, placed, err
		}
		placed = false
		o.peers, o.join, o.shardmasters = nil, nil, nil
		for _, name := range placeFlags {
			forget(cmd.Flags().Lookup(name))
		}
	}
}

// completeOptions returns the options as far as they are known, and their first fault.
func (o *serveOptions) completeOptions(cmd *cobra.Command) (server.Options, error) {
	opts, err := o.options(cmd)
	if err != nil {
		return opts, err
	}
	err = o.readShared(&opts)
	if err == nil {
		err = join.Check(&opts)
	}
	if err == nil {
		err = opts.Complete()
	}
	return opts, err
}

// resetFlag gives the flag that an error begins with its default, so that the next fault shows. It
// returns false if it cannot.
func (o *serveOptions) resetFlag(flags *pflag.FlagSet, err error) bool {
	f := flags.Lookup(flagOf(err))
	if f == nil || !f.Changed || f.Value.Type() == "stringArray" {
		return false
	}
	f.Changed = false
	delete(o.places, f.Name)
	return setDefault(f) == nil
}

// flagOf returns the first word of an error as the name of a flag.
func flagOf(err error) string {
	word, _, _ := strings.Cut(strings.TrimPrefix(err.Error(), "--"), " ")
	return strings.TrimRight(word, ":,")
}

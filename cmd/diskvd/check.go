package main

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"diskv/cmd/internal/cli"
	"diskv/internal/sys/conf"
	"diskv/server"
	"diskv/server/redis"
)

// runCheck implements --check. A start ends at its first problem, so a redis.conf with five of them would take
// five attempts. It writes nothing, and opens no socket.
func (o *serveOptions) runCheck(cmd *cobra.Command) error {
	var problems conf.Problems
	problems.Add(o.readConfig(cmd.Flags()))
	o.ignoreAdminShell()
	opts, err := o.completeOptions(cmd)
	for ; err != nil; opts, err = o.completeOptions(cmd) {
		problems.Add(o.locate(err))
		if !o.resetFlag(cmd.Flags(), err) {
			break
		}
	}
	if err == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
		problems.Add(o.locate(opts.LoadTLS()))
	}
	problems.Add(o.checkPaths())
	remarks, err := redis.ExamineFiles(&opts)
	problems.Add(err)

	out := cli.TextOnly(cmd.OutOrStdout())
	for _, text := range slices.Concat(o.warnings.texts, remarks) {
		printLine(out, "note: "+text)
	}
	o.warnings.texts = nil
	for _, problem := range problems {
		printLine(out, problem.Error())
	}
	if len(problems) > 0 {
		return cli.ExitError{Status: cli.ExitUsage, Err: errors.New(cli.Count(len(problems), "problem") + " would stop the start")}
	}
	printLine(out, "the configuration is valid")
	return nil
}

func printLine(out io.Writer, text string) { _, _ = fmt.Fprintln(out, cli.Escape(text)) }

// completeOptions returns the options as far as they are known, and their first fault.
func (o *serveOptions) completeOptions(cmd *cobra.Command) (server.Options, error) {
	opts, err := o.options(cmd)
	if err != nil {
		return opts, err
	}
	shared, err := o.sharedSettings(opts)
	if err == nil {
		err = shared.apply(&opts)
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

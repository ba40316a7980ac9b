// Package cli has the shared parts of the programs' command lines: usage errors, exit
// statuses, environment variables and output. It builds on github.com/spf13/cobra, and passes all
// values through package input.
package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"diskv/internal/sys/input"
)

// UsageError is an error in the command line.
type UsageError struct{ Err error }

func (e UsageError) Error() string { return e.Err.Error() }
func (e UsageError) Unwrap() error { return e.Err }

// Usage returns a UsageError.
func Usage(format string, args ...any) error { return UsageError{Err: fmt.Errorf(format, args...)} }

// Root completes the root command of a program. Every error in the command line becomes a
// UsageError, and only the program prints errors.
func Root(root *cobra.Command) *cobra.Command {
	Parent(root, manualCommand())
	root.SilenceUsage, root.SilenceErrors = true, true
	root.SetHelpCommand(&cobra.Command{Hidden: true, Use: "no-help"})
	root.SetFlagErrorFunc(flagError)
	return root
}

// Parent adds subcommands to cmd and makes it refuse unknown ones. Without an action of its
// own, cmd prints its help.
func Parent(cmd *cobra.Command, subcommands ...*cobra.Command) *cobra.Command {
	cmd.Args = unknownCommand
	if cmd.RunE == nil {
		cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	}
	cmd.AddCommand(subcommands...)
	return cmd
}

func unknownCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	var names []string
	for _, c := range cmd.Commands() {
		if !c.Hidden {
			names = append(names, c.Name())
		}
	}
	slices.Sort(names)
	return Usage("unknown command %q for %s: must be one of %s", input.WithoutLogin(args[0]), cmd.CommandPath(), strings.Join(names, ", "))
}

// Arguments checks the number of arguments. A negative maximum means no limit.
func Arguments(least, most int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) < least || most >= 0 && len(args) > most {
			return Usage("%s given; usage: %s", Count(len(args), "argument"), cmd.UseLine())
		}
		return nil
	}
}

// Count returns n and its noun, in the plural if necessary.
func Count(n int, one string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %ss", n, one)
}

// PrintJSON prints v as indented JSON and ends the line.
func PrintJSON(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	e.SetEscapeHTML(false)
	return e.Encode(v)
}

// Table prints rows with aligned columns. A nil head omits the heading.
func Table(w io.Writer, head []string, rows [][]string) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	if head != nil {
		rows = append([][]string{head}, rows...)
	}
	for _, row := range rows {
		if _, err := fmt.Fprintln(t, strings.TrimRight(strings.Join(row, "\t"), "\t")); err != nil {
			return err
		}
	}
	return t.Flush()
}

// flagError converts an error of the flag parser to a UsageError.
func flagError(_ *cobra.Command, err error) error {
	if e, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		return Usage("--%s %q: %w", e.GetFlag().Name, input.WithoutLogin(e.GetValue()), e.Unwrap())
	}
	if e, ok := errors.AsType[*pflag.NotExistError](err); ok && len(e.GetSpecifiedShortnames()) > 1 { // as in -aPASSWORD
		return Usage("unknown shorthand flag: -%s", e.GetSpecifiedName())
	}
	return UsageError{Err: err}
}

// List splits a comma-separated list and trims its elements.
func List(s string) []string {
	if s == "" {
		return nil
	}
	list := strings.Split(s, ",")
	for i := range list {
		list[i] = strings.TrimSpace(list[i])
	}
	return list
}

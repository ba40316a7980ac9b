// Package cli has the shared parts of the programs' command lines: usage errors, exit
// statuses, environment variables and output. It builds on github.com/spf13/cobra.
package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/sys/unix"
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
	root.CompletionOptions = cobra.CompletionOptions{DisableDefaultCmd: true}
	root.SetHelpCommand(&cobra.Command{Hidden: true, Use: "no-help"})
	root.SetFlagErrorFunc(flagError)
	return root
}

// Execute runs a program's root command with its arguments and streams.
func Execute(ctx context.Context, root *cobra.Command, args []string, stdin io.Reader, stdout, stderr io.Writer) error {
	root.SetArgs(append([]string{}, args...)) // cobra would read os.Args instead of nil
	root.SetIn(stdin)
	root.SetOut(stdout)
	root.SetErr(stderr)
	return root.ExecuteContext(ctx)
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
	return Usage("unknown command %q for %s: must be one of %s", args[0], cmd.CommandPath(), strings.Join(names, ", "))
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

// TerminalWidth returns the number of columns of the terminal w. ok is false if w is not a
// terminal.
func TerminalWidth(w io.Writer) (columns int, ok bool) {
	f, isFile := w.(*os.File)
	if !isFile {
		return 0, false
	}
	size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	if err != nil {
		return 0, false
	}
	return int(size.Col), true
}

// Environment sets each flag that the command line omits from its environment variable:
// --max-clients from DISKV_MAX_CLIENTS. It skips --help and --version, because deployments
// commonly set DISKV_VERSION for their own use.
func Environment(flags *pflag.FlagSet, env func(string) (string, bool)) (err error) {
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Changed || f.Name == "help" || f.Name == "version" {
			return
		}
		name := "DISKV_" + strings.ToUpper(strings.ReplaceAll(f.Name, "-", "_"))
		if v, ok := env(name); ok && flags.Set(f.Name, v) != nil {
			err = Usage("environment variable %s: invalid value %q: must be %s", name, v, accepted(f))
		}
	})
	return err
}

// accepted describes the values of a flag that is not a string.
func accepted(f *pflag.Flag) string {
	switch f.Value.Type() {
	case "bool":
		return "true or false"
	case "duration":
		return "a duration such as 100ms or 5s"
	case "stringSlice":
		return "a comma-separated list"
	case "float64":
		return "a number"
	}
	return "an integer without a unit"
}

// flagError converts an error of the flag parser to a UsageError.
func flagError(_ *cobra.Command, err error) error {
	if e, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		return Usage("--%s %q: must be %s", e.GetFlag().Name, e.GetValue(), accepted(e.GetFlag()))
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

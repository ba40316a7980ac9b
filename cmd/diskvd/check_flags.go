package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"diskv/cmd/internal/cli"
	"diskv/internal/sys/conf"
)

// The parser of flags ends at its first error, which would hide all other problems from --check. So a command line
// that may ask for the check is parsed one flag at a time, and a refused flag or variable keeps its default.

// mayAskForCheck reports whether the arguments or the environment name --check, and nothing that precedes it.
func mayAskForCheck(args []string, env func(string) (string, bool)) bool {
	_, named := env("DISKV_CHECK")
	for _, arg := range args {
		switch flag, _, _ := strings.Cut(arg, "="); flag {
		case "--check":
			named = true
		case "--help", "-h", "--version", "-v", cobra.ShellCompRequestCmd, cobra.ShellCompNoDescRequestCmd:
			return false
		}
	}
	return named
}

// parseAllFlags makes a command go on after wrong flags, arguments and variables. It runs only if there are none, or for --check.
func (o *serveOptions) parseAllFlags(cmd *cobra.Command) {
	checkArgs := cmd.Args
	cmd.DisableFlagParsing = true
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		o.refused = parseEach(cmd, args, checkArgs)
		for _, v := range cli.Variables(cmd.Flags(), o.env) {
			o.refused.Add(v.Err)
			forget(v.Flag)
		}
		if len(o.refused) > 0 && !o.check {
			return o.refused[0]
		}
		return nil
	}
}

// parseEach sets the flags of a command, and returns the errors of all arguments.
func parseEach(cmd *cobra.Command, args []string, checkArgs cobra.PositionalArgs) (problems conf.Problems) {
	flags := cmd.Flags()
	var words []string
	for len(args) > 0 {
		f, n := nextFlag(flags, args)
		err := flags.Parse(args[:n])
		if err == nil {
			words = append(words, flags.Args()...)
		} else {
			problems.Add(cmd.FlagErrorFunc()(cmd, err))
			forget(f)
		}
		args = args[n:]
	}
	problems.Add(checkArgs(cmd, words))
	return problems
}

// nextFlag returns the flag of the first argument, if it has one, and the number of arguments that belong together.
func nextFlag(flags *pflag.FlagSet, args []string) (f *pflag.Flag, n int) {
	name, _, hasValue := strings.Cut(strings.TrimPrefix(args[0], "--"), "=")
	f = flags.Lookup(name)
	switch {
	case args[0] == "--":
		return nil, len(args)
	case !strings.HasPrefix(args[0], "-"):
		return nil, 1
	case hasValue, f != nil && f.NoOptDefVal != "":
		return f, 1
	case f != nil:
		return f, min(2, len(args))
	}
	// An unknown flag takes its values along. They may be passwords, which no error may show.
	values := slices.IndexFunc(args[1:], func(arg string) bool { return strings.HasPrefix(arg, "--") })
	if values < 0 {
		return nil, len(args)
	}
	return nil, 1 + values
}

// forget gives a refused flag its default, because a zero would cause further errors. f may be nil.
func forget(f *pflag.Flag) {
	if f == nil || f.Value.Type() == "stringArray" { // a refused element does not join its list
		return
	}
	f.Changed = false
	_ = setDefault(f) // a default is valid
}

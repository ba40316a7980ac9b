package cli

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"diskv/internal/sys/input"
)

// This file passes every flag and argument through package input. The placeholder in the help
// selects the reading: `file` in the usage of a flag, or DIR in the usage line of a command.

// reading converts a typed value to the plain form that its flag parses.
type reading func(p *Program, name, typed string) (string, error)

// readings has the reading of each placeholder or type. Other flags lose only their quotes and
// outer blanks, and other arguments stay unchanged.
var readings = map[string]reading{
	"key": verbatim, "prefix": verbatim, "pattern": verbatim, "text": verbatim,
	"file": path(input.Path), "directory": path(input.Path), "path": path(input.Path),
	"location": path(input.Location), "dir": path(input.Location), // diskvlog takes a backup for DIR
	"host": plain(input.Word), "address": plain(input.Addresses), "addresses": plain(input.Addresses),
	"bytes": plain(input.Size), "duration": plain(input.Duration), "bool": plain(input.Bool),
	"int": plain(input.Integer), "int64": plain(input.Integer), "uint": plain(input.Integer), "uint64": plain(input.Integer),
}

func verbatim(_ *Program, _, typed string) (string, error) { return typed, nil }

func plain[T any](read func(string) (T, error)) reading {
	return func(_ *Program, _, typed string) (string, error) {
		v, err := read(typed)
		return fmt.Sprint(v), err
	}
}

func path(read func(string) (string, error)) reading {
	return func(p *Program, name, typed string) (string, error) {
		meant, err := read(typed)
		switch {
		case err == nil && meant == typed:
		case input.InUse(typed):
			p.Warnf("%s %q exists under exactly this name, so it stays in use: rename it, and correct the value", name, typed)
			return typed, nil
		case err == nil && input.IsBucket(typed):
			p.Warnf("%s %q is read as %q: to keep the last characters, put the value in quotes", name, typed, meant)
		}
		return meant, err
	}
}

const verbatimAnnotation = "verbatim"

// Verbatim exempts a flag from its reading, because the command reads it itself.
func Verbatim(flags *pflag.FlagSet, name string) {
	flags.Lookup(name).Annotations = map[string][]string{verbatimAnnotation: nil}
}

func readingOf(f *pflag.Flag) reading {
	placeholder, _ := pflag.UnquoteUsage(f)
	_, exempt := f.Annotations[verbatimAnnotation]
	switch kind := f.Value.Type(); {
	case exempt:
		return verbatim
	case strings.HasPrefix(kind, "int") && (placeholder == "bytes" || strings.HasSuffix(f.Name, "-bytes")):
		return readings["bytes"]
	case readings[kind] != nil:
		return readings[kind]
	case readings[placeholder] != nil:
		return readings[placeholder]
	}
	return plain(input.Word)
}

// value is the value of a flag behind its reading.
type value struct {
	pflag.Value
	read func(typed string) (string, error)
}

func (v value) Set(typed string) error {
	text, err := v.read(typed)
	if err != nil {
		return err
	}
	err = v.Value.Set(text)
	if err != nil && strings.HasPrefix(strings.TrimPrefix(v.Type(), "u"), "int") { // the reading has found an integer
		return errors.New("is out of range")
	}
	return err
}

// Values returns the value of a flag, or each value of a flag that can be repeated.
func Values(f *pflag.Flag) []string {
	inner := f.Value
	if v, ok := inner.(value); ok {
		inner = v.Value
	}
	if list, ok := inner.(pflag.SliceValue); ok {
		return list.GetSlice()
	}
	return []string{inner.String()}
}

// readFlags installs the readings of a command's flags.
func (p *Program) readFlags(cmd *cobra.Command) {
	install := func(f *pflag.Flag) {
		if _, done := f.Value.(value); done {
			return
		}
		read := readingOf(f)
		f.Value = value{f.Value, func(typed string) (string, error) { return read(p, "--"+f.Name, typed) }}
		if f.DefValue == "0s" || f.DefValue == "[]" {
			f.DefValue = "" // the help omits these defaults only for pflag's own types
		}
	}
	cmd.Flags().VisitAll(install)
	cmd.PersistentFlags().VisitAll(install)
}

// readInput installs the readings in a command and its subcommands.
func (p *Program) readInput(cmd *cobra.Command) {
	p.readFlags(cmd)
	if check := cmd.Args; check != nil && !cmd.HasSubCommands() {
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			if err := check(cmd, args); err != nil {
				return err
			}
			return p.readArguments(cmd, args)
		}
	}
	for _, sub := range cmd.Commands() {
		p.readInput(sub)
	}
}

// flagInUse matches a flag and its placeholder in a usage line.
var flagInUse = regexp.MustCompile(` --\S+( [A-Z]\S*)?`)

// readArguments replaces the arguments in place. The last placeholder may repeat.
func (p *Program) readArguments(cmd *cobra.Command, args []string) error {
	placeholders := strings.Fields(flagInUse.ReplaceAllString(cmd.Use, ""))[1:]
	for i, typed := range args {
		if len(placeholders) == 0 {
			break
		}
		name := strings.Trim(placeholders[min(i, len(placeholders)-1)], "[.]")
		kind, _, _ := strings.Cut(strings.ToLower(name), "|")
		if read := readings[kind]; read != nil {
			var err error
			args[i], err = read(p, name, typed)
			if err != nil {
				return Usage("%s %q: %w", name, input.WithoutLogin(typed), err)
			}
		}
	}
	return nil
}

package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"diskv/cmd/internal/cli"
	"diskv/internal/state/settingdef"
)

// bind defines the flag of a setting, with the default and the help that the table gives it. target points to its value.
func bind(f *pflag.FlagSet, name string, target any) {
	s := settingdef.Named(name)
	usage := s.Help
	if s.Implied != "" {
		usage += " (default: " + s.Implied + ")"
	}
	switch target := target.(type) {
	case *string:
		f.StringVar(target, name, s.Default, usage)
	case *[]string:
		f.StringArrayVar(target, name, nil, usage)
	case *bool:
		f.BoolVar(target, name, s.Default == "yes", usage)
	case *int:
		f.IntVar(target, name, int(s.Number()), usage)
	case *int64:
		f.Int64Var(target, name, s.Number(), usage)
	case *uint64:
		f.Uint64Var(target, name, uint64(s.Number()), usage)
	case *time.Duration:
		f.DurationVar(target, name, s.Duration(), usage)
	default:
		panic(fmt.Sprintf("--%s cannot have the type %T", name, target))
	}
}

// setDefault gives a flag its default again.
func setDefault(f *pflag.Flag) error {
	if f.DefValue == "" && f.Value.Type() == "duration" { // the help shows no default of zero
		return f.Value.Set("0s")
	}
	return f.Value.Set(f.DefValue)
}

// replaceDefault gives a bound flag another default for one command.
func replaceDefault(f *pflag.FlagSet, name string, target *string, value string) {
	*target = value
	f.Lookup(name).DefValue = value
}

// flagGroups orders the help as the table does.
func flagGroups() (groups []cli.FlagGroup) {
	for _, topic := range settingdef.Topics {
		var names []string
		for _, s := range topic.Settings {
			names = append(names, s.Name)
		}
		groups = append(groups, cli.FlagGroup{Heading: topic.Heading, Flags: strings.Join(names, " ")})
	}
	return groups
}

package cli

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// A list of forty flags in the order of the alphabet hides the five that everybody needs. So the help groups
// commands and flags by their task, the common ones first.

// GroupCommands adds commands under a heading. The help keeps the order of the calls and of the commands.
func GroupCommands(parent *cobra.Command, heading string, commands ...*cobra.Command) {
	parent.AddGroup(&cobra.Group{ID: heading, Title: heading + ":"})
	for _, cmd := range commands {
		cmd.GroupID = heading
		parent.AddCommand(cmd)
	}
}

// FlagGroup names the flags under one heading, in their order.
type FlagGroup struct {
	Heading string
	Flags   string // separated by spaces; a command need not have all
}

// GroupFlags divides the flags in the help of a command. Those without a group come last.
func GroupFlags(cmd *cobra.Command, groups []FlagGroup) {
	if cmd.Annotations == nil {
		cmd.Annotations = map[string]string{}
	}
	for _, g := range groups {
		cmd.Annotations[flagGroups] += g.Heading + ":" + g.Flags + "\n"
	}
	cmd.SetUsageTemplate(strings.Replace(new(cobra.Command).UsageTemplate(), "Flags:\n{{.LocalFlags.FlagUsages", "{{groupedFlags .", 1))
}

// flagGroups is the annotation with a line for each group.
const flagGroups = "flag groups"

func init() {
	cobra.EnableCommandSorting = false
	cobra.AddTemplateFunc("groupedFlags", groupedFlags)
}

// groupedFlags returns the part of the help with the command's own flags.
func groupedFlags(cmd *cobra.Command) string {
	var help strings.Builder
	all, listed, rest := cmd.LocalFlags(), map[string]bool{}, "Flags"
	section := func(heading string, names []string) {
		set := pflag.NewFlagSet(heading, pflag.ContinueOnError)
		set.SortFlags = false
		for _, name := range names {
			if f := all.Lookup(name); f != nil && !listed[name] {
				listed[name] = true
				set.AddFlag(f)
			}
		}
		if set.HasAvailableFlags() {
			help.WriteString(heading + ":\n" + set.FlagUsages() + "\n")
		}
	}
	for line := range strings.Lines(cmd.Annotations[flagGroups]) {
		heading, names, _ := strings.Cut(line, ":")
		section(heading, strings.Fields(names))
		rest = "Other flags"
	}
	var names []string
	all.VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	section(rest, names)
	return help.String()
}

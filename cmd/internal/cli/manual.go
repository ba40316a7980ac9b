package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"diskv/internal/release"
)

// manualCommand returns the hidden command that prints all help texts as one man page.
func manualCommand() *cobra.Command {
	return &cobra.Command{
		Use: "manual SUMMARY", Hidden: true, Args: Arguments(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			var m manual
			root := cmd.Root()
			m.line(`.TH %s 1 "" "diskv %s"`+"\n.nh\n.ad l", strings.ToUpper(root.Name()), release.Version)
			m.line(".SH NAME\n%s \\- %s", root.Name(), args[0])
			m.line(".SH SYNOPSIS\n.B %s\n[command] [flags]\n.SH DESCRIPTION", root.Name())
			m.describe(root)
			m.line(".SH OPTIONS")
			root.LocalFlags().VisitAll(m.flag)
			m.line(".SH COMMANDS")
			m.subcommands(root)
			m.line(".SH SEE ALSO\n.I /usr/share/doc/diskv/docs/")
			_, err := fmt.Fprint(cmd.OutOrStdout(), m.String())
			return err
		},
	}
}

// manual is a page in the format of man(7).
type manual struct{ strings.Builder }

var roffEscapes = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, ".", `\&.`)

// line adds markup with escaped texts.
func (m *manual) line(markup string, texts ...any) {
	for i, text := range texts {
		texts[i] = roffEscapes.Replace(fmt.Sprint(text))
	}
	_, _ = fmt.Fprintf(m, markup+"\n", texts...)
}

func (m *manual) describe(cmd *cobra.Command) {
	for paragraph := range strings.SplitSeq(cmp.Or(cmd.Long, cmd.Short+".")+"\n\n"+cmd.Example, "\n\n") {
		if strings.HasPrefix(paragraph, " ") {
			m.line(".PP\n.EX\n%s\n.EE", paragraph)
		} else if paragraph != "" {
			m.line(".PP\n%s", paragraph)
		}
	}
}

func (m *manual) flag(f *pflag.Flag) {
	if f.Hidden {
		return
	}
	value, usage := pflag.UnquoteUsage(f)
	if !slices.Contains([]string{"", "0", "0s", "false", "[]"}, f.DefValue) {
		usage += " (default " + f.DefValue + ")"
	}
	m.line(".TP\n\\fB%s\\fR \\fI%s\\fR\n%s", "--"+f.Name, value, usage)
}

func (m *manual) subcommands(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		if cmd.IsAvailableCommand() {
			m.line(".SS %s", cmd.UseLine())
			m.describe(cmd)
			cmd.LocalFlags().VisitAll(m.flag)
			m.subcommands(cmd)
		}
	}
}

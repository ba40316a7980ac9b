package cli

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"diskv/internal/release"
	"diskv/internal/sys/input"
)

// Exit statuses of all programs. Each program defines its own from 3 on.
const (
	ExitOK      = 0
	ExitFailure = 1
	ExitUsage   = 2
)

// ExitError ends a program with a specific status. Err is nil if the output has already
// explained the status.
type ExitError struct {
	Status int
	Err    error
}

func (e ExitError) Error() string { return fmt.Sprint(e.Err) }

// Program is one run of a program. Its printing methods write to Out. They keep the first
// write error for [Program.Exit], so callers need no checks. A terminal gets no control
// characters from them.
type Program struct {
	In       io.Reader
	Out, Err io.Writer
	JSON     bool // print results as JSON
	// OnWarning receives the warnings. By default they go to Err.
	OnWarning func(text string)
	// OwnHelp lets a usage error point to the help of its subcommand, for a program whose main help lacks their flags.
	OwnHelp bool

	name     string
	args     []string // as typed, to find their passwords in messages
	help     string   // the command whose help explains a usage error
	writeErr error
}

// Execute runs the root command.
func (p *Program) Execute(ctx context.Context, root *cobra.Command, args []string) error {
	p.name = root.Name()
	p.args = args
	p.readInput(root)
	usage := root.UsageFunc()
	root.SetUsageFunc(func(cmd *cobra.Command) error {
		p.readFlags(cmd) // cobra adds --help late, and pflag would show only that flag with [=true|false]
		return usage(cmd)
	})
	root.SetArgs(append([]string{}, args...)) // cobra would read os.Args instead of nil
	root.SetIn(p.In)
	root.SetOut(p.Out)
	root.SetErr(p.Err)
	root.InitDefaultCompletionCmd()
	if completion, _, err := root.Find([]string{"completion"}); err == nil && completion != root {
		Parent(completion) // cobra would answer an unknown shell with its help, which the shell would then run
	}
	cmd, err := root.ExecuteContextC(ctx)
	if p.OwnHelp && cmd != nil {
		p.help = cmd.CommandPath()
	}
	return err
}

// Warnf reports input that works, but probably not as its writer thinks.
func (p *Program) Warnf(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if p.OnWarning != nil {
		p.OnWarning(text)
		return
	}
	_, _ = fmt.Fprintf(TextOnly(p.Err), "%s: warning: %s\n", p.name, input.WithoutPasswords(text, p.args...))
}

// Exit prints the error of Execute in one line, and returns the exit status.
func (p *Program) Exit(err error) int {
	err = cmp.Or(p.writeErr, err)
	exit := ExitError{ExitFailure, err}
	switch {
	case err == nil:
		return ExitOK
	case errors.As(err, new(UsageError)):
		exit.Status, err = ExitUsage, fmt.Errorf("%w (see %s --help)", err, cmp.Or(p.help, p.name))
	case errors.As(err, &exit) && exit.Err == nil:
		return exit.Status
	}
	_, _ = fmt.Fprintf(TextOnly(p.Err), "%s: %s\n", p.name, input.WithoutPasswords(err.Error(), p.args...))
	return exit.Status
}

// Printf prints formatted text.
func (p *Program) Printf(format string, args ...any) {
	_, err := fmt.Fprintf(TextOnly(p.Out), format, args...)
	p.writeErr = cmp.Or(p.writeErr, err)
}

// Table prints rows with aligned columns. A nil head omits the heading.
func (p *Program) Table(head []string, rows [][]string) {
	shown := make([][]string, len(rows))
	for i, row := range rows {
		for _, cell := range row {
			shown[i] = append(shown[i], p.Text(cell))
		}
	}
	p.writeErr = cmp.Or(p.writeErr, Table(p.Out, head, shown))
}

// Result prints v if the output is JSON, and otherwise calls printText. It returns the first
// write error.
func (p *Program) Result(v any, printText func()) error {
	if p.JSON {
		return PrintJSON(TextOnly(p.Out), v)
	}
	printText()
	return p.writeErr
}

// Line is Result for a text of one line.
func (p *Program) Line(v any, format string, args ...any) error {
	return p.Result(v, func() { p.Printf(format+"\n", args...) })
}

// Confirm writes a prompt to w, and returns an error unless the next input line is want.
func (p *Program) Confirm(w io.Writer, prompt, want string) error {
	if _, err := io.WriteString(TextOnly(w), prompt); err != nil {
		return err
	}
	answer, err := bufio.NewReader(p.In).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("read the confirmation: %w", err)
	}
	if strings.TrimSpace(answer) != want {
		return errors.New("not confirmed: nothing was changed")
	}
	return nil
}

// VersionCommand returns the command that prints the release.
func (p *Program) VersionCommand() *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "Print the version", Args: Arguments(0, 0),
		RunE: func(*cobra.Command, []string) error {
			return p.Line(map[string]any{"version": release.Version}, "%s %s", p.name, release.Version)
		},
	}
}

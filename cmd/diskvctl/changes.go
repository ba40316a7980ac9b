package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"diskv/cmd/internal/cli"
	"diskv/internal/redis/backlog"
)

func (a *app) changes() *cobra.Command {
	from := ""
	c := &cobra.Command{
		Use: "changes", Short: "Print the changes of a group as JSON lines", Args: cli.Arguments(0, 0),
		Long: `Print the changes of a group as they happen, until interrupted. Each line is one atomic
change, as commands of Redis, with the position after it:

  {"position":"ID:1234","commands":[{"db":0,"args":["SET","k","v"]}]}

An argument that is not UTF-8 becomes {"base64":"..."}. The first line has no commands.
A later line without commands renews the position while clients only publish.
After a failure of the member, the output goes on at another one, without a gap or a repeat.
Exit status 3: no member has the position any more.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			w := &changeWatcher{app: a, out: bufio.NewWriterSize(a.Out, 64<<10), known: a.addrs()}
			if cmd.Flags().Changed("from") {
				var ok bool
				w.position, ok = backlog.ParsePosition(from)
				if !ok {
					return cli.Usage("--from %q: must be the position of an earlier line, of the form ID:OFFSET", from)
				}
			}
			return a.withClient(cmd.Context(), func(context.Context) error { return w.watch(cmd.Context()) })
		},
	}
	c.Flags().StringVar(&from, "from", "", "resume after this `position` instead of starting now")
	return c
}

// changeWatcher prints the feed of one group, from any of its members.
type changeWatcher struct {
	*app
	out      *bufio.Writer
	position backlog.Position // after the last printed change; zero: not known yet
	printed  int64            // the offset in the last line
	begun    bool             // the first line is printed
	missed   time.Time        // since when members lack the position; zero: none does

	known []string // addresses that may belong to the group
	group string   // its cluster id and number; empty: not known yet
}

// reconnectPause is the time between two rounds of attempts.
const reconnectPause = 200 * time.Millisecond

// maxUnprinted bounds the bytes of the feed after the last printed position, which plain messages would otherwise push out of the backlog.
const maxUnprinted = 256 << 10

// outputError is a failure to print, which no other member can mend.
type outputError struct{ error }

// watch prints changes until the context ends. Once it has begun, it waits for a member without a limit.
func (w *changeWatcher) watch(ctx context.Context) error {
	start := time.Now()
	for reported := ""; ; {
		err := w.round(ctx)
		_, broken := errors.AsType[outputError](err)
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, errPositionGone):
			return cli.ExitError{Status: exitNotFound, Err: fmt.Errorf("%w, so changes are missing: "+
				"read all keys again and start without --from; a larger repl-backlog-size keeps more, and so does replicate-publish no if clients publish", err)}
		case broken, isFinal(err), !w.begun && w.missed.IsZero() && time.Since(start) > w.timeout:
			return err
		case w.begun && err.Error() != reported:
			reported = err.Error()
			_, _ = fmt.Fprintf(w.Err, "diskvctl: %s; trying again\n", w.Text(reported))
		}
		select {
		case <-ctx.Done():
		case <-time.After(reconnectPause):
		}
	}
}

// round reads from the first member that has the position, until that fails. It returns
// errPositionGone if all members lack the position, or if the others stay silent for --timeout.
func (w *changeWatcher) round(ctx context.Context) error {
	addrs, silent := w.members(ctx)
	failure, gone := errors.New("no member of the group answers"), false
	for _, addr := range addrs {
		link, err := w.openFeed(ctx, addr, w.position)
		switch {
		case err == nil:
			defer link.close()
			w.missed = time.Time{}
			return fmt.Errorf("%s: %w", addr, w.print(link))
		case errors.Is(err, errPositionGone):
			gone = true
		default:
			failure, silent = fmt.Errorf("%s: %w", addr, err), append(silent, addr)
		}
	}
	switch {
	case !gone:
		w.missed = time.Time{}
		return failure
	case len(silent) == 0:
		return errPositionGone
	case w.missed.IsZero():
		w.missed = time.Now()
	case time.Since(w.missed) > w.timeout:
		return fmt.Errorf("%w (%s did not answer within --timeout)", errPositionGone, strings.Join(silent, ", "))
	}
	return fmt.Errorf("only %s can have the position", strings.Join(silent, ", "))
}

// members returns the reachable members of the group that answered first, and the addresses without
// an answer. The client checks an advertised address before it gets the password.
func (w *changeWatcher) members(ctx context.Context) (addrs, silent []string) {
	for asked := 0; asked < len(w.known); {
		answers := w.probe(ctx, w.known[asked:])
		asked = len(w.known)
		for _, m := range answers {
			admitted := false
			if m.err == nil {
				admitted = w.admit(m)
			}
			switch {
			case admitted, isRefusal(m.err) && slices.Contains(w.addrs(), m.address): // the user may lack INFO
				addrs = append(addrs, m.address)
			case m.err != nil, !m.ready():
				silent = append(silent, m.address)
			}
		}
	}
	return addrs, silent
}

// admit reports whether a member belongs to the group, and then learns the addresses of its peers.
func (w *changeWatcher) admit(m member) bool {
	group := m.info["cluster_id"] + " " + m.info["group"]
	if w.group == "" && m.ready() {
		w.group = group
	}
	if group != w.group {
		return false
	}
	for _, peer := range m.peers() {
		if peer != "" && !slices.Contains(w.known, peer) {
			w.known = append(w.known, peer)
		}
	}
	return true
}

// changeLine is a line of the output.
type changeLine struct {
	Position string        `json:"position"`
	Commands []feedCommand `json:"commands"`
}

type feedCommand struct {
	DB   int   `json:"db"`
	Args []any `json:"args"`
}

// print prints the changes of a link until the first error.
func (w *changeWatcher) print(link *feedLink) error {
	link.beforeWait = w.out.Flush
	commands, err := []feedCommand{}, error(nil)
	for ; err == nil; commands, err = link.next() {
		if len(commands) > 0 || !w.begun || link.position.Offset-w.printed >= maxUnprinted {
			if commands == nil {
				commands = []feedCommand{} // not null
			}
			line, _ := json.Marshal(changeLine{link.position.String(), commands}) // it has only strings and numbers
			_, _ = fmt.Fprintln(w.out, w.Text(string(line)))                      // the next flush reports an error
			w.printed = link.position.Offset
		}
		w.position, w.begun = link.position, true
	}
	if err := w.out.Flush(); err != nil {
		return outputError{err}
	}
	return err
}

// argumentJSON returns text as a string, and other bytes as an object.
func argumentJSON(arg []byte) any {
	if utf8.Valid(arg) {
		return string(arg)
	}
	return map[string][]byte{"base64": arg}
}

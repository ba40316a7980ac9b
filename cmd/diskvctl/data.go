package main

import (
	"context"
	"fmt"
	"io"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"diskv/cmd/internal/cli"
)

func (a *app) get() *cobra.Command {
	raw := false
	c := &cobra.Command{
		Use: "get KEY", Short: "Print the value of a key", Args: cli.Arguments(1, 1),
		Long: "Print the value of a key. The read is linearizable. Exit status 3: the key does not exist.",
		RunE: a.connected(func(ctx context.Context, args []string) error {
			value, ok, err := a.client.Get(ctx, args[0])
			switch {
			case err != nil:
				return err
			case !ok:
				return fmt.Errorf("key %q: %w", args[0], errNotFound)
			case raw && !a.JSON:
				a.Printf("%s", a.Text(string(value)))
				return nil
			}
			encoded := map[string]any{"base64": value}
			if utf8.Valid(value) {
				encoded = map[string]any{"text": string(value)}
			}
			return a.Line(map[string]any{"key": args[0], "value": encoded}, "%s", a.Text(string(value)))
		}),
	}
	c.Flags().BoolVar(&raw, "raw", false, "omit the trailing newline")
	return c
}

const exactlyOnceHelp = `The write executes exactly once, even across crashes. Exit status 4: it timed out, and
may or may not have been executed.`

// withValue returns the action of a command with a key and a value. A missing value comes from
// standard input, before --timeout starts.
func (a *app) withValue(f func(ctx context.Context, key string, value []byte) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		value, err := a.valueOf(args)
		if err != nil {
			return fmt.Errorf("read standard input: %w", err)
		}
		return a.withClient(cmd.Context(), func(ctx context.Context) error { return f(ctx, args[0], value) })
	}
}

func (a *app) valueOf(args []string) ([]byte, error) {
	if len(args) > 1 {
		return []byte(args[1]), nil
	}
	return io.ReadAll(a.In)
}

func (a *app) set() *cobra.Command {
	return &cobra.Command{
		Use: "set KEY [VALUE]", Short: "Set a key", Args: cli.Arguments(1, 2),
		Long: "Set a key to VALUE, or to the content of standard input.\n\n" + exactlyOnceHelp,
		RunE: a.withValue(func(ctx context.Context, key string, value []byte) error {
			if err := a.client.Put(ctx, key, value); err != nil {
				return err
			}
			return a.Line(map[string]any{"ok": true}, "OK")
		}),
	}
}

func (a *app) append() *cobra.Command {
	return &cobra.Command{
		Use: "append KEY [VALUE]", Short: "Append to the value of a key", Args: cli.Arguments(1, 2),
		Long: "Append VALUE, or standard input, to a key, and print the new length.\n\n" + exactlyOnceHelp,
		RunE: a.withValue(func(ctx context.Context, key string, value []byte) error {
			n, err := a.client.Append(ctx, key, value)
			if err != nil {
				return err
			}
			return a.Line(map[string]any{"length": n}, "%d", n)
		}),
	}
}

func (a *app) del() *cobra.Command {
	return &cobra.Command{
		Use: "del KEY...", Short: "Delete keys", Args: cli.Arguments(1, -1),
		Long: "Delete keys one by one, and print how many existed. Exit status 3: none existed.\n\n" + exactlyOnceHelp,
		RunE: a.connected(func(ctx context.Context, keys []string) error {
			n := 0
			for _, key := range keys {
				existed, err := a.client.Delete(ctx, key)
				if err != nil {
					return fmt.Errorf("%w (%d already deleted)", err, n)
				}
				if existed {
					n++
				}
			}
			if err := a.Line(map[string]any{"deleted": n}, "%d", n); err != nil || n > 0 {
				return err
			}
			return fmt.Errorf("keys to delete: %w", errNotFound)
		}),
	}
}

func (a *app) scan() *cobra.Command {
	match, limit := "", 0
	c := &cobra.Command{
		Use: "scan", Short: "List keys", Args: cli.Arguments(0, 0),
		Long: "List the keys of all groups, one per line; with --json, as JSON strings. During a shard\nmigration a key may appear twice or be missed.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if limit < 0 {
				return cli.Usage("--limit %d: must not be negative", limit)
			}
			return a.withClient(cmd.Context(), func(context.Context) error {
				n := 0
				for key, err := range a.client.Scan(cmd.Context(), match) { // a scan may outlast --timeout
					if err == nil {
						err = a.Line(key, "%s", a.Text(key))
					}
					n++
					if err != nil || n == limit {
						return err
					}
				}
				return nil
			})
		},
	}
	c.Flags().StringVar(&match, "match", "", "list only keys that match this `pattern`, such as user:*")
	c.Flags().IntVar(&limit, "limit", 0, "maximum `number` of keys (default: all)")
	return c
}

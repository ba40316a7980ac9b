package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"diskv/client"
	"diskv/cmd/internal/cli"
	"diskv/internal/redis/verdict"
	"diskv/shard"
	"diskv/shard/master"
)

// configJSON is the JSON output for a config.
type configJSON struct {
	Config     uint64      `json:"config"`
	Groups     []groupJSON `json:"groups"`
	Unassigned []string    `json:"unassigned,omitempty"`
}

type groupJSON struct {
	Group   shard.GroupID `json:"group"`
	Shards  int           `json:"shards"`
	Ranges  []string      `json:"ranges"`
	Servers []string      `json:"servers"`
}

func jsonOf(c *shard.Config) configJSON {
	out := configJSON{Config: c.Num, Groups: []groupJSON{}, Unassigned: rangeStrings(c.Ranges(0))}
	for _, g := range c.Groups {
		out.Groups = append(out.Groups, groupJSON{g.ID, c.Held(g.ID), rangeStrings(c.Ranges(g.ID)), g.Servers})
	}
	return out
}

func rangeStrings(ranges []shard.Range) []string {
	out := make([]string, len(ranges))
	for i, r := range ranges {
		out[i] = r.String()
	}
	return out
}

// abbreviate joins the first few ranges for display.
func abbreviate(t []string) string {
	const most = 4
	if len(t) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(t[:most], " "), len(t)-most)
	}
	return strings.Join(t, " ")
}

func (a *app) shardQuery() *cobra.Command {
	return &cobra.Command{
		Use: "query [CONFIG]", Short: "Print the shards of each group", Args: cli.Arguments(0, 1),
		Long: "Print the shards of each group in the newest config, or in config number CONFIG. Old\nconfigs are kept only while a group needs them. Exit status 3: the config does not exist.",
		RunE: func(cmd *cobra.Command, args []string) error {
			query := (*client.Shardmaster).Newest
			if len(args) > 0 {
				num, err := strconv.ParseUint(args[0], 10, 63)
				if err != nil {
					return cli.Usage("config %q: must be a non-negative integer", args[0])
				}
				query = func(m *client.Shardmaster, ctx context.Context) (*shard.Config, error) { return m.Query(ctx, num) }
			}
			return a.withMasters(cmd.Context(), func(ctx context.Context) error {
				c, err := query(a.masters, ctx)
				if code := verdict.CodeOf(err); code == master.CodeNotYet || code == master.CodeCompacted {
					return fmt.Errorf("config %s: %w: %w", args[0], errNotFound, err)
				}
				if err != nil {
					return err
				}
				return a.Result(jsonOf(c), func() { a.printConfig(c) })
			})
		},
	}
}

func (a *app) printConfig(c *shard.Config) {
	a.Printf("config %d\n", c.Num)
	var rows [][]string
	if n := c.Held(0); n > 0 {
		rows = append(rows, []string{"none", strconv.Itoa(n), abbreviate(rangeStrings(c.Ranges(0)))})
	}
	for _, g := range c.Groups {
		rows = append(rows, []string{fmt.Sprint(g.ID), strconv.Itoa(c.Held(g.ID)), abbreviate(rangeStrings(c.Ranges(g.ID))), strings.Join(g.Servers, " ")})
	}
	a.Table([]string{"GROUP", "SHARDS", "RANGES", "SERVERS"}, rows)
}

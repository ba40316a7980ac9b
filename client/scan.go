package client

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strconv"

	"diskv/internal/redis/resp"
)

// scanCount is the approximate number of keys that one SCAN visits.
const scanCount = 1000

// Scan yields the keys that match a Redis pattern, group by group. An empty
// pattern matches all keys. A key that exists during the whole scan is yielded
// at least once, unless its shard moves meanwhile. Scan stops after it has
// yielded an error.
func (c *Client) Scan(ctx context.Context, match string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		if _, err := c.Groups(ctx); err != nil {
			yield("", err)
			return
		}
		c.routes.mu.Lock()
		groups := slices.Clone(c.routes.groups)
		c.routes.mu.Unlock()
		for _, g := range groups {
			if !c.scanGroup(ctx, g, match, yield) {
				return
			}
		}
	}
}

// scanGroup yields the keys of a group. It returns false when the iteration
// must stop.
func (c *Client) scanGroup(ctx context.Context, g *group, match string, yield func(string, error) bool) bool {
	for cursor := "0"; ; {
		words := []string{"SCAN", cursor, "COUNT", strconv.Itoa(scanCount)}
		if match != "" {
			words = append(words, "MATCH", match)
		}
		v, err := c.net.perform(ctx, &call{
			what: "SCAN", lane: onLaneRead, encoded: resp.AppendCommand(nil, Query(words...).Args...),
			ownGroup: !c.net.trust.plain(),
			target:   func() *group { return g },
			moved:    g.lead,
			learn:    c.refresher.learn,
		})
		if err == nil && (v.Kind != resp.KindArray || len(v.Elems) != 2) {
			err = unexpected("SCAN", v)
		}
		if err != nil {
			yield("", fmt.Errorf("scan: %w", err))
			return false
		}
		for _, key := range v.Elems[1].Elems {
			if !yield(string(key.Str), nil) {
				return false
			}
		}
		cursor = string(v.Elems[0].Str)
		if cursor == "0" {
			return true
		}
	}
}

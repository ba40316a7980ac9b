package main

import "context"

const readingScript = `return redis.call("get", KEYS[1])`

// readingScripts compares the mean times of two calls of one script, by one client at the leader of a group.
func readingScripts(ctx context.Context, b *bench) (*bulkResults, error) {
	g, err := dataset{shape: restartKeys.shape, keys: 1}.group(ctx, b, false)
	if err != nil {
		return nil, err
	}
	leader, err := g.target(false)
	if err != nil {
		return nil, err
	}
	sha, err := ask(leader, "SCRIPT", "LOAD", readingScript)
	if err != nil {
		return nil, err
	}
	by := func(command string) func() (float64, error) {
		return func() (float64, error) {
			r, err := b.benchmark(ctx, repeat(command, 1, 1, 20_000, command, string(sha.Str), "1", string(keyName(nil, 0))), leader)
			return 1e6 / r.Throughput, err
		}
	}
	return b.compareTwo(ctx, amount{}, by("EVALSHA"), by("EVALSHA_RO"))
}

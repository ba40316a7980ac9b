package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

// part is a measurement with its own systems and data, so that it can run alone.
type part struct {
	name string
	peer string // the system whose version the results name
	// measure stores its results only if all rounds have succeeded.
	measure func(context.Context, *bench, *numbers) error
}

// operatorParts complete the page for operators. They run first.
var operatorParts = []part{
	{"valkey", valkey, func(ctx context.Context, b *bench, n *numbers) error {
		return replace(&n.Valkey)(b.compare(ctx, valkey))
	}},
	bulkPart("shared", compareShared),
	behindProxy.part(),
	onSlowDisks.part(),
	besideEverysec.part(),
	{"latency", valkey, func(ctx context.Context, b *bench, n *numbers) error {
		return replace(&n.Latency)(b.compareLatencies(ctx))
	}},
	{"memory", valkey, func(ctx context.Context, b *bench, n *numbers) error {
		return replace(&n.PerKey)(b.compareMemory(ctx))
	}},
	bulkPart("failover", compareFailovers),
	bulkPart("rejoin", compareRejoins),
	oneRow("rejoin-small", compareSmallRejoins),
	bulkPart("restart", compareRestarts),
}

// developerParts add to the page for developers.
var developerParts = []part{
	{"etcd", etcd, func(ctx context.Context, b *bench, n *numbers) error {
		return replace(&n.Etcd)(b.compare(ctx, etcd))
	}},
	{"zones", valkey, func(ctx context.Context, b *bench, n *numbers) error {
		return replace(&n.Zones)(b.compareZones(ctx))
	}},
	oneRow("scripts", readingScripts),
	oneRow("rejoin-distant", valuesOnDisk.rejoinAtDistance),
	oneRow("import-hashes", manyHashes.importBesideValkey),
	oneRow("import-strings", manyStrings.importBesideValkey),
	oneRow("move", smallShards.besideBaseline),
	oneRow("move-large", largeShards.besideBaseline),
	oneRow("move-latency", tinyShards.latencyOfMove),
	oneRow("move-latency-large", mediumShards.latencyOfMove),
	{"cold", kvrocks, func(ctx context.Context, b *bench, n *numbers) error {
		return replace(&n.Cold)(b.compareCold(ctx))
	}},
}

var allParts = slices.Concat(operatorParts, developerParts)

// isIn reports whether a word of --parts selects the part.
func (p part) isIn(word string) bool {
	forOperators := slices.ContainsFunc(operatorParts, func(o part) bool { return o.name == p.name })
	switch word {
	case "operators":
		return forOperators
	case "developers":
		return !forOperators
	case "bulk":
		return slices.ContainsFunc(bulkRows, func(r bulkRow) bool { return r.part == p.name })
	}
	return word == p.name
}

func partNames() string {
	var names []string
	for _, p := range allParts {
		names = append(names, p.name)
	}
	return strings.Join(names, ",") + ", or the sets operators,developers,bulk"
}

// parseParts returns the parts of a list in the order in which they run. An empty list has all.
func parseParts(list string) ([]part, error) {
	words := strings.FieldsFunc(strings.ToLower(list), func(r rune) bool { return r == ',' || r == ' ' })
	if len(words) == 0 {
		return allParts, nil
	}
	for _, word := range words {
		if !slices.ContainsFunc(allParts, func(p part) bool { return p.isIn(word) }) {
			return nil, fmt.Errorf("--parts: there is no part %q: choose from %s", word, partNames())
		}
	}
	return slices.DeleteFunc(slices.Clone(allParts), func(p part) bool { return !slices.ContainsFunc(words, p.isIn) }), nil
}

// measureParts measures some parts, and writes the results to a directory after each. A failed part stops no other.
func (b *bench) measureParts(ctx context.Context, parts []part, n *numbers, out string) error {
	var failed []string
	for _, p := range parts {
		b.printf("== %s\n", p.name)
		begun := time.Now()
		if err := b.measurePart(ctx, p, n); err != nil {
			b.printf("== %s has FAILED: %v\n", p.name, err)
			failed = append(failed, p.name)
		}
		if err := errors.Join(n.write(out), ctx.Err()); err != nil {
			return err
		}
		b.printf("== %s took %.0f s\n", p.name, time.Since(begun).Seconds())
	}
	if stale := n.staleParts(b.origin.Commit); len(stale) > 0 {
		b.printf("%s has tables that are not of commit %s: measure them with --parts %s\n", pageFile, b.origin.Commit, strings.Join(stale, ","))
	}
	if len(failed) > 0 {
		return fmt.Errorf("some parts have failed, and keep their earlier figures: repeat them with --parts %s", strings.Join(failed, ","))
	}
	return nil
}

// measurePart gives a part a new directory. Then it kills the systems and removes their data, because
// the next part needs the disk and its cache.
func (b *bench) measurePart(ctx context.Context, p part, n *numbers) (err error) {
	b.dir, err = os.MkdirTemp(b.root, "")
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	err = b.prepare(ctx, p.peer)
	if err == nil {
		err = p.measure(ctx, b, n)
	}
	cancel()
	b.stop()
	return errors.Join(err, os.RemoveAll(b.dir))
}

// replace returns a function that stores the results of a part. A part that has failed
// without results keeps its earlier ones.
func replace[T any](part **T) func(*T, error) error {
	return func(measured *T, err error) error {
		if measured != nil {
			*part = measured
		}
		return err
	}
}

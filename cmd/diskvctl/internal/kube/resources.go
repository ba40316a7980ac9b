package kube

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"

	"diskv/internal/bytesize"
	"diskv/internal/release"
	"diskv/internal/state/sizing"
)

// Resources are the requests or the limits of a container. An empty one is absent.
type Resources struct{ CPU, Memory string }

// of returns the amount of the resource cpu or memory.
func (r Resources) of(name string) string {
	return map[string]string{"cpu": r.CPU, "memory": r.Memory}[name]
}

func (r Resources) equal(other Resources) bool {
	return sameQuantity(r.CPU, other.CPU) && sameQuantity(r.Memory, other.Memory)
}

// LowersMemory reports whether the members get a lower memory limit.
func (c *Change) LowersMemory(now *Installed) bool {
	before := now.template.member().Resources.Limits.Memory
	return c.MemoryLimit != "" && (before == "" || quantity(c.MemoryLimit) < quantity(before))
}

// CheckData returns an error if a member with the new limit could not hold some bytes of data.
func (c *Change) CheckData(data int64) error {
	maxMemory := int64(quantity(c.MemoryLimit)) / 10 * 9 // the default of a member in a container
	if maxMemory > 0 && sizing.Outgrown(data, sizing.Room(maxMemory, release.Current), release.Current) {
		const mebibyte = 1 << 20
		needed := sizing.Needed(data, release.Current) / 9 * 10
		return fmt.Errorf("the data takes %s, so a member with a memory limit of %s could not start: set resources.limits.memory to at least %dMi, or delete data first",
			bytesize.Format(data), c.MemoryLimit, needed/mebibyte+1)
	}
	return nil
}

// checkRequests returns an error if the nodes cannot give the members larger requests. The running members hold
// their present ones, so each pod of the trial requests only the difference.
//
// Only Helm's lookup can render that trial. A rollback brings back an old one, so it counts only for the requests that it has seen.
func (c *Change) checkRequests(ctx context.Context, t *trials, now *Installed) error {
	var trial replicaSet
	err := t.API.get(ctx, replicaSets, t.Name+"-larger", &trial)
	if notFound(err) {
		return nil
	}
	if err != nil {
		return err
	}
	notes := trial.Metadata.Annotations
	from := Resources{CPU: notes["diskv/cpu-from"], Memory: notes["diskv/memory-from"]}
	to := Resources{CPU: notes["diskv/cpu-to"], Memory: notes["diskv/memory-to"]}
	if !from.equal(now.template.member().Resources.Requests) || !to.equal(c.Requests) {
		return nil
	}
	for _, p := range now.pods {
		if !from.equal(p.Spec.member().Resources.Requests) {
			return nil // a rollout has stalled, so the difference is not the same for all
		}
	}
	return t.place(ctx, t.Name+"-larger", min(c.Members, now.Members), "add nodes with more free memory and CPU, or lower resources.requests")
}

// sameQuantity compares two quantities. The API server shortens 1024Mi to 1Gi.
func sameQuantity(a, b string) bool {
	return a == b || math.Abs(quantity(a)-quantity(b)) <= quantity(a)/1e12
}

// quantity returns the bytes or CPUs of a quantity, or NaN.
func quantity(size string) float64 {
	if thousandths, ok := strings.CutSuffix(size, "m"); ok {
		return quantity(thousandths) / 1000
	}
	base, unit := 1000.0, 1.0
	if decimal, binary := strings.CutSuffix(size, "i"); binary {
		size = decimal
		base = 1024
	}
	if i := strings.IndexAny(size, "kKMGTP"); i >= 0 && i == len(size)-1 {
		unit = math.Pow(base, float64(1+strings.Index("KMGTP", strings.ToUpper(size[i:]))))
		size = size[:i]
	}
	n, err := strconv.ParseFloat(size, 64)
	if err != nil {
		return math.NaN()
	}
	return n * unit
}

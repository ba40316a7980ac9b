package kube

import (
	"context"
	"fmt"

	"diskv/internal/cli"
	"diskv/internal/release"
	"diskv/internal/sizing"
)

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
			cli.Size(data), c.MemoryLimit, needed/mebibyte+1)
	}
	return nil
}

// checkMemoryRequest returns an error if the nodes cannot give the members a larger request. The running members hold
// their present one, so each pod of the trial requests only the difference.
//
// Only Helm's lookup can render that trial. A rollback brings back an old one, so it counts only for the request that it has seen.
func (c *Change) checkMemoryRequest(ctx context.Context, t *trials, now *Installed) error {
	var trial replicaSet
	err := t.API.get(ctx, replicaSets, t.Name+"-memory", &trial)
	if notFound(err) {
		return nil
	}
	if err != nil {
		return err
	}
	notes := trial.Metadata.Annotations
	if !sameQuantity(notes["diskv/from"], now.template.member().Resources.Requests.Memory) || !sameQuantity(notes["diskv/to"], c.MemoryRequest) {
		return nil
	}
	for _, p := range now.pods {
		if !sameQuantity(notes["diskv/from"], p.Spec.member().Resources.Requests.Memory) {
			return nil // a rollout has stalled, so the difference is not the same for all
		}
	}
	return t.place(ctx, t.Name+"-memory", min(c.Members, now.Members), "add nodes with more free memory, or lower resources.requests.memory")
}

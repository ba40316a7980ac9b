package kube

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"
)

// CheckPlacement returns an error if the cluster lacks nodes for more members, or for their new rules. It lets the scheduler place
// a small pod for each member. That needs no right to read nodes, heeds taints, and gives an autoscaler its chance.
// For each new member it then places a pod of the full size.
func (c *Change) CheckPlacement(ctx context.Context, r *Release, now *Installed) error {
	if c.PlacementWait == 0 {
		return nil
	}
	var trial replicaSet
	if err := r.API.get(ctx, replicaSets, r.Name+"-place", &trial); err != nil {
		return err
	}
	wanted, grows := &trial.Spec.Template.Spec, c.Members > now.Members
	if wanted.PriorityClassName != now.template.PriorityClassName { // with a higher one, a trial could evict all members
		if grows {
			return errors.New("priorityClassName and members cannot change together: change one of them first")
		}
		return nil
	}
	t := &trials{Release: r, deadline: time.Now().Add(c.PlacementWait)}
	if err := c.checkMemoryRequest(ctx, t, now); err != nil {
		return err
	}
	if !grows && c.SpreadBy == now.spreadBy() && sameNodes(wanted, now.template) {
		return nil
	}
	err := t.place(ctx, r.Name+"-place", c.Members, "add nodes, or let members share nodes with spreadBy= first")
	if err != nil || !grows {
		return err
	}
	return t.place(ctx, r.Name+"-added", c.Members-now.Members, "add nodes with enough free CPU and memory for the new members, or lower resources.requests first")
}

// trials are the questions of one check to the scheduler. They share their time, because the job has a deadline too.
type trials struct {
	*Release
	deadline time.Time
}

// shortestTrial is the time that a trial gets even after the deadline.
const shortestTrial = 10 * time.Second

// place scales a trial up, and waits until each of its pods has a node.
func (t *trials) place(ctx context.Context, trial string, members int, remedy string) error {
	scale := func(ctx context.Context, n int) error {
		return t.API.patch(ctx, replicaSets, trial+"/scale", object{"spec": object{"replicas": n}})
	}
	if err := scale(ctx, members); err != nil {
		return err
	}
	defer func() { _ = scale(context.WithoutCancel(ctx), 0) }() // Helm deletes the pods too
	limit := max(time.Until(t.deadline).Round(time.Second), shortestTrial)
	return t.await(ctx, limit, func() (string, error) {
		all, err := t.API.listPods(ctx, "diskv/place%3D"+trial)
		return unplaced(all, members, remedy), err
	})
}

// sameNodes reports whether two pods may run on the same nodes.
func sameNodes(a, b *podSpec) bool {
	return reflect.DeepEqual(a.NodeSelector, b.NodeSelector) && reflect.DeepEqual(a.Tolerations, b.Tolerations) &&
		reflect.DeepEqual(a.Affinity.NodeAffinity, b.Affinity.NodeAffinity)
}

// unplaced describes the lack of nodes for the trial's pods, or returns an empty string.
func unplaced(trial []pod, members int, remedy string) string {
	placed, why := 0, "see kubectl get events"
	for _, p := range trial {
		switch {
		case p.Metadata.DeletionTimestamp != nil:
		case p.Spec.NodeName != "":
			placed++
		case p.condition("PodScheduled").Message != "":
			why, _, _ = strings.Cut(p.condition("PodScheduled").Message, ". ")
		}
	}
	if placed >= members {
		return ""
	}
	return fmt.Sprintf("the scheduler can place only %d of %d members (%s): %s", placed, members, why, remedy)
}

package kube

import (
	"cmp"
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
//
// The check cannot tell whether new volumes can be bound. Rules that refer to other pods get no trial, because the members would count
// against it. For larger requests, the pods request only the difference, and may get other nodes than the members. So the check can pass
// although a member's own node is too small. Under Argo CD, larger requests are not checked.
func (c *Change) CheckPlacement(ctx context.Context, r *Release, now *Installed) error {
	if c.PlacementWait == 0 {
		return nil
	}
	var trial replicaSet
	if err := r.API.get(ctx, replicaSets, r.Name+"-place", &trial); err != nil {
		return err
	}
	wanted := &trial.Spec.Template.Spec
	if !now.hasPriority(wanted.PriorityClassName) { // with a higher one, a trial could evict all members
		switch {
		case c.Members > now.Members:
			return errors.New("priorityClassName and members cannot change together: change one of them first")
		case c.SwitchesTLS(now):
			return errors.New("priorityClassName and TLS cannot change together: change one of them first")
		}
		return nil
	}
	t := &trials{Release: r, deadline: time.Now().Add(c.PlacementWait)}
	if err := c.checkNodes(ctx, t, wanted, now); err != nil {
		return err
	}
	return c.checkRequests(ctx, t, now)
}

// checkNodes runs the trials for more members, other nodes or another service account.
func (c *Change) checkNodes(ctx context.Context, t *trials, wanted *podSpec, now *Installed) error {
	grows := c.Members > now.Members
	if !grows && c.SpreadBy == now.spreadBy() && sameNodes(wanted, now.template) {
		if cmp.Or(wanted.ServiceAccountName, "default") == cmp.Or(now.template.ServiceAccountName, "default") {
			return nil
		}
		return t.place(ctx, t.Name+"-place", 1, "check serviceAccountName")
	}
	err := t.place(ctx, t.Name+"-place", c.Members, "add nodes, or let members share nodes with spreadBy= first")
	if err != nil || !grows {
		return err
	}
	return t.place(ctx, t.Name+"-added", c.Members-now.Members, "add nodes with enough free CPU and memory for the new members, or lower resources.requests first")
}

// hasPriority reports whether the members have a priority class. After a stalled rollout, pods differ from their template.
// For an empty name, Kubernetes fills in the default class of the cluster.
func (now *Installed) hasPriority(class string) bool {
	for _, p := range now.pods {
		if class != "" && p.Spec.PriorityClassName != class {
			return false
		}
	}
	return now.template.PriorityClassName == class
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
		var set replicaSet
		if err := t.API.get(ctx, replicaSets, trial, &set); err != nil {
			return "", err
		}
		for _, c := range set.Status.Conditions {
			if c.Type == "ReplicaFailure" {
				return "Kubernetes refuses such a pod (" + c.Message + "): correct the values, or create what is missing before the upgrade", nil
			}
		}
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

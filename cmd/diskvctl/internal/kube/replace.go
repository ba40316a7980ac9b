package kube

import (
	"context"
	"fmt"
	"slices"
	"time"

	"diskv/paxos"
)

// memberContainer is the name of the container of diskvd in the StatefulSet.
const memberContainer = "diskv"

// Replacement has the risks that the operator accepts with new volumes.
type Replacement struct {
	Force        bool // go on if a pod is ready, or if the other members are no majority
	AcceptUnread bool // go on if a volume cannot be read
}

// Replace gives pods new, empty volumes. Without force, the other members must be a ready majority.
// Even with force, it never takes the majority from a group that serves, nor the last copy of the data.
func (t *Tools) Replace(ctx context.Context, names []string, r Replacement) error {
	set, err := t.statefulSet(ctx)
	if err != nil {
		return err
	}
	var lost []int
	for _, name := range names {
		i, err := t.ordinal(name, set.members())
		if err != nil {
			return err
		}
		lost = append(lost, i)
	}
	all, err := t.settledPods(ctx, lost, r.Force)
	if err != nil {
		return err
	}
	ready, serving := 0, "" // the ready members that stay, and a ready one that would lose its volume
	for i, p := range all {
		switch {
		case !p.ready():
		case slices.Contains(lost, i):
			serving = t.podName(i)
		case i < set.members():
			ready++
		}
	}
	if serving != "" && !r.Force {
		return fmt.Errorf("%s is ready, so nothing was changed: if its node has just died, repeat the command in a minute", serving)
	}
	if serving != "" && ready < paxos.Quorum(set.members()) {
		return fmt.Errorf("%s is ready, and the other members are no majority, so nothing was changed: if its node has just died, repeat the command in a minute", serving)
	}
	if ready < paxos.Quorum(set.members()) && !r.Force {
		return fmt.Errorf("only %d of %d members are ready, so this volume may have the only copy of some writes, and nothing was changed:"+
			" if it is gone for good, see docs/kubernetes.md#a-majority-is-lost", ready, set.members())
	}
	if i, found := lastSurvivor(all, lost, set.members()); found && ready < paxos.Quorum(set.members()) {
		return fmt.Errorf("%s runs, and no member that would keep its volume does, so it may have the only copy of the data, and nothing was changed:"+
			" check the names with %s; if they are right, delete the claim and the pod with kubectl", t.podName(i), t.kubectl("get pods"))
	}
	if set.Spec.Replicas < set.members() {
		return fmt.Errorf("the StatefulSet has %d of %d pods, and only a pod gets a new claim: first run %s", set.Spec.Replicas, set.members(), t.command("start"))
	}
	if ready < paxos.Quorum(set.members()) {
		if err := t.checkCopies(ctx, set.members(), lost, r); err != nil {
			return err
		}
	}
	if err := t.checkStillLost(ctx, lost, all); err != nil {
		return err
	}
	old := map[int]claim{} // all are read first, so that a failure changes nothing
	for _, i := range lost {
		var c claim
		if err := t.API.getSurely(ctx, claims, t.claimName(i), &c); err != nil && !notFound(err) {
			return fmt.Errorf("nothing was changed, because the claim %s cannot be read: %w", t.claimName(i), err)
		}
		old[i] = c
	}
	for _, i := range lost {
		if p := all[i]; p != nil {
			if err := t.API.remove(ctx, pods, p.Metadata, object{"dryRun": []string{"All"}}); err != nil {
				return fmt.Errorf("nothing was changed, because the pod %s cannot be deleted: %w", t.podName(i), err)
			}
		}
	}
	for _, i := range lost {
		if err := t.freeClaim(ctx, t.claimName(i)); err != nil {
			return fmt.Errorf("no volume was changed, because a job still has the claim %s: %w", t.claimName(i), err)
		}
	}
	for _, i := range lost {
		if err := t.replace(ctx, i, old[i], t.Wait); err != nil {
			return fmt.Errorf("%w\nthe claim %s may be waiting for its deletion: repeat the command", err, t.claimName(i))
		}
		t.Printf("%s has a new claim\n", t.podName(i))
	}
	return nil
}

// nodeGrace exceeds the time for which the pods of a dead node still look ready.
const nodeGrace = time.Minute

// settledPods returns the members' pods, but waits if a lost one runs, and is ready or has only just stopped being so. It may be the
// survivor of the others. Without force, a ready one is refused anyway.
func (t *Tools) settledPods(ctx context.Context, lost []int, force bool) (map[int]*pod, error) {
	all, err := t.memberPods(ctx)
	var wait time.Duration
	for _, i := range lost {
		switch p := all[i]; {
		case p == nil || !p.runsMember():
		case !p.ready():
			wait = max(wait, time.Until(p.condition("Ready").LastTransitionTime.Add(nodeGrace)))
		case force:
			wait = nodeGrace
		}
	}
	if wait == 0 {
		return all, err
	}
	wait = min(wait, nodeGrace)
	t.Printf("waiting %v, because Kubernetes may not have noticed the death of other nodes yet\n", wait.Round(time.Second))
	if err := pause(ctx, wait); err != nil {
		return nil, err
	}
	return t.memberPods(ctx)
}

// checkStillLost returns an error if a lost member has come back since the pods were read. The look at the volumes takes minutes.
func (t *Tools) checkStillLost(ctx context.Context, lost []int, before map[int]*pod) error {
	now, err := t.memberPods(ctx)
	if err != nil {
		return err
	}
	ready := func(p *pod) bool { return p != nil && p.ready() }
	runs := func(p *pod) bool { return p != nil && p.runsMember() }
	for _, i := range lost {
		if ready(now[i]) && !ready(before[i]) || runs(now[i]) && !runs(before[i]) {
			return fmt.Errorf("%s has come back, so nothing was changed: see diskvctl status, and repeat the command for the members that are still lost", t.podName(i))
		}
	}
	return nil
}

// freeClaim deletes the pods that the jobs of earlier commands have left on a claim. On a dead node they would keep it for ever.
func (t *Tools) freeClaim(ctx context.Context, claim string) error {
	left, err := t.API.listPods(ctx, t.volumeSelector())
	if err != nil {
		return err
	}
	for _, p := range left {
		if !p.Spec.mounts(claim) {
			continue
		}
		if err := t.API.remove(ctx, pods, p.Metadata, object{"gracePeriodSeconds": 0}); err != nil {
			return err
		}
	}
	return nil
}

// lastSurvivor returns a running member among the lost ones, if no other member runs. Without a majority no pod is
// ready, so only this tells a survivor from a member whose volume is gone.
func lastSurvivor(all map[int]*pod, lost []int, members int) (survivor int, found bool) {
	for i := range members {
		if all[i] == nil || !all[i].runsMember() {
			continue
		}
		if !slices.Contains(lost, i) {
			return 0, false
		}
		survivor = i
		found = true
	}
	return survivor, found
}

// runsMember reports whether diskvd has started in the pod and still runs, as far as the pod's status shows.
func (p *pod) runsMember() bool {
	i := slices.IndexFunc(p.Status.ContainerStatuses, func(c containerStatus) bool { return c.Name == memberContainer })
	if i < 0 || p.Metadata.DeletionTimestamp != nil {
		return false
	}
	c := p.Status.ContainerStatuses[i]
	nodeIsDead := c.Ready && !p.ready() // Kubernetes then changes the pod's condition, but nobody updates its containers
	return c.State.Running != nil && c.Started && !nodeIsDead
}

// replace deletes a claim and its pod, and waits until the StatefulSet has made both again. old is zero if there is no claim.
func (r *Release) replace(ctx context.Context, i int, old claim, limit time.Duration) error {
	if old.Metadata.Name != "" {
		if err := r.API.remove(ctx, claims, old.Metadata, nil); err != nil && !notFound(err) {
			return err
		}
	}
	return r.await(ctx, limit, func() (string, error) {
		// The pod is read first. If the claim is not the new one afterwards, that pod cannot have a new volume.
		var p pod
		podErr := r.API.get(ctx, pods, r.podName(i), &p)
		var now claim
		err := r.API.get(ctx, claims, r.claimName(i), &now)
		switch {
		case err == nil && now.Metadata.UID != old.Metadata.UID:
			return "", nil
		case err != nil && !notFound(err):
			return "", err
		case notFound(podErr):
			return "the StatefulSet has not made " + r.podName(i) + " again", nil
		case podErr != nil:
			return "", podErr
		}
		// A dead node never confirms the end of its pod. If it does come back, the group ignores its old disk.
		return "the old claim " + r.claimName(i) + " is still in use", r.API.remove(ctx, pods, p.Metadata, object{"gracePeriodSeconds": 0})
	})
}

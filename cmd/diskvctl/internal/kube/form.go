package kube

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

// Empty volumes look like those of a new group, also if they only are not mounted. So a ConfigMap records that the group
// has existed, and the job orders the members to form only after it has itself changed that record from new to formed.
// That change succeeds once.

// The states of the record.
const (
	stateInstalled = "installed" // Helm has written it, and no job has seen it
	stateNew       = "new"
	stateFormed    = "formed"
)

// orderPending marks a closed record until a job has seen the group. The order may have got lost.
const orderPending = "pending"

// Sighting is what the members tell about their group.
type Sighting struct {
	Exists   bool   // some member has data, or knows that the group has run
	Obstacle string // why the members cannot form a group now; empty if they can
	Resized  []int  // the members that have started with another size of the group
}

// Group is the members, as the job that forms them sees them.
type Group interface {
	Look(ctx context.Context) Sighting
	// History returns the location of a history of this group in the archive of its members, or an empty string.
	History(ctx context.Context) (string, error)
	// Form orders the members to form the group, and returns its description.
	Form(ctx context.Context) (string, error)
}

// Forming is one run of the job that forms a group.
type Forming struct {
	*Release
	Group   Group
	Allowed bool   // the chart's value form
	Address string // of the first member

	attempt string // marks the record that this run writes, because the answer to that write can get lost
}

// archivePause is the time between two looks at an archive that prevents the forming. Requests to S3 cost money.
const archivePause = 15 * time.Second

// earlierInstallation ends the reason of a record that has closed without knowing of a group.
const earlierInstallation = " is from an earlier installation"

// byHand names the command that forms the group without the job.
func (f *Forming) byHand() string {
	return fmt.Sprintf("if the group has never had data, form it with kubectl exec -n %s %s -- diskvctl init %s", f.API.Namespace, f.podName(0), f.Address)
}

func (f *Forming) recordName() string { return f.Name + "-formed" }

// Run forms the group if it has never existed. It returns when the record says formed, and outlasts all other faults.
func (f *Forming) Run(ctx context.Context) error {
	f.attempt = rand.Text()
	var record configMap
	err := f.await(ctx, 0, func() (string, error) {
		record = configMap{}
		obstacle, err := f.advance(ctx, &record)
		if err != nil {
			return "the record " + f.recordName() + " cannot be read or written: " + err.Error(), nil
		}
		return obstacle, nil
	})
	if err != nil {
		return err
	}
	if record.Data["attempt"] == f.attempt {
		return f.order(ctx, &record)
	}
	f.explainRecord(ctx, &record)
	return nil
}

// explainRecord prints why a closed record lets nothing form, and what to do if there may never have been a group.
func (f *Forming) explainRecord(ctx context.Context, record *configMap) {
	reason := record.Data["reason"]
	doubtful := strings.HasSuffix(reason, earlierInstallation)
	switch {
	case record.Data["order"] != orderPending:
	case f.Group.Look(ctx).Exists:
		f.confirmOrder(ctx)
	default:
		reason, doubtful = "an earlier job has begun to form the group", true
	}
	f.Printf("nothing forms: the ConfigMap %s records that %s\n", f.recordName(), reason)
	if doubtful {
		f.Printf("%s\n", f.byHand())
	}
	if stuck := f.outdatedPods(ctx, (*pod).cannotStart); len(stuck) > 0 {
		f.Printf("some pods cannot start, and the rollout may never reach them: run %s\n", f.deletePods(stuck))
	}
}

// order forms the group, after this run has closed the record. It looks again, because an outage may have delayed the answer for hours.
func (f *Forming) order(ctx context.Context, record *configMap) error {
	var seen Sighting
	err := f.await(ctx, 0, func() (string, error) {
		seen = f.Group.Look(ctx)
		if seen.Exists {
			return "", nil
		}
		return cmp.Or(seen.Obstacle, f.checkWitness(ctx, record)), nil
	})
	if err != nil {
		return err
	}
	if seen.Exists {
		f.Printf("nothing forms: the members have a group already\n")
		f.confirmOrder(ctx)
		return nil
	}
	group, err := f.Group.Form(ctx)
	if err != nil {
		return fmt.Errorf("%w; the record forbids a second attempt, so see diskvctl status", err)
	}
	f.Printf("the group has formed: %s\n", group)
	f.confirmOrder(ctx)
	return nil
}

// confirmOrder records that the members have had a group. Only a hint depends on it.
func (f *Forming) confirmOrder(ctx context.Context) {
	_ = f.API.patch(ctx, configMaps, f.recordName(), object{"data": object{"order": ""}})
}

// advance reads the record, and takes the next step. It returns no obstacle once the record has its last state.
func (f *Forming) advance(ctx context.Context, record *configMap) (obstacle string, _ error) {
	err := f.API.get(ctx, configMaps, f.recordName(), record)
	switch {
	case notFound(err):
		return "the record is new", f.createRecord(ctx)
	case err == nil && record.Data["state"] == stateInstalled:
		return "the record is new", f.openRecord(ctx, record)
	case err != nil || record.Data["state"] != stateNew:
		return "", err
	case !f.Allowed:
		return f.closeRecord(ctx, record, "the chart was installed with form=false", "")
	}
	seen := f.Group.Look(ctx)
	if seen.Exists {
		return f.closeRecord(ctx, record, "the members had a group already", "")
	}
	if len(seen.Resized) > 0 {
		return "some members have started before the value members has changed, so first run " + f.deletePods(seen.Resized), nil
	}
	if seen.Obstacle != "" {
		return seen.Obstacle + f.stalledRollout(ctx), nil
	}
	history, err := f.Group.History(ctx)
	switch {
	case err != nil:
		obstacle = "the archive cannot be read, and may have a history: " + err.Error()
	case history != "":
		obstacle = "the archive has a history, " + history + ": restore it, or give a new group another archive"
	default:
		obstacle = f.checkWitness(ctx, record)
	}
	if obstacle == "" {
		return f.closeRecord(ctx, record, "the chart has formed the group", f.attempt)
	}
	_ = pause(ctx, archivePause) // the caller notices the end of ctx
	return obstacle + f.stalledRollout(ctx), nil
}

// stalledRollout returns the end of an obstacle that names the pods with an older template, or "". A rollout waits for its first pod,
// which is never ready without a group. So an upgrade that corrects a first installation reaches no other pod.
func (f *Forming) stalledRollout(ctx context.Context) string {
	old := f.outdatedPods(ctx, func(*pod) bool { return true })
	if len(old) == 0 {
		return ""
	}
	return "; the last upgrade has not reached all pods, so first run " + f.deletePods(old)
}

// outdatedPods returns the chosen members that have an older template. Only hints depend on it, so it ignores errors.
func (f *Forming) outdatedPods(ctx context.Context, choose func(*pod) bool) (old []int) {
	set, err := f.statefulSet(ctx)
	if err != nil || set.Status.UpdateRevision == "" {
		return nil
	}
	all, _ := f.memberPods(ctx)
	for i := range set.members() {
		if p := all[i]; p != nil && p.Metadata.Labels["controller-revision-hash"] != set.Status.UpdateRevision && choose(p) {
			old = append(old, i)
		}
	}
	return old
}

// cannotStart reports whether the kubelet has failed to start the member of a pod, as with a wrong image.
func (p *pod) cannotStart() bool {
	return slices.ContainsFunc(p.Status.ContainerStatuses, func(c containerStatus) bool {
		return c.Name == memberContainer && c.State.Waiting != nil && c.State.Waiting.Reason != "ContainerCreating"
	})
}

// deletePods returns the command that restarts some members.
func (f *Forming) deletePods(ordinals []int) string {
	words := "delete pod"
	for _, i := range ordinals {
		words += " " + f.podName(i)
	}
	return f.kubectl(words)
}

// createRecord writes the first record, unless another job has written a different one.
func (f *Forming) createRecord(ctx context.Context) error {
	data, err := f.firstRecord(ctx)
	if err != nil {
		return err
	}
	// The record has no label and no owner, so that no tool prunes it. Unlike a POST, an apply needs only the right to this one
	// name. It cannot change a field of another manager.
	record := object{"apiVersion": "v1", "kind": "ConfigMap", "metadata": object{"name": f.recordName()}, "data": data}
	path := f.API.path(configMaps, fmt.Sprintf("/%s?fieldManager=%s-%s", f.recordName(), fieldManager, data["state"]))
	return f.API.do(ctx, http.MethodPatch, path, applyPatch, record, nil)
}

// openRecord is createRecord for a record that Helm has left.
func (f *Forming) openRecord(ctx context.Context, record *configMap) error {
	data, err := f.firstRecord(ctx)
	if err != nil {
		return err
	}
	return f.changeRecord(ctx, record, data)
}

// firstRecord returns the data of the record before any look at the members.
func (f *Forming) firstRecord(ctx context.Context) (object, error) {
	found, err := f.installation(ctx)
	if err != nil {
		return nil, err
	}
	older, err := f.olderObject(ctx, found)
	if older != "" {
		return object{"state": stateFormed, "reason": older + earlierInstallation}, err
	}
	return object{"state": stateNew, "statefulSet": found.set.UID}, err
}

// closeRecord changes the record to formed.
func (f *Forming) closeRecord(ctx context.Context, record *configMap, reason, attempt string) (obstacle string, _ error) {
	data := object{"state": stateFormed, "reason": reason, "attempt": attempt}
	if attempt != "" {
		data["order"] = orderPending
	}
	return "the record changes", f.changeRecord(ctx, record, data)
}

// changeRecord fails if the record has changed since it was read.
func (f *Forming) changeRecord(ctx context.Context, record *configMap, data object) error {
	return f.API.patch(ctx, configMaps, f.recordName(), object{
		"metadata": object{"resourceVersion": record.Metadata.ResourceVersion},
		"data":     data,
	})
}

package kube

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/survivor"
	"diskv/paxos"
)

// Pods tell little about their volumes while the group is down. So the commands that start members or delete volumes
// read those first.

// lookPatience bounds the wait for a job on a volume that the operator believes to be lost.
const lookPatience = 30 * time.Second

// reading is the result of a look at one volume. Its content is zero after an error.
type reading struct {
	Content
	err error
	// untried means that err says nothing about the volume, as when the job lacked its image or its memory, or was slow to start.
	untried bool
	// starting means that a node was still preparing the job. A volume that attaches slowly looks like one that never will.
	starting bool
}

// look reads the volumes of all members, and outlasts those that it cannot read. A claim without a volume is empty.
// The jobs on doubted volumes get less time, unless they are about to start and r wants their result.
func (t *Tools) look(ctx context.Context, members int, doubted []int, r Replacement) ([]reading, error) {
	running, err := t.memberPods(ctx)
	if err != nil {
		return nil, err
	}
	all, surveys := make([]reading, members), make([]*job, members)
	for i := range all {
		var c claim
		if err := t.API.getSurely(ctx, claims, t.claimName(i), &c); err != nil && !notFound(err) {
			return nil, err
		}
		if c.Spec.VolumeName == "" {
			all[i].Unfit = "it has no volume"
			continue
		}
		v := volume{claim: t.claimName(i)}
		if p := running[i]; p != nil {
			v.node = p.Spec.NodeName
		}
		work := surveyTask(v)
		if slices.Contains(doubted, i) {
			work.patience = lookPatience
		}
		surveys[i], err = t.submit(ctx, work)
		if err != nil {
			return nil, err
		}
		defer t.endSurvey(ctx, surveys[i])
	}
	for i, j := range surveys {
		if j == nil {
			continue
		}
		all[i] = t.readSurvey(ctx, j)
		if all[i].starting && t.startLimit(j) != t.Wait && !r.AcceptUnread {
			j.patience = 0
			all[i] = t.readSurvey(ctx, j)
		}
	}
	for i, j := range surveys {
		if all[i].err != nil && !all[i].untried && t.hasRevived(ctx, j) {
			j.patience = 0
			all[i] = t.readSurvey(ctx, j)
		}
	}
	return all, context.Cause(ctx)
}

// hasRevived reports whether a failed survey no longer points to a lost volume. Its node may return during the wait for another one.
func (t *Tools) hasRevived(ctx context.Context, j *job) bool {
	left, err := t.API.listPods(ctx, j.selector())
	return err != nil || len(left) > 0 && !left[0].blamesVolume()
}

func (t *Tools) readSurvey(ctx context.Context, j *job) (r reading) {
	var out bytes.Buffer
	if err := t.collect(ctx, j, &out); err != nil {
		left, _ := t.API.listPods(ctx, j.selector())
		r.err = explain(j, err, out.String())
		r.untried = fromServer(err) || len(left) == 0 || !left[0].blamesVolume()
		r.starting = len(left) > 0 && left[0].tool().Waiting != nil && left[0].tool().Waiting.Reason == "ContainerCreating"
		return r
	}
	r.err = t.decodeOutput(out.String(), &r.Content)
	r.untried = r.err != nil
	return r
}

// blamesVolume reports whether the pod of a failed survey points to a lost volume: the volume's node is out
// of reach, or the tool has failed on it.
func (p *pod) blamesVolume() bool {
	state := p.tool()
	switch {
	case state.Terminated != nil:
		return state.Terminated.ExitCode == cli.ExitFailure && state.Terminated.Reason != "OOMKilled"
	case state.Running != nil || state.Waiting != nil || p.Status.Phase == "Failed":
		return false
	}
	why := p.condition("PodScheduled").Message
	return !slices.ContainsFunc(passingObstacles, func(words string) bool { return strings.Contains(why, words) })
}

// passingObstacles are the scheduler's words for a node that is full, cordoned or briefly unfit, and for a pod that is held back.
var passingObstacles = []string{"Insufficient", "Too many pods", "unschedulable", "scheduling gates", "-pressure", "network-unavailable"}

// endSurvey deletes a job that only reads. A dead node would never confirm the end of its pod, which would keep the claim in use.
func (t *Tools) endSurvey(ctx context.Context, j *job) {
	left, _ := t.API.listPods(ctx, j.selector()) // discard reports an unreachable server
	t.discard(ctx, j)
	for _, p := range left {
		if p.tool().Terminated == nil {
			_ = t.API.remove(ctx, pods, p.Metadata, object{"gracePeriodSeconds": 0})
		}
	}
}

// checkOneGroup prints the state that the members will serve. It returns an error for a mixture of states.
func (t *Tools) checkOneGroup(ctx context.Context) error {
	set, err := t.statefulSet(ctx)
	if err != nil {
		return err
	}
	all, err := t.look(ctx, set.members(), nil, Replacement{})
	if err != nil {
		return err
	}
	var clusters, described, empty []string
	var unread error
	restored, hasRun := 0, false
	for i, r := range all {
		if r.err != nil {
			unread = errors.Join(unread, r.err)
			continue
		}
		if r.Cluster == "" {
			empty = append(empty, t.podName(i))
		}
		described = append(described, t.podName(i)+" has "+r.describe())
		if r.Cluster != "" && !slices.Contains(clusters, r.Cluster) {
			clusters = append(clusters, r.Cluster)
		}
		if r.Restored {
			restored++
		}
		hasRun = hasRun || r.Cluster != "" && !r.Restored
	}
	if len(clusters) > 1 || restored > 0 && restored < len(described) && !hasRun {
		return t.mixtureError(all, described, unread)
	}
	if len(described) < paxos.Quorum(len(all)) {
		return fmt.Errorf("%w\nmost volumes were not read, and a restore may have changed them: repeat the command when their jobs can run;"+
			" add --force only if they are lost for good, end its wait with Ctrl-C, and see docs/kubernetes.md#a-majority-is-lost", unread)
	}
	if unread != nil && restored == len(described) { // a restored group waits for all its members
		return fmt.Errorf("%w\nof the other volumes, %s\n%s", unread, strings.Join(described, "; "), t.replaceAfterStart())
	}
	if unread != nil {
		return fmt.Errorf("%w\nof the other volumes, %s\nif that volume is lost, add --force to start the members with that data", unread, strings.Join(described, "; "))
	}
	switch {
	case restored == len(all):
		t.Printf("all volumes have the restored data, as the new cluster %s; the old group is gone\n", clusters[0])
	case len(clusters) == 1:
		t.Printf("the volumes have the data with which the cluster %s has stopped\n", clusters[0])
	default:
		t.Printf("no volume has data\n")
	}
	t.settleAttempt(ctx, restored > 0 || set.Spec.Replicas > 0) // members that run may have begun with restored data
	if len(clusters) > 0 && len(empty) > 0 {
		t.Printf("these members have no data: %s\n", strings.Join(empty, ", "))
	}
	return nil
}

// mixtureError describes volumes with different states. A restore needs all volumes, and only a running pod gets a new one.
func (t *Tools) mixtureError(all []reading, described []string, unread error) error {
	err := fmt.Errorf("the volumes have different states (%s): repeat the recovery, or the restore with another --label", strings.Join(described, "; "))
	if unread != nil {
		return fmt.Errorf("%w\n%w\n%s", err, unread, t.replaceAfterStart())
	}
	if changed := t.changedMinority(all); len(changed) > 0 {
		return fmt.Errorf("%w\nor go back to the old group, which a majority still has: run %s, end its wait with Ctrl-C, and run %s",
			err, t.command("start --force"), t.command("replace "+strings.Join(changed, " ")))
	}
	return err
}

// changedMinority returns the pods with restored data, if a majority has sound data of one other cluster.
func (t *Tools) changedMinority(all []reading) (changed []string) {
	var old []string
	for i, r := range all {
		switch {
		case r.Restored:
			changed = append(changed, t.podName(i))
		case r.Sound():
			old = append(old, r.Cluster)
		}
	}
	if len(old) < paxos.Quorum(len(all)) || len(slices.Compact(old)) > 1 {
		return nil
	}
	return changed
}

// replaceAfterStart returns the advice for a lost volume of a stopped group that cannot serve without it.
func (t *Tools) replaceAfterStart() string {
	return fmt.Sprintf("if that volume is lost, first keep the clients away, run %s, end its wait with Ctrl-C, and run %s;"+
		" if the members do not become ready then, repeat the restore or the recovery", t.command("start --force"), t.command("replace POD --force --accept-unread"))
}

func (c *Content) describe() string {
	switch {
	case c.Restored:
		return "restored data of the cluster " + c.Cluster
	case c.Cluster != "":
		return "the cluster " + c.Cluster
	}
	return "no data"
}

// mayHaveData reports whether a volume may be a copy of the group's data.
func (r *reading) mayHaveData() bool { return r.err != nil || r.Unfit == "" || r.Damaged || r.Restored }

// keepsRestore reports whether restored data stays in place of a lost volume. One copy is enough for a recovery, but a volume that
// can be read goes only if a majority has the same data.
func keepsRestore(all []reading, lost []int, gone reading) bool {
	copies := 0
	for i, r := range all {
		if r.Restored && !slices.Contains(lost, i) && (gone.err != nil || gone.Restored && gone.Cluster == r.Cluster) {
			copies++
		}
	}
	return copies >= paxos.Quorum(len(all)) || copies > 0 && gone.err != nil
}

// checkCopies returns an error if the lost volumes may have writes that no other one has.
func (t *Tools) checkCopies(ctx context.Context, members int, lost []int, risks Replacement) error {
	all, err := t.look(ctx, members, lost, risks)
	if err != nil {
		return err
	}
	var logs []survivor.Log // those that stay come first, so they win a tie
	var owners []int
	for _, goes := range []bool{false, true} {
		for i, r := range all {
			if r.err == nil && slices.Contains(lost, i) == goes {
				logs = append(logs, r.Log)
				owners = append(owners, i)
			}
		}
	}
	advice := "nothing was changed: check the names with " + t.kubectl("get pods") + "; if they are right, delete the claim and the pod with kubectl"
	for _, i := range lost {
		if all[i].err != nil && !risks.AcceptUnread { // a network volume outlives its node
			return fmt.Errorf("%w\nthe volume of %s was not read, and may have the newest data, so nothing was changed:"+
				" repeat the command when its node answers and the job can run; if the volume is gone for good, add --accept-unread", all[i].err, t.podName(i))
		}
	}
	best, err := survivor.Choose(logs)
	if err != nil && best.Index >= 0 {
		return fmt.Errorf("%w, so %s", err, advice)
	}
	if best.Index >= 0 && slices.Contains(lost, owners[best.Index]) {
		return fmt.Errorf("the volume of %s has the newest data, so %s", t.podName(owners[best.Index]), advice)
	}
	if i, doubtful := survivor.Doubtful(logs, best); doubtful && slices.Contains(lost, owners[i]) {
		return fmt.Errorf("the volume of %s %s, so %s", t.podName(owners[i]), survivor.Doubt, advice)
	}
	for _, i := range lost {
		if best.Index >= 0 && logs[best.Index].LacksValues != "" && all[i].err == nil && all[i].Unfit == "" {
			return fmt.Errorf("the volume of %s may have the only copy of the values that %s lacks, so %s", t.podName(i), t.podName(owners[best.Index]), advice)
		}
		if best.Index < 0 && all[i].mayHaveData() && !keepsRestore(all, lost, all[i]) {
			return fmt.Errorf("no other volume has readable data, and that of %s may have the only copy, so %s", t.podName(i), advice)
		}
	}
	for _, i := range lost {
		if all[i].Damaged && !risks.AcceptUnread {
			return fmt.Errorf("the damaged volume of %s may have the newest data, so nothing was changed: repair its storage, or restore a backup;"+
				" to lose those writes, add --accept-unread", t.podName(i))
		}
	}
	for _, i := range lost {
		if all[i].err != nil {
			t.Printf("warning: the volume of %s cannot be read, and may have had later writes: %s\n", t.podName(i), cli.Escape(all[i].err.Error()))
		}
	}
	return nil
}

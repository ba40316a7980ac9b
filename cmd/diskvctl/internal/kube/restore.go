package kube

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Restore is a return of the whole group to a moment of a backup.
type Restore struct {
	From, At, Label string
	Flags           []string // more flags of diskvctl restore
	Apply           bool     // false: only check
}

// restored is the JSON output of diskvctl restore, with or without --check.
type restored struct {
	Slot, Mark     uint64
	Time           time.Time
	Holds, Cluster string
	Notes          []string
}

func (r *restored) moment() string {
	return fmt.Sprintf("slot %d (%s)", r.Slot, r.Time.UTC().Format(time.RFC3339))
}

// Restore checks a restore while the group serves. Then it stops the members, restores their volumes, and starts them.
func (t *Tools) Restore(ctx context.Context, r Restore) error {
	volumes, err := t.volumes(ctx)
	if err != nil {
		return err
	}
	checked, err := t.restoreAll(ctx, r, volumes, true)
	if err != nil {
		return fmt.Errorf("nothing was changed, because the check has failed: %w", err)
	}
	if err := t.checkLabel(ctx, &checked[0], r.Label); err != nil {
		return err
	}
	if err := t.checkRequests(ctx, volumes, 1); err != nil {
		return err
	}
	t.Printf("%s can be restored to all volumes\n", checked[0].moment())
	if !r.Apply {
		t.Printf("nothing was changed; to stop the group and drop all later writes, add --yes\n")
		return nil
	}
	switch { // each job would read "1h ago" as another moment
	case checked[0].Mark != 0:
		r.At = strconv.FormatUint(checked[0].Mark, 10)
	case !strings.EqualFold(r.At, "end"): // the archive grows until the stop
		r.At = strconv.FormatUint(checked[0].Slot, 10)
	}
	if err := t.noteRestore(ctx, restoreName(&checked[0], r.Label), unfinished); err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	if err := t.freeVolumes(ctx); err != nil {
		return fmt.Errorf("%w; no volume was changed, and this resumes the group: %s", err, t.command("start"))
	}
	done, err := t.restoreAll(ctx, r, volumes, false)
	if err == nil && slices.ContainsFunc(done, func(other restored) bool { return other.Cluster != done[0].Cluster }) {
		err = errors.New("the volumes have got different states: give an exact --at, and --users-at")
	}
	if err != nil {
		return fmt.Errorf("%w\nthe members stay stopped: repeat the command with another --label; "+
			"or give up with this one, which tells what the volumes have: %s", err, t.command("start"))
	}
	t.Printf("restored %s: %s, as the new cluster %s\n", done[0].moment(), done[0].Holds, done[0].Cluster)
	for _, note := range done[0].Notes {
		t.Printf("note: %s\n", note)
	}
	if err := t.noteRestore(ctx, restoreName(&done[0], r.Label), ""); err != nil { // with --at end, the moment may be later than that of the check
		t.Printf("warning: the check of a later restore may not know that this label is used: %v\n", err)
	}
	return t.Start(ctx)
}

// restoreAll runs diskvctl restore on each volume.
func (t *Tools) restoreAll(ctx context.Context, r Restore, volumes []volume, check bool) ([]restored, error) {
	var all []task
	for i, v := range volumes {
		work := task{claim: v.claim, answers: true, command: append([]string{
			"diskvctl", "restore", "--json", "--dir=" + dataDir, "--index=" + strconv.Itoa(i), "--members=" + strconv.Itoa(len(volumes)),
			"--from=" + r.From, "--at=" + r.At, "--label=" + r.Label,
		}, r.Flags...)}
		if check {
			work.command = append(work.command, "--check")
			work.node = v.node
			work.small = true
		}
		all = append(all, work)
	}
	outputs, err := t.runAll(ctx, all)
	if err != nil {
		return nil, err
	}
	results := make([]restored, len(outputs))
	for i, output := range outputs {
		if err := t.decodeOutput(output, &results[i]); err != nil {
			return nil, err
		}
	}
	return results, nil
}

// volume is the claim of a member, and the node that has mounted it, if any.
type volume struct{ claim, node string }

// volumes returns those of all members. Each must be bound: jobs do not spread, so they could bind two on one node.
func (t *Tools) volumes(ctx context.Context) ([]volume, error) {
	set, err := t.statefulSet(ctx)
	if err != nil {
		return nil, err
	}
	all := make([]volume, set.members())
	err = t.await(ctx, t.Wait, func() (string, error) {
		running, err := t.memberPods(ctx)
		if err != nil {
			return "", err
		}
		for i := range all {
			var c claim
			err := t.API.get(ctx, claims, t.claimName(i), &c)
			if err != nil && !notFound(err) {
				return "", err
			}
			if c.Spec.VolumeName == "" {
				return fmt.Sprintf("the claim %s has no volume: see %s", t.claimName(i), t.kubectl("describe pod "+t.podName(i))), nil
			}
			all[i] = volume{claim: t.claimName(i)}
			if p := running[i]; p != nil {
				all[i].node = p.Spec.NodeName
			}
		}
		return "", nil
	})
	return all, err
}

// checkRequests tries the requests that follow the stop of the members, without their effects. Some jobs must run together then.
func (t *Tools) checkRequests(ctx context.Context, volumes []volume, together int) error {
	err := t.tryRequests(ctx, volumes[0])
	if err == nil {
		err = t.checkQuotas(ctx, together)
	}
	if err != nil {
		return fmt.Errorf("nothing was changed, because a request after the stop of the members would fail: %w", err)
	}
	return nil
}

func (t *Tools) tryRequests(ctx context.Context, v volume) error {
	set, err := t.statefulSet(ctx)
	if err != nil {
		return err
	}
	same := object{"spec": object{"replicas": set.Spec.Replicas}}
	if err := t.API.do(ctx, http.MethodPatch, t.API.path(statefulSets, "/"+t.Name+"?dryRun=All"), mergePatch, same, nil); err != nil {
		return err
	}
	if _, err := t.volumeJobs(ctx); err != nil {
		return err
	}
	j, err := t.create(ctx, task{claim: v.claim, command: []string{"diskvctl", "version"}}, "?dryRun=All")
	if err != nil {
		return err
	}
	return t.API.remove(ctx, jobs, j.meta, object{"dryRun": []string{"All"}})
}

// freeVolumes stops the members, and the jobs that an interrupted command has left on their volumes.
func (t *Tools) freeVolumes(ctx context.Context) error {
	if err := t.stop(ctx, t.Wait); err != nil {
		return err
	}
	return t.endVolumeJobs(ctx)
}

// Resume starts the members after a restore that was given up. It first ends the jobs of that restore: they outlive an
// interrupted command, and would replace the data that the operator now wants to keep. Without force, it then reads the volumes.
func (t *Tools) Resume(ctx context.Context, force bool) error {
	if _, err := t.statefulSet(ctx); err != nil {
		return fmt.Errorf("no member was started: %w", err)
	}
	if err := t.endVolumeJobs(ctx); err != nil {
		return fmt.Errorf("no member was started: %w", err)
	}
	if force { // once the members have run, their volumes no longer show a restore
		t.settleAttempt(ctx, true)
	} else if err := t.checkOneGroup(ctx); err != nil {
		return fmt.Errorf("no member was started: %w", err)
	}
	return t.Start(ctx)
}

func (t *Tools) volumeSelector() string { return volumeLabel + "%3D" + t.Name }

// volumeJobs returns the jobs that mount the volume of a member.
func (t *Tools) volumeJobs(ctx context.Context) ([]struct{ Metadata metadata }, error) {
	var list struct{ Items []struct{ Metadata metadata } }
	err := t.API.do(ctx, http.MethodGet, t.API.path(jobs, "?labelSelector="+t.volumeSelector()), "", nil, &list)
	return list.Items, err
}

// endVolumeJobs deletes the jobs that mount the volume of a member, and waits until their pods are gone.
func (t *Tools) endVolumeJobs(ctx context.Context) error {
	left, err := t.volumeJobs(ctx)
	if err != nil {
		return err
	}
	for _, j := range left {
		if err := t.API.remove(ctx, jobs, j.Metadata, nil); err != nil { // deleting a collection needs a rarer right
			return err
		}
	}
	return t.await(ctx, t.Wait, func() (string, error) {
		all, err := t.API.listPods(ctx, t.volumeSelector())
		if i := slices.IndexFunc(all, func(p pod) bool { return p.tool().Terminated == nil && p.Status.Phase != "Failed" }); i >= 0 {
			name := all[i].Metadata.Name
			return "the pod " + name + " still has the volume of a member; if its node is dead, run " + t.kubectl("delete pod --force "+name), nil
		}
		return "", err
	})
}

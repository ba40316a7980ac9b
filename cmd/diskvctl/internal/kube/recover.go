package kube

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"strconv"
	"strings"
)

// Recovery is the start of a new group with the data of one member, after a majority has lost its volumes.
type Recovery struct {
	Survivor string // a pod; empty: the best one
	Apply    bool   // false: only name the survivor
	Force    bool   // go on although a majority has its data
	Losses
}

// Losses are those that the operator accepts, beyond the writes that the survivor has never received.
type Losses struct {
	AcceptSuspect     bool // go on if the survivor's log is suspect
	DropDamagedValues bool // leave out the keys whose values it cannot read
}

// Recover reads the logs of all volumes, and begins a new group with the best one. The survivor's volume changes last,
// and has the initial snapshot by then. So an interrupted recovery can be repeated.
func (t *Tools) Recover(ctx context.Context, r Recovery) error {
	if err := t.checkDown(ctx); err != nil {
		return err
	}
	if err := t.endEarlierRun(ctx, r.Apply); err != nil {
		return err
	}
	volumes, err := t.volumes(ctx)
	if err != nil {
		return err
	}
	contents, err := t.survey(ctx, volumes)
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	if interrupted(contents) {
		return t.resumeRecovery(ctx, volumes, contents, r.Apply)
	}
	chosen, err := t.chooseSurvivor(contents, r)
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	if err := t.checkRequests(ctx, volumes, min(len(volumes), 2)); err != nil { // the offer, and a job that takes it
		return err
	}
	if !r.Apply {
		t.Printf("nothing was changed; to begin a new group with the data of %s, add --yes\n", t.podName(chosen))
		return nil
	}
	err = t.freeVolumes(ctx)
	if err == nil && r.Force {
		chosen, err = t.chooseAgain(ctx, volumes, r)
	}
	if err != nil {
		return fmt.Errorf("%w\nthe members stay stopped: repeat the command", err)
	}
	err = t.copySurvivor(ctx, volumes, chosen, r.Losses)
	if err == nil {
		_, err = t.runAll(ctx, []task{installTask(volumes, chosen)})
	}
	if err != nil {
		return fmt.Errorf("%w\nthe members stay stopped: repeat the command with --survivor %s, or with another survivor if its data does not load", err, t.podName(chosen))
	}
	t.Printf("all volumes have the data of %s, as a new group\n", t.podName(chosen))
	return t.Start(ctx)
}

// chooseAgain chooses the survivor among stopped members. An intact majority may have acknowledged writes since the first survey.
func (t *Tools) chooseAgain(ctx context.Context, volumes []volume, r Recovery) (int, error) {
	contents, err := t.survey(ctx, volumes)
	if err != nil {
		return 0, err
	}
	return t.chooseSurvivor(contents, r)
}

// endEarlierRun ends the jobs of an interrupted run. Its offer never ends by itself, and a volume attaches to one node only.
func (t *Tools) endEarlierRun(ctx context.Context, apply bool) error {
	set, err := t.statefulSet(ctx)
	if err != nil || set.Spec.Replicas > 0 {
		return err
	}
	if apply {
		return t.endVolumeJobs(ctx)
	}
	left, err := t.volumeJobs(ctx)
	if len(left) > 0 {
		t.Printf("the job %s of an earlier run may keep this one from reading a volume; --yes ends it\n", left[0].Metadata.Name)
	}
	return err
}

// checkDown returns an error if the group serves.
func (t *Tools) checkDown(ctx context.Context) error {
	all, err := t.memberPods(ctx)
	for _, p := range all {
		if p.ready() {
			return fmt.Errorf("%s is ready, so the group serves, and needs no recovery", p.Metadata.Name)
		}
	}
	return err
}

// resumeRecovery lets the volumes that lack the new group install the snapshot that they have.
func (t *Tools) resumeRecovery(ctx context.Context, volumes []volume, contents []Content, apply bool) error {
	t.Printf("an earlier run has given all volumes the data of a new group\n")
	if !apply {
		t.Printf("nothing was changed; to finish that run, add --yes\n")
		return nil
	}
	var rest []task
	for i := range contents {
		if !contents[i].Restored {
			rest = append(rest, installTask(volumes, i))
		}
	}
	err := t.freeVolumes(ctx)
	if err == nil {
		_, err = t.runAll(ctx, rest)
	}
	if err != nil {
		return fmt.Errorf("%w\nthe members stay stopped: repeat the command", err)
	}
	return t.Start(ctx)
}

// jobCommand returns the command line of one of the commands that are only for jobs.
func jobCommand(words ...string) []string {
	return append([]string{"diskvctl", "kubernetes", "job"}, words...)
}

func installTask(volumes []volume, i int, flags ...string) task {
	return task{claim: volumes[i].claim, command: append(jobCommand("install", "--dir="+dataDir, "--index="+strconv.Itoa(i)), flags...)}
}

// copySurvivor lets one job offer the survivor's data, and one for each other volume install it.
func (t *Tools) copySurvivor(ctx context.Context, volumes []volume, survivor int, accepted Losses) error {
	nonce := "--nonce=" + rand.Text()
	offer, err := t.submit(ctx, task{
		claim: volumes[survivor].claim, port: HandoverPort,
		command: jobCommand("offer", "--dir="+dataDir, "--members="+strconv.Itoa(len(volumes)),
			"--accept-suspect="+strconv.FormatBool(accepted.AcceptSuspect), "--drop-damaged-values="+strconv.FormatBool(accepted.DropDamagedValues), nonce),
	})
	if err != nil {
		return err
	}
	address, err := t.awaitOffer(ctx, offer)
	if err != nil {
		t.leave(ctx, offer, err)
		return err
	}
	var others []task
	for i := range volumes {
		if i != survivor {
			others = append(others, installTask(volumes, i, "--from="+address, nonce))
		}
	}
	_, err = t.runAll(ctx, others)
	t.leave(ctx, offer, err)
	if err != nil {
		return err
	}
	return t.endVolumeJobs(ctx)
}

// awaitOffer returns the address of a job, once it listens. It prints the output of the job, which names any dropped keys.
func (t *Tools) awaitOffer(ctx context.Context, offer *job) (string, error) {
	if _, err := t.awaitPod(ctx, offer, t.Wait, notStarted); err != nil {
		return "", err
	}
	p, err := t.awaitPod(ctx, offer, 0, func(p *pod) string {
		if p.ready() || p.lostNode() {
			return ""
		}
		return "a job reads the data of " + strings.TrimPrefix(offer.claim, "data-")
	})
	if err != nil {
		return "", err
	}
	var out bytes.Buffer
	if p.tool().Terminated != nil {
		_ = t.finish(ctx, offer, &out) // the output has the reason
		return "", fmt.Errorf("%s: the job has ended (%s): %s", offer.claim, p.tool().Terminated.Reason, strings.TrimSpace(out.String()))
	}
	if !p.ready() {
		return "", fmt.Errorf("%s: %s", offer.claim, notStarted(p))
	}
	log := &resumed{out: &out}
	if err := t.API.retry(ctx, func() error { return t.copyLog(ctx, p, log, false) }); err != nil {
		return "", err
	}
	t.Printf("%s", out.String())
	return net.JoinHostPort(p.Status.PodIP, strconv.Itoa(HandoverPort)), nil
}

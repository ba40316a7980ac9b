package kube

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
)

// Survivor is the member whose data begins a new group. It is the JSON output of the job that asks the members.
type Survivor struct {
	Index int   `json:"index"`
	Slot  int64 `json:"slot"`
}

// Recover begins a new group with the data of one member, after a majority has lost its volumes. With an empty name it
// asks the members for the best one. The survivor's volume changes last, so an interrupted recovery can be repeated.
func (t *Tools) Recover(ctx context.Context, name string, apply bool) error {
	volumes, err := t.volumes(ctx)
	if err != nil {
		return err
	}
	survivor, err := t.chooseSurvivor(ctx, name, len(volumes))
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	if !apply {
		t.Printf("nothing was changed; to begin a new group with the data of %s, add --yes\n", t.podName(survivor))
		return nil
	}
	err = t.freeVolumes(ctx)
	if err == nil {
		err = t.copySurvivor(ctx, volumes, survivor)
	}
	if err != nil {
		return fmt.Errorf("%w\nthe members stay stopped: repeat the command with --survivor %s", err, t.podName(survivor))
	}
	_, err = t.runAll(ctx, []task{installTask(volumes, survivor)})
	if err != nil {
		return fmt.Errorf("%w\nthe members stay stopped, and only the volume of %s lacks the new group: repeat the command with --survivor %[2]s", err, t.podName(survivor))
	}
	t.Printf("all volumes have the data of %s, as a new group\n", t.podName(survivor))
	return t.Start(ctx)
}

func (t *Tools) chooseSurvivor(ctx context.Context, name string, members int) (int, error) {
	if name != "" {
		return t.namedSurvivor(ctx, name, members)
	}
	outputs, err := t.runAll(ctx, []task{{command: jobCommand("survivor", "--members="+strconv.Itoa(members)), small: true}})
	if err != nil {
		return 0, err
	}
	var s Survivor
	if err := t.decodeOutput(outputs[0], &s); err != nil {
		return 0, err
	}
	t.Printf("the survivor %s has all slots up to %d; later writes are lost\n", t.podName(s.Index), s.Slot)
	return s.Index, nil
}

// namedSurvivor returns the ordinal of the operator's choice, unless the group serves.
func (t *Tools) namedSurvivor(ctx context.Context, name string, members int) (int, error) {
	all, err := t.memberPods(ctx)
	if err != nil {
		return 0, err
	}
	for _, p := range all {
		if p.ready() {
			return 0, fmt.Errorf("%s is ready, so the group serves, and needs no recovery", p.Metadata.Name)
		}
	}
	return t.ordinal(name, members)
}

// jobCommand returns the command line of one of the commands that are only for jobs.
func jobCommand(words ...string) []string {
	return append([]string{"diskvctl", "kubernetes", "job"}, words...)
}

func installTask(volumes []volume, i int, flags ...string) task {
	return task{claim: volumes[i].claim, command: append(jobCommand("install", "--dir="+dataDir, "--index="+strconv.Itoa(i)), flags...)}
}

// copySurvivor lets one job offer the survivor's data, and one for each other volume install it.
func (t *Tools) copySurvivor(ctx context.Context, volumes []volume, survivor int) error {
	nonce := "--nonce=" + rand.Text()
	offer, err := t.submit(ctx, task{
		claim: volumes[survivor].claim, port: HandoverPort,
		command: jobCommand("offer", "--dir="+dataDir, "--members="+strconv.Itoa(len(volumes)), nonce),
	})
	if err != nil {
		return err
	}
	address, err := t.awaitOffer(ctx, offer)
	if err != nil {
		t.discard(ctx, offer)
		return err
	}
	var others []task
	for i := range volumes {
		if i != survivor {
			others = append(others, installTask(volumes, i, "--from="+address, nonce))
		}
	}
	_, err = t.runAll(ctx, others)
	t.discard(ctx, offer)
	if err != nil {
		return err
	}
	return t.endVolumeJobs(ctx)
}

// awaitOffer returns the address of a job, once it listens.
func (t *Tools) awaitOffer(ctx context.Context, offer *job) (string, error) {
	if _, err := t.awaitPod(ctx, offer, t.Wait, notStarted); err != nil {
		return "", err
	}
	p, err := t.awaitPod(ctx, offer, 0, func(p *pod) string {
		if p.ready() {
			return ""
		}
		return "a job reads the data of " + strings.TrimPrefix(offer.claim, "data-")
	})
	if err != nil {
		return "", err
	}
	if p.tool().Terminated != nil {
		var out bytes.Buffer
		_ = t.finish(ctx, offer, &out) // the output has the reason
		return "", fmt.Errorf("%s: the job has ended (%s): %s", offer.claim, p.tool().Terminated.Reason, strings.TrimSpace(out.String()))
	}
	return net.JoinHostPort(p.Status.PodIP, strconv.Itoa(HandoverPort)), t.printWarnings(ctx, p)
}

// printWarnings prints what a job has written so far. Only the job on the survivor's volume can tell a suspect log.
func (t *Tools) printWarnings(ctx context.Context, p *pod) error {
	stream, err := t.API.open(ctx, http.MethodGet, t.API.path(pods, "/"+p.Metadata.Name+"/log?container="+toolContainer), "", nil)
	if err != nil {
		return err
	}
	defer stream.Close()
	warnings, err := io.ReadAll(stream)
	t.Printf("%s", warnings)
	return err
}

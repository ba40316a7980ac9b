package kube

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"diskv/internal/cli"
)

// Tools runs programs in jobs, from the template that the chart keeps in a ConfigMap.
type Tools struct {
	*Release
	KeySecret string        // the Secret with the private key of the backups, or empty
	Memory    string        // the memory limit of a job, or empty for that of the chart
	Wait      time.Duration // for the start or the end of a pod
}

const (
	toolContainer = "tool"
	keyName       = "backup.key"
	keyDir        = "/etc/diskv/key"
	dataDir       = "/data"
	// volumeLabel marks the jobs that mount the volume of a member.
	volumeLabel = "diskv/volume"
)

// task is the work of one job.
type task struct {
	command []string
	claim   string // the volume to mount, if any
	node    string // empty: the scheduler chooses
	small   bool   // it reserves little memory, so it fits beside a member
	port    int    // if not 0, the pod is ready when it listens there
}

// job is a task that has been submitted.
type job struct {
	task
	meta metadata
}

// Run runs a command, and copies its output. The error has its exit status.
func (t *Tools) Run(ctx context.Context, command []string, out io.Writer) error {
	return t.run(ctx, task{command: command}, out)
}

// RunSmall is Run for a command that needs little memory.
func (t *Tools) RunSmall(ctx context.Context, command []string, out io.Writer) error {
	return t.run(ctx, task{command: command, small: true}, out)
}

func (t *Tools) run(ctx context.Context, work task, out io.Writer) error {
	j, err := t.submit(ctx, work)
	if err != nil {
		return err
	}
	defer t.discard(ctx, j)
	return t.finish(ctx, j, out)
}

// runAll runs tasks at the same time, and returns their outputs.
func (t *Tools) runAll(ctx context.Context, all []task) (outputs []string, _ error) {
	var submitted []*job
	defer func() {
		for _, j := range submitted {
			t.discard(ctx, j)
		}
	}()
	for _, work := range all {
		j, err := t.submit(ctx, work)
		if err != nil {
			return nil, err
		}
		submitted = append(submitted, j)
	}
	for _, j := range submitted {
		var out bytes.Buffer
		if err := t.finish(ctx, j, &out); err != nil {
			return nil, explain(j, err, out.String())
		}
		outputs = append(outputs, out.String())
	}
	return outputs, nil
}

// explain returns the error of a job with its output.
func explain(j *job, err error, output string) error {
	why := strings.TrimSpace(output)
	if exit, ended := errors.AsType[cli.ExitError](err); !ended || exit.Err != nil {
		why = strings.TrimSpace(err.Error() + "\n" + why)
	}
	if j.claim != "" {
		why = j.claim + ": " + why
	}
	return errors.New(why)
}

// decodeOutput reads the JSON in the output of a job. It prints the lines before that, which are warnings.
func (t *Tools) decodeOutput(output string, v any) error {
	warnings, rest, _ := strings.Cut("\n"+output, "\n{")
	if warnings != "" {
		t.Printf("%s\n", strings.TrimSpace(warnings))
	}
	if err := json.NewDecoder(strings.NewReader("{" + rest)).Decode(v); err != nil {
		return fmt.Errorf("read the result of a job: %w", err)
	}
	return nil
}

// submit creates the job for a task.
func (t *Tools) submit(ctx context.Context, work task) (*job, error) {
	template, err := t.template(ctx)
	if err != nil {
		return nil, err
	}
	if t.KeySecret != "" {
		if err := t.checkKey(ctx); err != nil {
			return nil, err
		}
		template.mount("key", keyDir, object{"secret": object{"secretName": t.KeySecret, "defaultMode": 0o440}})
		work.command = append(slices.Clone(work.command), "--private-key="+keyDir+"/"+keyName)
	}
	template.assign(work, t.Name)
	if t.Memory != "" {
		template.limitMemory(t.Memory, !work.small)
	}
	const day = 24 * 60 * 60
	request := object{
		"metadata": object{"generateName": t.Name + "-tool-", "labels": template.Metadata.Labels},
		"spec":     object{"backoffLimit": 0, "ttlSecondsAfterFinished": day, "template": template},
	}
	var created struct{ Metadata metadata }
	err = t.API.do(ctx, http.MethodPost, t.API.path(jobs, ""), "application/json", request, &created)
	return &job{work, created.Metadata}, err
}

func (t *Tools) checkKey(ctx context.Context) error {
	var secret struct{ Data map[string]string }
	if err := t.API.get(ctx, secrets, t.KeySecret, &secret); err != nil {
		return fmt.Errorf("--key-secret: %w", err)
	}
	if secret.Data[keyName] == "" {
		return fmt.Errorf("--key-secret: the Secret %s has no key %s: create it with --from-file=%s=FILE", t.KeySecret, keyName, keyName)
	}
	return nil
}

// discard deletes a job. After an interrupt it only names it, because the signal has ended kubectl too.
func (t *Tools) discard(ctx context.Context, j *job) {
	if err := t.API.remove(ctx, jobs, j.meta, nil); err != nil {
		t.Printf("the job %s may still run: end it with kubectl delete job -n %s %[1]s\n", j.meta.Name, t.API.Namespace)
	}
}

// awaitPod waits until the pod of a job has reached a state, or has failed.
func (t *Tools) awaitPod(ctx context.Context, j *job, limit time.Duration, obstacle func(*pod) string) (p *pod, err error) {
	err = t.await(ctx, limit, func() (string, error) {
		all, err := t.API.listPods(ctx, "job-name%3D"+j.meta.Name)
		switch {
		case err != nil:
			return "", err
		case len(all) == 0 && p != nil:
			return "", fmt.Errorf("the pod of the job %s was deleted", j.meta.Name)
		case len(all) == 0:
			return "the job " + j.meta.Name + " has no pod: see kubectl get events", nil
		}
		p = &all[0]
		if p.tool().Terminated != nil {
			return "", nil
		}
		if p.Status.Phase == "Failed" {
			return "", fmt.Errorf("the pod %s has failed: %s", p.Metadata.Name, p.Status.Message)
		}
		return obstacle(p), nil
	})
	return p, err
}

// tool returns the state of the tool's container. A service mesh may have added others.
func (p *pod) tool() containerState {
	if i := slices.IndexFunc(p.Status.ContainerStatuses, func(c containerStatus) bool { return c.Name == toolContainer }); i >= 0 {
		return p.Status.ContainerStatuses[i].State
	}
	return containerState{}
}

func notStarted(p *pod) string {
	state, why := p.tool(), p.condition("PodScheduled").Message
	if state.Running != nil {
		return ""
	}
	if state.Waiting != nil {
		why = cmp.Or(state.Waiting.Message, state.Waiting.Reason)
	}
	return "the pod " + p.Metadata.Name + " has not started: " + cmp.Or(why, "its node does not answer")
}

// finish copies the output of a job until its end.
func (t *Tools) finish(ctx context.Context, j *job, out io.Writer) error {
	p, err := t.awaitPod(ctx, j, t.Wait, notStarted)
	if err != nil {
		return err
	}
	log := &resumed{out: out}
	for {
		ended := p.tool().Terminated
		err := t.copyLog(ctx, p, log, true)
		if ended != nil {
			return cmp.Or(err, exitError(ended.ExitCode, ended.Reason))
		}
		if err := pause(ctx, pollInterval); err != nil {
			return err
		}
		p, err = t.awaitPod(ctx, j, t.Wait, notStarted)
		if err != nil {
			return err
		}
	}
}

func exitError(status int, reason string) error {
	switch {
	case reason == "OOMKilled":
		return errors.New("the job has run out of memory: give it more with --memory, such as --memory 8Gi")
	case status != 0:
		return cli.ExitError{Status: status}
	}
	return nil
}

// copyLog copies the log of a pod. Proxies end an idle stream, so following a long job takes several calls.
func (t *Tools) copyLog(ctx context.Context, p *pod, log *resumed, follow bool) error {
	query := fmt.Sprintf("/%s/log?follow=%t&container=%s", p.Metadata.Name, follow, toolContainer)
	stream, err := t.API.open(ctx, http.MethodGet, t.API.path(pods, query), "", nil)
	if err != nil {
		return err
	}
	defer stream.Close()
	return log.copy(stream)
}

// resumed writes each byte of a log once, although each stream of it starts at the beginning.
type resumed struct {
	out     io.Writer
	written int64
}

func (r *resumed) copy(stream io.Reader) error {
	if _, err := io.Copy(io.Discard, io.LimitReader(stream, r.written)); err != nil {
		return err
	}
	n, err := io.Copy(r.out, stream)
	r.written += n
	return err
}

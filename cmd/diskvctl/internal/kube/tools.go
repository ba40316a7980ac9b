package kube

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"diskv/cmd/internal/cli"
)

// Tools runs programs in jobs, from the template that the chart keeps in a ConfigMap.
type Tools struct {
	*Release
	KeySecret string        // the Secret with the private key of the backups, or empty
	Memory    string        // the memory limit of a job, or empty for that of the chart
	Wait      time.Duration // for the start or the end of a pod

	warned []string // the lines that jobs have put before their results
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
	summed  bool   // its output may exceed a file of the log
	follows bool   // the operator sees its output while it runs
	answers bool   // it ends its output with a result in JSON, and may run again
	// patience replaces a longer [Tools.Wait] for its start, unless it is 0.
	patience time.Duration
}

// job is a task that has been submitted.
type job struct {
	task
	meta metadata
}

// selector returns the query that finds the pods of the job.
func (j *job) selector() string { return "job-name%3D" + j.meta.Name }

// Run runs a command, and copies its output. The error has its exit status.
func (t *Tools) Run(ctx context.Context, command []string, out io.Writer) error {
	return t.run(ctx, task{command: command, summed: true, follows: true}, out)
}

// RunSmall is Run for a command that needs little memory.
func (t *Tools) RunSmall(ctx context.Context, command []string, out io.Writer) error {
	return t.run(ctx, task{command: command, small: true, follows: true}, out)
}

func (t *Tools) run(ctx context.Context, work task, out io.Writer) error {
	j, err := t.submit(ctx, work)
	if err != nil {
		return err
	}
	err = t.finish(ctx, j, out)
	t.leave(ctx, j, err)
	return err
}

// runAll runs tasks at the same time, and returns their outputs.
func (t *Tools) runAll(ctx context.Context, all []task) (outputs []string, _ error) {
	var cause error
	var submitted []*job
	defer func() {
		for _, j := range submitted {
			t.leave(ctx, j, cause)
		}
	}()
	for _, work := range all {
		j, err := t.submit(ctx, work)
		if err != nil {
			cause = err
			return nil, err
		}
		submitted = append(submitted, j)
	}
	for _, j := range submitted {
		var out bytes.Buffer
		if err := t.collect(ctx, j, &out); err != nil {
			cause = err
			return nil, explain(j, err, out.String())
		}
		outputs = append(outputs, out.String())
	}
	return outputs, nil
}

// maxRuns bounds the jobs for one task.
const maxRuns = 3

// collect is finish for the whole output. A container runtime may lose the end of a log if the job exits right after
// writing it. So a job that has succeeded without a whole result is replaced by another.
func (t *Tools) collect(ctx context.Context, j *job, out *bytes.Buffer) error {
	for runs := 1; ; runs++ {
		err := t.finish(ctx, j, out)
		if err != nil || !j.answers || runs == maxRuns {
			return err
		}
		if _, err := readResult(out.String(), new(json.RawMessage)); err == nil {
			return nil
		}
		next, err := t.submit(ctx, j.task)
		if err != nil {
			return err
		}
		t.discard(ctx, j)
		*j = *next
		out.Reset()
	}
}

// explain returns the error of a job with its output.
func explain(j *job, err error, output string) error {
	if fromServer(err) {
		return fmt.Errorf("%s: %w", cmp.Or(j.claim, j.meta.Name), err)
	}
	why := strings.TrimSpace(output)
	if exit, ended := errors.AsType[cli.ExitError](err); !ended || exit.Err != nil {
		why = strings.TrimSpace(err.Error() + "\n" + why)
	}
	if j.claim != "" {
		why = j.claim + ": " + why
	}
	return errors.New(why)
}

// readResult reads the JSON in the output of a job, and returns the lines before it.
func readResult(output string, v any) (warnings string, _ error) {
	warnings, rest, _ := strings.Cut("\n"+output, "\n{")
	return strings.TrimSpace(warnings), json.NewDecoder(strings.NewReader("{" + rest)).Decode(v)
}

// decodeOutput is readResult, but prints the warnings. The jobs of all volumes often have the same ones.
func (t *Tools) decodeOutput(output string, v any) error {
	warnings, err := readResult(output, v)
	for line := range strings.Lines(warnings) {
		line = strings.TrimSuffix(line, "\n")
		if !slices.Contains(t.warned, line) {
			t.warned = append(t.warned, line)
			t.Printf("%s\n", line)
		}
	}
	if err != nil {
		return fmt.Errorf("the log of a job lacks its result (%w): run the command again", err)
	}
	return nil
}

// submit creates the job for a task.
func (t *Tools) submit(ctx context.Context, work task) (*job, error) { return t.create(ctx, work, "") }

// create is submit with a query for the request.
func (t *Tools) create(ctx context.Context, work task, query string) (*job, error) {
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
	name := t.Name + "-tool-" + strings.ToLower(rand.Text()[:5])
	request := object{
		"metadata": object{"name": name, "labels": template.Metadata.Labels},
		"spec":     object{"backoffLimit": 0, "ttlSecondsAfterFinished": day, "template": template},
	}
	var created struct{ Metadata metadata }
	err = t.API.create(ctx, jobs, name, query, request, &created)
	passing, _ := isPassing(err)
	if mayExist := passing || err != nil && ctx.Err() != nil; mayExist && query == "" {
		t.nameRunning(&job{meta: metadata{Name: name}})
	}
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

// leave discards a job after a command has ended with some result. A failed request is no reason to end its work.
func (t *Tools) leave(ctx context.Context, j *job, result error) {
	if fromServer(result) {
		t.nameRunning(j)
		return
	}
	t.discard(ctx, j)
}

// discard deletes a job. After an interrupt it only names it, because the signal has ended kubectl too.
func (t *Tools) discard(ctx context.Context, j *job) {
	if err := t.API.remove(ctx, jobs, j.meta, nil); err != nil {
		t.nameRunning(j)
	}
}

func (t *Tools) nameRunning(j *job) {
	t.Printf("the job %s may still run: end it with kubectl delete job %s %[1]s\n", j.meta.Name, t.API.kubectlFlags())
}

// awaitPod waits until the pod of a job has reached a state, or has failed.
func (t *Tools) awaitPod(ctx context.Context, j *job, limit time.Duration, obstacle func(*pod) string) (p *pod, err error) {
	err = t.await(ctx, limit, func() (string, error) {
		all, err := t.API.listPods(ctx, j.selector())
		switch {
		case err != nil:
			return "", err
		case len(all) == 0 && p != nil:
			return "", fmt.Errorf("the pod of the job %s was deleted", j.meta.Name)
		case len(all) == 0:
			return "the job " + j.meta.Name + " has no pod, as when a quota is full: see " + t.kubectl("get events"), nil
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

// lostNode reports whether the state of the pod's containers may be outdated. Kubernetes marks the pods of a dead node as
// not ready, and later evicts them, but only the node updates their containers.
func (p *pod) lostNode() bool {
	allReady := !slices.ContainsFunc(p.Status.ContainerStatuses, func(c containerStatus) bool { return !c.Ready })
	return p.Metadata.DeletionTimestamp != nil || allReady && p.condition("Ready").Status == "False"
}

func notStarted(p *pod) string {
	state, why := p.tool(), p.condition("PodScheduled").Message
	if state.Running != nil && p.lostNode() {
		return "the node of the pod " + p.Metadata.Name + " does not answer, or has evicted it"
	}
	if state.Running != nil {
		return ""
	}
	if state.Waiting != nil {
		why = cmp.Or(state.Waiting.Message, state.Waiting.Reason)
	}
	return "the pod " + p.Metadata.Name + " has not started: " + cmp.Or(why, "its node does not answer")
}

// startLimit returns the time that a job has for its start, or 0 for no limit.
func (t *Tools) startLimit(j *job) time.Duration {
	if j.patience != 0 && (t.Wait == 0 || j.patience < t.Wait) {
		return j.patience
	}
	return t.Wait
}

// finish copies the output of a job until its end. It follows the log only if it must, because a kubelet may put its own errors there.
func (t *Tools) finish(ctx context.Context, j *job, out io.Writer) error {
	log := &resumed{out: out}
	for {
		p, err := t.awaitPod(ctx, j, t.startLimit(j), notStarted)
		if err != nil {
			return err
		}
		if ended := p.tool().Terminated; ended != nil {
			err := t.copyRest(ctx, p, log)
			return cmp.Or(err, p.exitError())
		}
		if j.follows {
			_ = t.copyLog(ctx, p, log, true) // copyRest judges the stream
		}
		if log.failed != nil {
			return log.failed
		}
		if err := pause(ctx, pollInterval); err != nil {
			return err
		}
	}
}

// exitError returns the error of a pod whose tool has ended.
func (p *pod) exitError() error {
	switch ended := p.tool().Terminated; {
	case ended.Reason == "OOMKilled":
		return errors.New("the job has run out of memory: give it more with --memory, such as --memory 8Gi")
	case ended.ExitCode > bySignal:
		why := cmp.Or(p.Status.Message, p.condition("DisruptionTarget").Message, "see the events of its pod "+p.Metadata.Name)
		return cli.ExitError{Status: ended.ExitCode, Err: fmt.Errorf("the job was killed before its end: %s", why)}
	case ended.ExitCode != 0:
		return cli.ExitError{Status: ended.ExitCode}
	}
	return nil
}

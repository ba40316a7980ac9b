package kube

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"diskv/paxos"
)

// Release is one installation of the chart.
type Release struct {
	API  *API
	Name string // of the StatefulSet
	// Printf reports the progress, in whole lines.
	Printf func(format string, args ...any)
}

func (r *Release) podName(i int) string   { return r.Name + "-" + strconv.Itoa(i) }
func (r *Release) claimName(i int) string { return "data-" + r.podName(i) }

// command returns a command of diskvctl kubernetes for a message. Without the flags, it could act on a release of the same name elsewhere.
func (r *Release) command(words string) string {
	return "diskvctl kubernetes " + words + " " + r.API.kubectlFlags() + " --name " + r.Name
}

// kubectl is command for kubectl.
func (r *Release) kubectl(words string) string {
	return "kubectl " + words + " " + r.API.kubectlFlags()
}

// ordinal returns the number of one of the first pods.
func (r *Release) ordinal(name string, members int) (int, error) {
	for i := range members {
		if name == r.podName(i) {
			return i, nil
		}
	}
	return 0, fmt.Errorf("%q is no member: the pods are %s to %s", name, r.podName(0), r.podName(members-1))
}

func (r *Release) statefulSet(ctx context.Context) (*statefulSet, error) {
	var set statefulSet
	err := r.API.get(ctx, statefulSets, r.Name, &set)
	if notFound(err) {
		return nil, fmt.Errorf("namespace %s: %w: check --namespace and --name", r.API.Namespace, err)
	}
	if err == nil {
		r.API.landmark.Store(r.API.path(statefulSets, "/"+r.Name))
	}
	return &set, err
}

// members returns the size that the chart has given to the group. Replicas is 0 during a restore.
func (s *statefulSet) members() int {
	if n, err := strconv.Atoi(s.Metadata.Annotations["diskv/members"]); err == nil {
		return n
	}
	return s.Spec.Replicas
}

// memberPods returns the pods of the members that exist, by their ordinals.
func (r *Release) memberPods(ctx context.Context) (map[int]*pod, error) {
	found := make(map[int]*pod)
	for i := range paxos.MaxReplicas {
		p := new(pod)
		err := r.API.get(ctx, pods, r.podName(i), p)
		if err == nil {
			found[i] = p
		} else if !notFound(err) {
			return nil, err
		}
	}
	return found, nil
}

// await calls look until it returns no obstacle. It prints an obstacle that lasts. A limit of 0 means none.
// The limit begins anew after an outage of the API server, during which no node could start a pod, or report that.
func (r *Release) await(ctx context.Context, limit time.Duration, look func() (obstacle string, err error)) error {
	const silence = 5 * time.Second
	began, printed := time.Now(), ""
	counted := began
	for {
		outages := r.API.outages.Load()
		obstacle, err := look()
		if r.API.outages.Load() != outages {
			counted = time.Now()
		}
		switch {
		case err != nil || obstacle == "":
			return err
		case limit > 0 && time.Since(counted) >= limit:
			return fmt.Errorf("after %v, %s", limit, obstacle)
		case obstacle != printed && time.Since(began) >= silence:
			r.Printf("waiting: %s\n", obstacle)
			printed = obstacle
		}
		if err := pause(ctx, pollInterval); err != nil {
			return err
		}
	}
}

// stop stops all members, and waits until their pods are gone.
func (r *Release) stop(ctx context.Context, limit time.Duration) error {
	r.Printf("stopping the members\n")
	if err := r.scale(ctx, 0); err != nil {
		return err
	}
	return r.await(ctx, limit, func() (string, error) {
		left, err := r.memberPods(ctx)
		if len(left) > 0 {
			return "some pods of " + r.Name + " still run", nil
		}
		return "", err
	})
}

// Start starts all members, and waits until they are ready.
func (r *Release) Start(ctx context.Context) error {
	r.Printf("starting the members\n")
	set, err := r.statefulSet(ctx)
	if err == nil {
		err = r.scale(ctx, set.members())
	}
	if err != nil {
		return fmt.Errorf("%w\nthe members may still be stopped: run %s", err, r.command("start"))
	}
	if err := r.disownReplicas(ctx); err != nil {
		r.Printf("warning: Helm may need --force-conflicts to change members: %v\n", err)
	}
	return r.await(ctx, 0, func() (string, error) {
		all, err := r.memberPods(ctx)
		var unready []string
		for i := range set.members() {
			if all[i] == nil || !all[i].ready() {
				unready = append(unready, r.podName(i))
			}
		}
		if len(unready) > 0 {
			return "these pods are not ready: " + strings.Join(unready, ", ") + "; see " + r.kubectl("get pods"), err
		}
		r.Printf("all members are ready\n")
		return "", nil
	})
}

func (r *Release) scale(ctx context.Context, replicas int) error {
	return r.API.patch(ctx, statefulSets, r.Name, object{"spec": object{"replicas": replicas}})
}

// disownReplicas removes the note that this program has scaled. Server-side apply would call the next resize a conflict.
func (r *Release) disownReplicas(ctx context.Context) error {
	set, err := r.statefulSet(ctx)
	if err != nil {
		return err
	}
	others := slices.DeleteFunc(set.Metadata.ManagedFields, func(entry object) bool { return entry["manager"] == fieldManager })
	return r.API.patch(ctx, statefulSets, r.Name, object{"metadata": object{"managedFields": others}})
}

// SwitchTLS restarts all pods together whose use of TLS differs, once the StatefulSet has the new template.
// A rollout would wait for ever for its first pod, which cannot talk to the others.
func (r *Release) SwitchTLS(ctx context.Context, wanted bool) error {
	err := r.await(ctx, 0, func() (string, error) {
		set, err := r.statefulSet(ctx)
		if err != nil {
			return err.Error(), nil
		}
		if set.Spec.Template.Spec.hasTLS() != wanted || set.Status.ObservedGeneration < set.Metadata.Generation {
			return "the StatefulSet has not changed yet", nil
		}
		return "", nil
	})
	if err != nil {
		return err
	}
	all, err := r.memberPods(ctx)
	if err != nil {
		return err
	}
	for _, p := range all {
		if p.Spec.hasTLS() == wanted {
			continue
		}
		r.Printf("restarting %s\n", p.Metadata.Name)
		if err := r.API.remove(ctx, pods, p.Metadata, nil); err != nil {
			return err
		}
	}
	return nil
}

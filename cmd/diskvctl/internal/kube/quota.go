package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"diskv/cmd/internal/cli"
)

// A quota refuses pods, and not their jobs. So a dry run of a job does not show that its pod will never exist.

// quotaLag is the time that a quota gets to notice the end of the pods of a check.
const quotaLag = 15 * time.Second

// exceeded precedes the name of a full quota in a refusal of the API server.
const exceeded = "exceeded quota: "

// quota is a ResourceQuota.
type quota struct {
	Metadata metadata
	Spec     struct {
		Scopes        []string
		ScopeSelector object
	}
	Status struct{ Hard, Used map[string]string }
}

// charge returns the amount that a pod takes of an entry of a quota. It is 0 for entries other than CPU and memory.
func (s *podSpec) charge(entry string) (sum float64) {
	resource, isLimit := strings.CutPrefix(strings.TrimPrefix(entry, "requests."), "limits.")
	for _, c := range s.Containers {
		amount := c.Resources.Requests.of(resource)
		if isLimit || amount == "" { // a request defaults to the limit
			amount = c.Resources.Limits.of(resource)
		}
		if amount != "" {
			sum += quantity(amount)
		}
	}
	return sum
}

// applies reports whether the quota surely counts the pod of a tool. Only the API server's refusal tells that of one with scopes.
func (q *quota) applies(excess string) bool {
	return len(q.Spec.Scopes) == 0 && q.Spec.ScopeSelector == nil || strings.Contains(excess, exceeded+q.Metadata.Name+",")
}

// lack returns an entry that has no room for some pods of a tool, even after other pods have ended, or else an empty string.
func (q *quota) lack(tool *podSpec, count int, ending []pod) string {
	for _, entry := range slices.Sorted(maps.Keys(q.Status.Hard)) {
		free := quantity(q.Status.Hard[entry]) - quantity(q.Status.Used[entry])
		for _, p := range ending {
			if p.Status.Phase != "Succeeded" && p.Status.Phase != "Failed" {
				free += p.Spec.charge(entry)
			}
		}
		const rounding = 1e-6
		if needed := float64(count) * tool.charge(entry); needed > 0 && needed > free+rounding {
			return entry
		}
	}
	return ""
}

// checkQuotas returns an error if a quota would refuse some jobs at a time after the stop of the members.
func (t *Tools) checkQuotas(ctx context.Context, count int) error {
	template, err := t.template(ctx)
	if err != nil {
		return err
	}
	if t.Memory != "" {
		template.limitMemory(t.Memory, true)
	}
	excess, err := t.tryPod(ctx, template)
	if err != nil {
		return err
	}
	tool, err := template.amounts()
	if err != nil {
		return err
	}
	return t.await(ctx, quotaLag, func() (string, error) {
		var list struct{ Items []quota }
		err := t.API.do(ctx, http.MethodGet, t.API.path(quotas, ""), "", nil, &list)
		if hasCode(err, http.StatusForbidden) || notFound(err) { // no other step needs this right
			if excess != "" {
				t.Printf("warning: the jobs may not fit the quota even without the members, and you may not read it: %s\n", cli.Escape(excess))
			}
			return "", nil
		}
		if err != nil || len(list.Items) == 0 {
			return "", err
		}
		ending, err := t.endingPods(ctx)
		if err != nil {
			return "", err
		}
		for _, q := range list.Items {
			if entry := q.lack(tool, count, ending); entry != "" && q.applies(excess) {
				return fmt.Sprintf("the quota %s has too little %s for the jobs, even without the members: raise it (%s), or lower --memory or tools.resources",
					q.Metadata.Name, entry, t.kubectl("describe quota "+q.Metadata.Name)), nil
			}
		}
		return "", nil
	})
}

// tryPod offers the pod of a tool to the API server, without an effect. It returns the refusal of a quota that has no room beside the
// members, or an error for a refusal that their stop cannot end. Other refusals may concern only the operator, and not a job.
func (t *Tools) tryPod(ctx context.Context, template *podTemplate) (excess string, _ error) {
	name := t.Name + "-tool-check"
	request := object{"metadata": object{"name": name, "labels": template.Metadata.Labels}, "spec": template.Spec}
	err := t.API.create(ctx, pods, name, "?dryRun=All", request, nil)
	if !hasCode(err, http.StatusForbidden) {
		return "", context.Cause(ctx)
	}
	switch refusal := err.Error(); {
	case strings.Contains(refusal, exceeded):
		return refusal, nil
	case strings.Contains(refusal, "failed quota: "), strings.Contains(refusal, " usage per "): // the second one is of a LimitRange
		return "", fmt.Errorf("%w: change tools.resources, or --memory", err)
	}
	return "", nil
}

// amounts returns a pod that has only the requests and the limits of the template.
func (p *podTemplate) amounts() (*podSpec, error) {
	resources := child(p.container, "resources")
	for _, amounts := range []object{child(resources, "limits"), child(resources, "requests")} {
		for name, amount := range amounts {
			if number, ok := amount.(float64); ok { // values.yaml may have cpu: 1
				amounts[name] = fmt.Sprint(number)
			}
		}
	}
	text, err := json.Marshal(object{"containers": []any{object{"resources": resources}}})
	if err != nil {
		return nil, err
	}
	spec := new(podSpec)
	return spec, json.Unmarshal(text, spec)
}

// endingPods returns the pods that freeVolumes ends.
func (t *Tools) endingPods(ctx context.Context) ([]pod, error) {
	all, err := t.API.listPods(ctx, t.volumeSelector())
	if err != nil {
		return nil, err
	}
	members, err := t.memberPods(ctx)
	for _, p := range members {
		all = append(all, *p)
	}
	return all, err
}

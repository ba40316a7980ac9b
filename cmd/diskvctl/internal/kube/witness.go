package kube

import (
	"context"
	"slices"
	"time"

	"diskv/paxos"
)

// A person can form the group, and the job that forms may be held back or cut off meanwhile. So that job needs a witness: a member
// that has run without a restart since the installation. That member would know of any group, whatever has become of the volumes.

// firstPods is the time after the creation of a StatefulSet within which a pod counts as the first of its name.
const firstPods = 15 * time.Second

// FormingAge is the uptime of a member from which a person may form its group. So a pod that replaces a member of that group
// never counts as a first one. Times of creation have whole seconds.
const FormingAge = firstPods + 2*time.Second

// installationTime bounds the time between the creation of the role and that of the StatefulSet.
const installationTime = 5 * time.Minute

// installation has the objects whose ages tell a first installation from a later one. Each tool creates roles first.
type installation struct{ role, set metadata }

func (f *Forming) installation(ctx context.Context) (installation, error) {
	var role struct{ Metadata metadata }
	if err := f.API.get(ctx, roles, f.Name+"-form", &role); err != nil {
		return installation{}, err
	}
	set, err := f.statefulSet(ctx)
	if err != nil {
		return installation{}, err
	}
	return installation{role.Metadata, set.Metadata}, nil
}

// follows reports whether an open record was made for an earlier StatefulSet.
func (i installation) follows(record *configMap) bool {
	if uid := record.Data["statefulSet"]; uid != "" {
		return uid != i.set.UID
	}
	return record.Metadata.CreationTimestamp.Before(i.set.CreationTimestamp) // release 0.5 has written it
}

// olderObject names the StatefulSet or a claim, if that is older than the role. Such an object is from a chart that kept no record,
// and its group may have formed.
func (f *Forming) olderObject(ctx context.Context, found installation) (string, error) {
	began := found.role.CreationTimestamp
	if found.set.CreationTimestamp.Before(began) {
		return "the StatefulSet " + f.Name, nil
	}
	for i := range paxos.MaxReplicas {
		var c claim
		err := f.API.get(ctx, claims, f.claimName(i), &c)
		if err != nil && !notFound(err) {
			return "", err
		}
		if err == nil && c.Metadata.CreationTimestamp.Before(began) {
			return "the claim " + f.claimName(i), nil
		}
	}
	return "", nil
}

// checkWitness returns an obstacle without a witness. It follows a look, so that the witness has answered that.
func (f *Forming) checkWitness(ctx context.Context, record *configMap) (obstacle string) {
	doubt, err := f.doubt(ctx, record)
	switch {
	case err != nil:
		return "the members' pods cannot be read: " + err.Error()
	case doubt != "":
		return doubt + ", so they may have lost a group; " + f.byHand()
	}
	return ""
}

// doubt tells why no member is a witness. It is empty if one is still the first process of its name.
func (f *Forming) doubt(ctx context.Context, record *configMap) (string, error) {
	found, err := f.installation(ctx)
	if err != nil {
		return "", err
	}
	if found.follows(record) || found.set.CreationTimestamp.Sub(found.role.CreationTimestamp) > installationTime {
		return "the StatefulSet of the members is newer than the first installation", nil
	}
	all, err := f.memberPods(ctx)
	for _, p := range all {
		first := p.Metadata.CreationTimestamp.Sub(found.set.CreationTimestamp) <= firstPods
		restarted := slices.ContainsFunc(p.Status.ContainerStatuses, func(c containerStatus) bool { return c.Name == memberContainer && c.RestartCount > 0 })
		if first && !restarted {
			return "", nil
		}
	}
	return "all members have restarted, or started late", err
}

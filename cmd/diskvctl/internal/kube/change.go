package kube

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

// Installed is a release before a change.
type Installed struct {
	Members int

	set      *statefulSet // nil if it was deleted to grow the volumes
	template *podSpec
	pods     map[int]*pod
}

// Installed returns the present state of the release, or nil if it has neither a StatefulSet nor pods.
func (r *Release) Installed(ctx context.Context) (*Installed, error) {
	all, err := r.memberPods(ctx)
	if err != nil {
		return nil, err
	}
	set, err := r.statefulSet(ctx)
	if err == nil {
		return &Installed{Members: set.members(), set: set, template: &set.Spec.Template.Spec, pods: all}, nil
	}
	if !notFound(err) {
		return nil, err
	}
	if len(all) == 0 {
		return nil, nil
	}
	now := &Installed{pods: all}
	for i, p := range all {
		if i >= now.Members {
			now.Members = i + 1
			now.template = &p.Spec
		}
	}
	return now, nil
}

// Unscheduled reports whether a member has no pod, or one without a node.
func (now *Installed) Unscheduled(i int) bool {
	return now.pods[i] == nil || now.pods[i].Spec.NodeName == ""
}

// Change is the state that an upgrade or a rollback wants.
type Change struct {
	Members                   int
	Suffix                    string // of the members' addresses, after the name of the pod
	Shardmaster, TLS          bool
	MaySwitchTLS              bool
	StorageSize, StorageClass string
	SpreadBy                  string
	MemoryLimit               string    // of a member; empty: none
	Requests                  Resources // of a member
	// PodRules is a hash of the rules of placement that refer to other pods, or empty without any. No trial can test them,
	// because it runs beside the members.
	PodRules string
	// PlacementWait is the time that the scheduler gets to find nodes. With 0 it is not asked.
	PlacementWait time.Duration
}

// SwitchesTLS reports whether most members must begin or cease to use TLS.
func (c *Change) SwitchesTLS(now *Installed) bool {
	if len(now.pods) == 0 {
		return now.template.hasTLS() != c.TLS
	}
	others := 0
	for _, p := range now.pods {
		if p.Spec.hasTLS() != c.TLS {
			others++
		}
	}
	return others > len(now.pods)/2
}

// Check returns the reason why the change cannot work, as far as the objects tell.
func (c *Change) Check(now *Installed) error {
	grows := c.Members > now.Members
	switch {
	case now.template.isShardmaster() != c.Shardmaster:
		return errors.New("shardmaster cannot change, because the volumes have the data of the other kind: install another release")
	case !strings.HasSuffix(now.template.variable("DISKV_ADVERTISE"), c.Suffix):
		return errors.New("clusterDomain cannot change, because the group knows its members by their names: keep the former value")
	case c.SwitchesTLS(now) && !c.MaySwitchTLS:
		return c.switchRefusal()
	case c.SwitchesTLS(now) && c.Members != now.Members:
		return errors.New("TLS and members cannot change together: change one of them first")
	case c.SwitchesTLS(now) && c.LowersMemory(now):
		return errors.New("TLS cannot change together with a lower memory limit, because this check cannot ask the members for the size of their data then: change one of them first")
	case now.set == nil:
		return nil
	case c.SwitchesTLS(now) && c.PodRules != "" && c.PodRules != now.set.Metadata.Annotations["diskv/pod-rules"]:
		return errors.New("TLS cannot change together with podAffinity, podAntiAffinity or topologySpreadConstraints, because all members would stop, and might find no node: change one of them first")
	case grows && now.spreadBy() != c.SpreadBy:
		return errors.New("the rule of the running pods would also apply to the new ones: change spreadBy first, and members after that rollout")
	case grows && now.set.Status.UpdatedReplicas < now.set.Status.Replicas:
		return errors.New("a rollout is under way: let it end first, and then change members")
	}
	return c.checkStorage(now.set)
}

// switchRefusal names the upgrade that may switch TLS. A rollback cannot, because its values are those of the past.
func (c *Change) switchRefusal() error {
	values := "--set tlsSecret= --set switchTLS=disable"
	if c.TLS {
		values = "--set tlsSecret=NAME --set switchTLS=enable"
	}
	return fmt.Errorf("members with and without TLS cannot talk to each other, so all must restart together: permit that stop with helm upgrade %s,"+
		" also instead of a rollback (docs/kubernetes.md#turn-on-tls)", values)
}

func (c *Change) checkStorage(set *statefulSet) error {
	for _, volume := range set.Spec.VolumeClaimTemplates {
		if size := volume.Spec.Resources.Requests.Storage; !sameQuantity(size, c.StorageSize) {
			return fmt.Errorf("storage.size is %s, and a StatefulSet cannot change it: follow \"Grow a volume\" in docs/kubernetes.md#grow-a-volume", size)
		}
		if class := volume.Spec.StorageClassName; class != c.StorageClass {
			return fmt.Errorf("storage.className is %q, and volumes cannot change it: keep that value, or restore a backup into another release", class)
		}
	}
	return nil
}

// spreadBy returns that value of the installed chart.
func (now *Installed) spreadBy() string {
	if now.set != nil {
		if label, noted := now.set.Metadata.Annotations["diskv/spread-by"]; noted {
			return label
		}
	}
	if terms := now.template.Affinity.PodAntiAffinity.Required; len(terms) > 0 { // the chart's own comes first
		return terms[0].TopologyKey
	}
	return ""
}

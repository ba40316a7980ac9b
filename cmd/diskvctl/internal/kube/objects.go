package kube

import (
	"slices"
	"time"
)

// The types of this file have only those fields of Kubernetes that the package reads.

// object is any part of an object, for requests.
type object = map[string]any

type metadata struct {
	Name, UID, ResourceVersion string
	Generation                 int
	CreationTimestamp          time.Time
	DeletionTimestamp          *time.Time
	Labels, Annotations        map[string]string
	ManagedFields              []object
}

type variable struct{ Name, Value string }

type container struct {
	Name      string
	Command   []string
	Env       []variable
	Resources struct{ Limits, Requests Resources }
}

type podVolume struct{ PersistentVolumeClaim struct{ ClaimName string } }

type podSpec struct {
	NodeName           string
	PriorityClassName  string
	ServiceAccountName string
	Containers         []container
	Volumes            []podVolume
	NodeSelector       map[string]string
	Tolerations        []object
	Affinity           struct {
		NodeAffinity    object
		PodAntiAffinity struct {
			Required []struct{ TopologyKey string } `json:"requiredDuringSchedulingIgnoredDuringExecution"`
		}
	}
}

// variable returns the value of a variable in any container, or an empty string.
func (s *podSpec) variable(name string) string {
	for _, c := range s.Containers {
		if i := slices.IndexFunc(c.Env, func(v variable) bool { return v.Name == name }); i >= 0 {
			return c.Env[i].Value
		}
	}
	return ""
}

// member returns the container of diskvd, or the zero value.
func (s *podSpec) member() container {
	if i := slices.IndexFunc(s.Containers, func(c container) bool { return c.Name == memberContainer }); i >= 0 {
		return s.Containers[i]
	}
	return container{}
}

func (s *podSpec) mounts(claim string) bool {
	return slices.ContainsFunc(s.Volumes, func(v podVolume) bool { return v.PersistentVolumeClaim.ClaimName == claim })
}

func (s *podSpec) hasTLS() bool { return s.variable("DISKV_TLS_CERT_FILE") != "" }

func (s *podSpec) isShardmaster() bool {
	return slices.ContainsFunc(s.Containers, func(c container) bool { return slices.Contains(c.Command, "shardmaster") })
}

type condition struct {
	Type, Status, Message string
	LastTransitionTime    time.Time
}

type containerState struct {
	Waiting    *struct{ Reason, Message string }
	Running    *struct{}
	Terminated *struct {
		ExitCode        int
		Reason, Message string
	}
}

type containerStatus struct {
	Name           string
	State          containerState
	RestartCount   int
	Started, Ready bool // the results of the startup probe and the readiness probe
}

type pod struct {
	Metadata metadata
	Spec     podSpec
	Status   struct {
		Phase, Message, PodIP string
		Conditions            []condition
		ContainerStatuses     []containerStatus
	}
}

func (p *pod) condition(name string) condition {
	if i := slices.IndexFunc(p.Status.Conditions, func(c condition) bool { return c.Type == name }); i >= 0 {
		return p.Status.Conditions[i]
	}
	return condition{}
}

func (p *pod) ready() bool {
	return p.Metadata.DeletionTimestamp == nil && p.condition("Ready").Status == "True"
}

type statefulSet struct {
	Metadata metadata
	Spec     struct {
		Replicas             int
		Template             struct{ Spec podSpec }
		VolumeClaimTemplates []claim
	}
	Status struct {
		ObservedGeneration, Replicas, UpdatedReplicas int
		UpdateRevision                                string
	}
}

type replicaSet struct {
	Metadata metadata
	Spec     struct{ Template struct{ Spec podSpec } }
	Status   struct{ Conditions []condition }
}

type claim struct {
	Metadata metadata
	Spec     struct {
		StorageClassName, VolumeName string
		Resources                    struct{ Requests struct{ Storage string } }
	}
}

type configMap struct {
	Metadata metadata
	Data     map[string]string
}

package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"strings"
)

// podTemplate is the pod of a tool. It keeps the fields that this package does not know.
type podTemplate struct {
	Metadata struct {
		Labels      map[string]string `json:"labels"`
		Annotations map[string]string `json:"annotations,omitempty"`
	} `json:"metadata"`
	Spec object `json:"spec"`

	container object // the only one in Spec
}

// template reads the chart's template for tools.
func (t *Tools) template(ctx context.Context) (*podTemplate, error) {
	var stored configMap
	err := t.API.get(ctx, configMaps, t.Name+"-tools", &stored)
	if notFound(err) {
		return nil, fmt.Errorf("namespace %s: %w: check --namespace and --name; the chart and the image must be of release 0.7 or later", t.API.Namespace, err)
	}
	if err != nil {
		return nil, err
	}
	template := new(podTemplate)
	err = json.Unmarshal([]byte(stored.Data["pod"]), template)
	if containers, _ := template.Spec["containers"].([]any); len(containers) == 1 {
		template.container, _ = containers[0].(object)
	}
	if err != nil || template.container == nil || template.Metadata.Labels == nil {
		return nil, fmt.Errorf("the ConfigMap %s-tools is damaged: helm upgrade writes it again", t.Name)
	}
	return template, nil
}

func appendTo(o object, field string, item object) {
	list, _ := o[field].([]any)
	o[field] = append(list, item)
}

func (p *podTemplate) mount(name, path string, source object) {
	volume := object{"name": name}
	maps.Copy(volume, source)
	appendTo(p.Spec, "volumes", volume)
	appendTo(p.container, "volumeMounts", object{"name": name, "mountPath": path})
}

// assign completes the template for a task of a release.
func (p *podTemplate) assign(work task, release string) {
	var command []string
	if work.summed {
		command = jobCommand("run", "--")
	}
	for _, word := range work.command {
		command = append(command, strings.ReplaceAll(word, "$", "$$")) // Kubernetes would expand $(NAME)
	}
	p.container["command"] = command
	if work.claim != "" {
		p.mount("data", dataDir, object{"persistentVolumeClaim": object{"claimName": work.claim}})
		p.Metadata.Labels[volumeLabel] = release
	}
	if work.node != "" {
		p.Spec["nodeName"] = work.node
	}
	if work.small {
		limits := object{"memory": "512Mi"}
		if cpu := child(child(p.container, "resources"), "limits")["cpu"]; cpu != nil { // a quota may demand it
			limits["cpu"] = cpu
		}
		p.container["resources"] = object{"requests": object{"cpu": "10m", "memory": "64Mi"}, "limits": limits}
	}
	if work.port != 0 {
		p.container["readinessProbe"] = object{"tcpSocket": object{"port": work.port}, "periodSeconds": 1}
	}
}

// limitMemory sets the memory limit. With reserve, the pod also requests that much.
func (p *podTemplate) limitMemory(size string, reserve bool) {
	resources := child(p.container, "resources")
	child(resources, "limits")["memory"] = size
	if reserve {
		child(resources, "requests")["memory"] = size
	}
}

// child adds a field to an object unless it is there, and returns it.
func child(o object, field string) object {
	inner, ok := o[field].(object)
	if !ok {
		inner = object{}
		o[field] = inner
	}
	return inner
}

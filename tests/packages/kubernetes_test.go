//go:build packages

package packages

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// kubernetes is a real API server without nodes, because a kubelet changes the settings of its
// machine. The test does the work of controllers and kubelet: it runs the pods with podman.
type kubernetes struct {
	shell
	started int               // pods so far; each gets a new address
	probes  map[string]string // by pod: a script that runs all its probes
}

func startKubernetes(t *testing.T) *kubernetes {
	t.Helper()
	s := withImage(t).with(`export KUBECONFIG=$PWD/kubeconfig KUBECACHEDIR=$PWD/cache REGISTRY=localhost VERSION=next
		kubectl() { if [ $1 = exec ]; then podman exec $2 "${@:4}"; else command kubectl "$@"; fi; }`)
	s.run(`"$dist/usr/bin/diskvctl" cert api
		podman network create --subnet 10.1.0.0/24 pods
		kubectl config set-cluster test --server https://127.0.0.1:6443 --certificate-authority api/ca.crt
		kubectl config set-credentials test --client-certificate api/client.crt --client-key api/client.key
		kubectl config set-context test --cluster test --user test
		kubectl config use-context test`)
	s.background("etcd")
	s.await("curl -fsS --noproxy '*' 127.0.0.1:2379/health", "true")
	s.background(`kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address 127.0.0.1 --advertise-address 10.1.0.1 \
		--tls-cert-file api/member.crt --tls-private-key-file api/member.key --client-ca-file api/ca.crt \
		--service-account-issuer test --service-account-key-file api/member.crt --service-account-signing-key-file api/member.key \
		--service-cluster-ip-range 10.2.0.0/24 --watch-cache=false`)
	s.await("kubectl get --raw /readyz; kubectl get service kubernetes", "ok")
	s.run("kubectl label namespace default pod-security.kubernetes.io/warn=restricted")
	return &kubernetes{shell: s, probes: make(map[string]string)}
}

type probe struct {
	HTTPGet struct {
		Scheme, Path string
		Port         int
	}
}

type container struct {
	Image         string
	Command, Args []string
	Env           []struct {
		Name, Value string
		ValueFrom   struct{ FieldRef struct{ FieldPath string } }
	}
	VolumeMounts                                []struct{ Name, MountPath string }
	StartupProbe, LivenessProbe, ReadinessProbe probe
}

type podSpec struct {
	SecurityContext struct{ RunAsUser, RunAsGroup, FSGroup int }
	Containers      [1]container
	Volumes         []struct {
		Name                  string
		PersistentVolumeClaim struct{ ClaimName string }
		Secret                struct {
			SecretName  string
			DefaultMode os.FileMode
		}
	}
}

// get decodes a field of an object.
func (k *kubernetes) get(object, field string, v any) {
	k.t.Helper()
	require.NoError(k.t, json.Unmarshal([]byte(k.run("kubectl get "+object+" -o jsonpath={"+field+"}")), v))
}

// startPod starts a pod from the current template of a StatefulSet.
func (k *kubernetes) startPod(set string, ordinal int) {
	k.t.Helper()
	var spec struct {
		ServiceName string
		Template    struct{ Spec podSpec }
	}
	k.get("statefulset/"+set, ".spec", &spec)
	k.started++
	pod, ip := fmt.Sprint(set, "-", ordinal), fmt.Sprint("10.1.0.", 1+k.started)
	k.runPod(pod, spec.Template.Spec, fmt.Sprintf("-d --ip %s --network-alias %s.%s.default.svc.cluster.local", ip, pod, spec.ServiceName))
	c := spec.Template.Spec.Containers[0]
	k.probes[pod] = ""
	for _, p := range []probe{c.StartupProbe, c.LivenessProbe, c.ReadinessProbe} {
		k.probes[pod] += fmt.Sprintf("curl -ksS -m 10 --fail-with-body --noproxy '*' '%s://%s:%d%s'\n", p.HTTPGet.Scheme, ip, p.HTTPGet.Port, p.HTTPGet.Path)
	}
}

// runPod runs the container of a pod. Each volume is a directory: volumes/CLAIM or volumes/NAME-POD.
func (k *kubernetes) runPod(pod string, spec podSpec, flags string) {
	k.t.Helper()
	c, user := spec.Containers[0], spec.SecurityContext
	claims := make(map[string]string)
	for _, v := range spec.Volumes {
		claims[v.Name] = v.PersistentVolumeClaim.ClaimName
	}
	dir := func(volume string) string {
		return filepath.Join(k.dir, "volumes", cmp.Or(claims[volume], volume+"-"+pod))
	}
	env := make(map[string]string)
	expand := func(s string) string {
		return regexp.MustCompile(`\$\(\w+\)`).ReplaceAllStringFunc(s, func(name string) string { return env[strings.Trim(name, "$()")] })
	}
	for _, e := range c.Env {
		if env[e.Name] = expand(e.Value); e.ValueFrom.FieldRef.FieldPath == "metadata.name" {
			env[e.Name] = pod
		}
		flags += fmt.Sprintf(" -e '%s=%s'", e.Name, env[e.Name])
	}
	for _, m := range c.VolumeMounts {
		k.run(fmt.Sprintf("install -d -g %d -m 2775 %s", user.FSGroup, dir(m.Name)))
		flags += fmt.Sprintf(" -v %s:%s", dir(m.Name), m.MountPath)
	}
	for _, v := range spec.Volumes {
		var files map[string][]byte
		if v.Secret.SecretName != "" {
			k.get("secret/"+v.Secret.SecretName, ".data", &files)
		}
		for name, content := range files {
			require.NoError(k.t, os.WriteFile(filepath.Join(dir(v.Name), name), content, v.Secret.DefaultMode))
		}
	}
	k.run(fmt.Sprintf("podman run --name %s --network pods --user %d:%d --read-only --read-only-tmpfs=false --cap-drop ALL %s %s '%s'",
		pod, user.RunAsUser, user.RunAsGroup, flags, c.Image, expand(strings.Join(append(c.Command, c.Args...), "' '"))))
}

func (k *kubernetes) startPods(set string) {
	k.t.Helper()
	for i := range 3 {
		k.startPod(set, i)
	}
}

func (k *kubernetes) deletePods(pods string) {
	k.t.Helper()
	k.run("for pod in " + pods + "; do podman rm -f $pod; done")
}

func (k *kubernetes) awaitReady(set string) {
	k.t.Helper()
	for i := range 3 {
		k.await(k.probes[fmt.Sprint(set, "-", i)], "ready")
	}
}

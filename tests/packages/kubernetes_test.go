//go:build packages

package packages

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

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
	s.run(`"$dist/usr/bin/diskvctl" cert api 10.1.0.1
		sed -i 's/^settleSeconds: .*/settleSeconds: 1/; s/placementSeconds: .*/placementSeconds: 0/' packaging/helm/values.yaml
		podman network create --subnet 10.1.0.0/24 pods
		kubectl config set-cluster test --server https://127.0.0.1:6443 --certificate-authority api/ca.crt
		kubectl config set-credentials test --client-certificate api/client.crt --client-key api/client.key
		kubectl config set-context test --cluster test --user test
		kubectl config use-context test`)
	s.background("etcd")
	s.await("curl -fsS --noproxy '*' 127.0.0.1:2379/health", "true")
	// The pods need the API server too. All addresses belong to the private network namespace of the test.
	s.background(`kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address 0.0.0.0 --advertise-address 10.1.0.1 \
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
		ValueFrom   struct {
			FieldRef        struct{ FieldPath string }
			ConfigMapKeyRef struct{ Name, Key string }
		}
	}
	VolumeMounts                                []struct{ Name, MountPath string }
	StartupProbe, LivenessProbe, ReadinessProbe probe
}

type podSpec struct {
	SecurityContext struct{ RunAsUser, RunAsGroup, FSGroup int }
	Containers      [1]container

	ServiceAccountName           string
	AutomountServiceAccountToken *bool

	Volumes []struct {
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
	k.run(k.podCommand(pod, spec.Template.Spec, fmt.Sprintf("-d --ip %s --network-alias %s.%s.default.svc.cluster.local", ip, pod, spec.ServiceName)))
	c := spec.Template.Spec.Containers[0]
	k.probes[pod] = ""
	for _, p := range []probe{c.StartupProbe, c.LivenessProbe, c.ReadinessProbe} {
		k.probes[pod] += fmt.Sprintf("curl -ksS -m 10 --fail-with-body --noproxy '*' '%s://%s:%d%s'\n", p.HTTPGet.Scheme, ip, p.HTTPGet.Port, p.HTTPGet.Path)
	}
}

// podCommand returns the command that runs the container of a pod. It makes a directory for each
// volume: volumes/CLAIM or volumes/NAME-POD.
func (k *kubernetes) podCommand(pod string, spec podSpec, flags string) string {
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
		switch from := e.ValueFrom.ConfigMapKeyRef; {
		case e.ValueFrom.FieldRef.FieldPath == "metadata.name":
			env[e.Name] = pod
		case from.Name != "":
			env[e.Name] = k.run(fmt.Sprintf("kubectl get configmap %s -o jsonpath={.data.%s}", from.Name, from.Key))
		default:
			env[e.Name] = expand(e.Value)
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
	if mounts := spec.AutomountServiceAccountToken; mounts == nil || *mounts {
		k.run(fmt.Sprintf("mkdir -p %s; cp api/ca.crt %[1]s; echo default > %[1]s/namespace; kubectl create token %s > %[1]s/token; chmod -R a+rX %[1]s",
			dir("account"), spec.ServiceAccountName))
		flags += " -e KUBERNETES_SERVICE_HOST=10.1.0.1 -e KUBERNETES_SERVICE_PORT=6443 -v " + dir("account") + ":/var/run/secrets/kubernetes.io/serviceaccount"
	}
	return fmt.Sprintf("podman run --name %s --network pods --user %d:%d --read-only --read-only-tmpfs=false --cap-drop ALL %s %s '%s'",
		pod, user.RunAsUser, user.RunAsGroup, flags, c.Image, expand(strings.Join(append(c.Command, c.Args...), "' '")))
}

// jobCommand returns the command that runs the pod of a job to its end.
func (k *kubernetes) jobCommand(job string) string {
	k.t.Helper()
	var spec podSpec
	k.get("job/"+job, ".spec.template.spec", &spec)
	return k.podCommand(job, spec, "--rm --ip 10.1.0.250")
}

// form runs the job that forms a group, and returns its output.
func (k *kubernetes) form(set string) string {
	k.t.Helper()
	return k.run(k.jobCommand(k.run("kubectl get job -l diskv/form=" + set + " -o jsonpath={.items[*].metadata.name}")))
}

// change runs a command of Helm, and the hook for which it waits. The error has the output of both.
func (k *kubernetes) change(set, helm string) error {
	k.t.Helper()
	ended := make(chan error, 1)
	go func() {
		_, err := k.try(helm)
		ended <- err
	}()
	unstarted := "kubectl get job -l diskv/check=" + set + ` -o go-template='{{range .items}}{{if not .status.startTime}}{{.metadata.name}}{{end}}{{end}}'`
	job := ""
	for ; job == ""; job = k.run(unstarted) { // the command of Helm has a time limit
		select {
		case err := <-ended:
			require.FailNow(k.t, "Helm has ended without its hook", "%s: %v", helm, err)
		case <-time.After(200 * time.Millisecond):
		}
	}
	_, failure := k.try(k.jobCommand(job))
	now := time.Now().UTC().Format(time.RFC3339)
	status := `"succeeded": 1, "completionTime": "NOW", "conditions": [{"type": "SuccessCriteriaMet", "status": "True"}, {"type": "Complete", "status": "True"}]`
	if failure != nil {
		status = `"failed": 1, "conditions": [{"type": "FailureTarget", "status": "True"}, {"type": "Failed", "status": "True"}]`
	}
	k.run(strings.ReplaceAll(`kubectl patch job `+job+` --subresource status --type merge -p '{"status": {"startTime": "NOW", `+status+`}}'`, "NOW", now))
	err := <-ended
	require.Equal(k.t, failure == nil, err == nil, "Helm ends like its job: %v, %v", err, failure)
	return errors.Join(failure, err)
}

func (k *kubernetes) replicas(set string) (n int) {
	k.t.Helper()
	k.get("statefulset/"+set, ".spec.replicas", &n)
	return n
}

func (k *kubernetes) startPods(set string) {
	k.t.Helper()
	for i := range k.replicas(set) {
		k.startPod(set, i)
	}
}

func (k *kubernetes) deletePods(pods string) {
	k.t.Helper()
	k.run("for pod in " + pods + "; do podman rm -f $pod; done")
}

func (k *kubernetes) awaitReady(set string) {
	k.t.Helper()
	for i := range k.replicas(set) {
		k.await(k.probes[fmt.Sprint(set, "-", i)], "ready")
	}
}

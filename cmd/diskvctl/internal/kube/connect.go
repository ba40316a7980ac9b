package kube

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"diskv/internal/sys/certs"
)

// AccountDir is the directory in which a pod finds the files of its service account.
const AccountDir = "/var/run/secrets/kubernetes.io/serviceaccount"

// InCluster returns the API server of the pod in which the program runs.
func InCluster(accountDir string, env func(string) (string, bool)) (*API, error) {
	host, _ := env("KUBERNETES_SERVICE_HOST")
	port, _ := env("KUBERNETES_SERVICE_PORT")
	namespace, err := os.ReadFile(filepath.Join(accountDir, "namespace"))
	if err != nil {
		return nil, fmt.Errorf("this command is for the jobs of the Helm chart, and needs their service account: %w", err)
	}
	config, err := certs.Files{CA: filepath.Join(accountDir, "ca.crt")}.Load()
	if err != nil {
		return nil, err
	}
	return &API{
		Client:    &http.Client{Transport: &http.Transport{TLSClientConfig: config}},
		URL:       "https://" + net.JoinHostPort(host, port),
		Namespace: strings.TrimSpace(string(namespace)),
		tokenFile: filepath.Join(accountDir, "token"),
	}, nil
}

// authorize adds the token to a request. It reads the file each time, because the kubelet renews it.
func (a *API) authorize(request *http.Request) error {
	if a.tokenFile == "" {
		return nil
	}
	token, err := os.ReadFile(a.tokenFile)
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	return err
}

// ThroughKubectl returns the API server of a context of kubectl, which knows every way to log in. The proxy listens on a
// socket that only this user can reach, until stop. An empty context or namespace means the current one.
func ThroughKubectl(ctx context.Context, kubeContext, namespace string, stderr io.Writer) (_ *API, stop func(), _ error) {
	kubectl := func(args ...string) *exec.Cmd {
		cmd := exec.CommandContext(ctx, "kubectl", append(args, "--context="+kubeContext)...)
		cmd.Stderr = stderr
		return cmd
	}
	current, err := kubectl("config", "view", "--minify", "--output=jsonpath={.contexts[0].context.namespace}").Output()
	if err != nil {
		return nil, nil, fmt.Errorf("this command needs kubectl with a context, so run it on your workstation: %w", err)
	}
	dir, err := os.MkdirTemp("", "diskv")
	if err != nil {
		return nil, nil, err
	}
	socket := filepath.Join(dir, "api")
	proxy := kubectl("proxy", "--unix-socket="+socket, "--append-server-path") // Rancher names the cluster in that path
	proxy.Stdin = os.Stdin                                                     // a login may ask for a password
	stopProxy, err := startProxy(proxy)
	if err != nil {
		_ = os.RemoveAll(dir)
		return nil, nil, fmt.Errorf("kubectl proxy: %w", err)
	}
	transport := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}}
	stop = func() {
		transport.CloseIdleConnections()
		stopProxy()
		_ = os.RemoveAll(dir)
	}
	namespace = cmp.Or(namespace, strings.TrimSpace(string(current)), "default")
	warn := func(format string, args ...any) { _, _ = fmt.Fprintf(stderr, format, args...) }
	return &API{
		Client: &http.Client{Transport: transport}, URL: "http://localhost", Namespace: namespace, context: kubeContext,
		patience: workstationPatience, warn: warn,
	}, stop, nil
}

// startProxy starts kubectl proxy, and waits for the line that it prints when it listens.
func startProxy(proxy *exec.Cmd) (stop func(), _ error) {
	out, err := proxy.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := proxy.Start(); err != nil {
		return nil, err
	}
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		return nil, cmp.Or(proxy.Wait(), err)
	}
	return func() {
		_ = proxy.Process.Kill()
		_ = proxy.Wait()
	}, nil
}

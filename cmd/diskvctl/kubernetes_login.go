package main

import (
	"context"
	"net"

	"diskv/client"
	"diskv/cmd/internal/cli"
	"diskv/internal/sys/input"
	"diskv/internal/sys/pod"
)

// The pods of the chart take their password from a Secret, which anybody may edit. That must not lock diskvctl out,
// because only it can tell what has happened. The same Secret has the cluster secret, which replaces the login.

// usesSecretOfPods reports whether diskvctl runs in a pod of the chart, with the login that the chart has set.
func (a *app) usesSecretOfPods() bool {
	given, _ := a.env("DISKV_PASSWORD_FILE")
	secretFile, _ := a.env("DISKV_CLUSTER_SECRET_FILE")
	addrs := a.addrs()
	if len(addrs) == 0 || secretFile == "" || given != a.passwordFile || a.options.User != "" {
		return false
	}
	_, inPod := pod.At(addrs[0])
	return inPod
}

// secretOfPods returns the cluster secret that the chart has mounted.
func (a *app) secretOfPods() (input.Secret, error) {
	file, _ := a.env("DISKV_CLUSTER_SECRET_FILE")
	return cli.ClusterSecret(file, a.env)
}

// openAsMember opens a client that proves the cluster secret instead of a password.
func (a *app) openAsMember(ctx context.Context) (*client.Client, error) {
	secret, err := a.secretOfPods()
	if err != nil {
		return nil, err
	}
	p, _ := pod.At(a.addrs()[0])
	a.Warnf("the password in the Secret differs from that of the group, so this command uses the cluster secret; %s changes the password", p.Command("rotate"))
	dial := func(ctx context.Context, addr string) (net.Conn, error) { return a.dialAsMember(ctx, addr, secret) }
	return client.Options{Dial: dial, FailFast: a.options.FailFast}.Open(ctx, a.addrs()...)
}

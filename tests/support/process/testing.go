package process

import (
	"cmp"
	"context"
	"testing"
	"time"

	"diskv/client"
)

// Patiently returns a context that ends after [Patience], or with the test.
func Patiently(tb testing.TB) context.Context {
	tb.Helper()
	ctx, cancel := context.WithTimeout(tb.Context(), Patience)
	tb.Cleanup(cancel)
	return ctx
}

// StartCluster starts a cluster that ends with the test. A panic of any process fails the
// test, and a failed test shows the logs of all members.
func StartCluster(tb testing.TB, o Options) *Cluster {
	tb.Helper()
	binary, err := Binary() // the build has no time limit
	if err != nil {
		tb.Fatal(err)
	}
	o.Binary, o.Dir = cmp.Or(o.Binary, binary), cmp.Or(o.Dir, tb.TempDir())
	c, err := Start(Patiently(tb), o)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		c.Close()
		for _, m := range c.Machines() {
			if m.Child == nil {
				continue
			}
			if err := m.Alarm(); err != nil {
				tb.Error(err)
			}
			if tb.Failed() {
				tb.Logf("%s:\n%s", m.Name, m.Tail())
			}
		}
	})
	return c
}

// StartGroup is [StartCluster] for one plain group.
func StartGroup(tb testing.TB, o Options) *Group {
	tb.Helper()
	return StartCluster(tb, o).Groups[0]
}

// ClientOptions let a Go client leave a paused member sooner than by default.
var ClientOptions = client.Options{StallTimeout: 6 * time.Second}

// Client opens a Go client that ends with the test.
func Client(tb testing.TB, addrs []string) *client.Client {
	tb.Helper()
	return openClient(tb, ClientOptions, addrs)
}

// Client is like the function [Client] for the present members, and logs in.
func (g *Group) Client(tb testing.TB) *client.Client {
	tb.Helper()
	o := ClientOptions
	o.Password = g.options.Password
	return openClient(tb, o, g.Public)
}

func openClient(tb testing.TB, o client.Options, addrs []string) *client.Client {
	tb.Helper()
	c, err := o.Open(Patiently(tb), addrs...)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(c.Close)
	return c
}

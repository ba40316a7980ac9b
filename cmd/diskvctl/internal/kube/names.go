package kube

import (
	"context"
	"errors"
	"net"
	"time"
)

// nameCacheTime exceeds the 30 seconds for which the DNS of a cluster remembers that a name did not exist.
const nameCacheTime = 35 * time.Second

// Lookup is [net.Resolver.LookupHost].
type Lookup func(ctx context.Context, host string) ([]string, error)

// AwaitNames waits until DNS knows each running member, whose addresses are in the order of the pods. Otherwise members that have just
// started would look as if they were down. If a name stays unknown, the next request to that member says so.
func (now *Installed) AwaitNames(ctx context.Context, addresses []string, lookup Lookup) {
	ctx, cancel := context.WithTimeout(ctx, nameCacheTime)
	defer cancel()
	for i, address := range addresses {
		if p := now.pods[i]; p == nil || p.Status.Phase != "Running" {
			continue
		}
		host, _, _ := net.SplitHostPort(address)
		for isUnknown(ctx, host, lookup) {
			if pause(ctx, pollInterval) != nil {
				return
			}
		}
	}
}

func isUnknown(ctx context.Context, host string, lookup Lookup) bool {
	_, err := lookup(ctx, host)
	failure, ok := errors.AsType[*net.DNSError](err)
	return ok && failure.IsNotFound
}

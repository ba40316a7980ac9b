// Package sockets is the one place where diskv listens, dials and looks up names.
//
// The clock of testing/synctest stands still while any goroutine waits for the kernel. So a server can run in
// virtual time only if none of its sockets is real, including those that it opens for itself. Package
// tests/support/bubble therefore puts a network in memory behind this package.
package sockets

import (
	"context"
	"net"
)

// Network opens sockets, with the arguments and errors of package net.
type Network interface {
	Listen(network, address string) (net.Listener, error)
	Dial(ctx context.Context, d *net.Dialer, network, address string) (net.Conn, error)
	LookupIPAddr(ctx context.Context, host string) ([]net.IPAddr, error)
}

// Current returns the network of the calling goroutine. Only tests/support/bubble replaces it, before any test runs.
var Current = func() Network { return Kernel{} }

// Virtual reports whether the caller runs in virtual time. It must then not wait for epoll or a timerfd.
func Virtual() bool { return Current() != Kernel{} }

// Listen is [net.Listen].
func Listen(network, address string) (net.Listener, error) { return Current().Listen(network, address) }

// Dial is [net.Dial].
func Dial(network, address string) (net.Conn, error) {
	return DialContext(context.Background(), network, address)
}

// DialContext is [net.Dialer.DialContext] without options.
func DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	return DialWith(ctx, new(net.Dialer), network, address)
}

// DialWith is [net.Dialer.DialContext].
func DialWith(ctx context.Context, d *net.Dialer, network, address string) (net.Conn, error) {
	return Current().Dial(ctx, d, network, address)
}

// LookupIPAddr is [net.Resolver.LookupIPAddr].
func LookupIPAddr(ctx context.Context, host string) ([]net.IPAddr, error) {
	return Current().LookupIPAddr(ctx, host)
}

// Kernel is the real network.
type Kernel struct{}

// Listen implements [Network].
func (Kernel) Listen(network, address string) (net.Listener, error) {
	return net.Listen(network, address)
}

// Dial implements [Network].
func (Kernel) Dial(ctx context.Context, d *net.Dialer, network, address string) (net.Conn, error) {
	return d.DialContext(ctx, network, address)
}

// LookupIPAddr implements [Network].
func (Kernel) LookupIPAddr(ctx context.Context, host string) ([]net.IPAddr, error) {
	return net.DefaultResolver.LookupIPAddr(ctx, host)
}

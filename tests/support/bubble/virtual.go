//go:build !e2e

package bubble

// Real is true if [Test] runs in real time, on real sockets.
const Real = false

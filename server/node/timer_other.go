//go:build !linux || portable

package node

func newTimer() (timer, error) { return newRuntimeTimer(), nil }

//go:build !linux

package main

// pinThread does nothing, because this system chooses the CPU.
func pinThread() error { return nil }

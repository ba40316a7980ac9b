package main

import "golang.org/x/sys/unix"

// pinThread binds this thread to the first CPU that it may use. Virtual CPUs differ in speed, so both builds need the same one.
func pinThread() error {
	var cpus unix.CPUSet
	if err := unix.SchedGetaffinity(0, &cpus); err != nil {
		return err
	}
	first := 0
	for !cpus.IsSet(first) {
		first++
	}
	cpus.Zero()
	cpus.Set(first)
	return unix.SchedSetaffinity(0, &cpus)
}

//go:build !linux

package hugepages

func systemKernel() kernel { return nil }

package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWrongUsageOfPowercut(t *testing.T) {
	for args, want := range map[string]string{
		"--rounds 0":                 "--rounds 0: must be above 0",
		"--file-systems zfs":         `--file-systems "zfs": must be one of ext4, xfs, btrfs`,
		"--file-systems=":            "--file-systems: name at least one",
		"--file-systems xfs,xfs":     "xfs is named twice",
		"--scenarios flood":          `--scenarios "flood": must be one of load, twice`,
		"--control --scenarios kill": "omit --scenarios",
	} {
		status, _, stderr := called(t, strings.Fields("powercut "+args)...)
		require.Equal(t, exitUsage, status, args)
		require.Contains(t, stderr, want)
	}
	status, _, stderr := called(t, "powercut", "--programs", t.TempDir())
	require.Equal(t, exitFailure, status)
	require.Contains(t, stderr, "run make build")
}

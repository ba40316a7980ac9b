//go:build !linux

package demo

import "syscall"

// endsWithParent has no effect, because only Linux can tie a process to its parent.
func endsWithParent() *syscall.SysProcAttr { return nil }

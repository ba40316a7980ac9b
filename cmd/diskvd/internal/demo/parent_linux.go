package demo

import "syscall"

// endsWithParent makes a member end even if the demo itself gets kill -9.
func endsWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }

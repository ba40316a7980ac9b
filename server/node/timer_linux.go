//go:build !portable

package node

import (
	"fmt"
	"os"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"diskv/internal/sys/sockets"
)

// timerfd wakes one thread, like bytes on a socket. A timer of the runtime also
// wakes a second thread and the runtime's monitor, which doubles the cost of an idle member.
type timerfd struct {
	file *os.File
	raw  syscall.RawConn
}

func newTimer() (timer, error) {
	if sockets.Virtual() {
		return newRuntimeTimer(), nil
	}
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("timerfd_create", err)
	}
	t := &timerfd{file: os.NewFile(uintptr(fd), "timer")}
	err = t.file.SetDeadline(time.Time{})
	if err == nil { // fails unless the runtime watches the file
		t.raw, err = t.file.SyscallConn()
	}
	if err != nil {
		t.close()
		return nil, fmt.Errorf("watch a timerfd: %w", err)
	}
	return t, nil
}

func (t *timerfd) set(after time.Duration) {
	spec := unix.ItimerSpec{Value: unix.NsecToTimespec(int64(max(after, 1)))}               // zero would stop it
	_ = t.raw.Control(func(fd uintptr) { _ = unix.TimerfdSettime(int(fd), 0, &spec, nil) }) // valid arguments cannot fail
}

func (t *timerfd) wait() bool {
	return t.raw.Read(func(fd uintptr) bool {
		var count uint64
		_, _, errno := unix.RawSyscall(unix.SYS_READ, fd, uintptr(unsafe.Pointer(&count)), unsafe.Sizeof(count))
		return errno != unix.EAGAIN
	}) == nil
}

func (t *timerfd) close() { _ = t.file.Close() }

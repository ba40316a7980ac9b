package main

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"sync"
	"syscall"

	"diskv/cmd/diskvd/internal/logqueue"
	"diskv/internal/sys/certs"
	"diskv/internal/sys/vfs"
)

// logFile is the file of --log-file. Without a path, reopen and close do nothing.
type logFile struct {
	path     string
	optional bool      // from the directive logfile, which may name a file of another user
	fallback io.Writer // replaces such a file
	onLoss   func(lines int)

	mu    sync.Mutex
	file  *os.File
	queue *logqueue.Queue // before the file, which may be a pipe such as /dev/stdout
}

// reopen opens the path. After an error the previous file stays in use.
func (l *logFile) reopen() error {
	if l.path == "" {
		return nil
	}
	file, err := vfs.OpenOwned(l.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o640)
	if err != nil {
		return fmt.Errorf("--log-file: %w", err)
	}
	l.replace(file)
	return nil
}

// open is the first reopen. An optional file that cannot be opened gives way to fallback.
func (l *logFile) open(fallback io.Writer, w *warnings) error {
	err := l.reopen()
	if err == nil || !l.optional {
		return err
	}
	w.add(fmt.Sprintf("the log goes to standard error: correct or remove logfile: %v", errors.Unwrap(err)))
	l.path, l.fallback = "", fallback
	return nil
}

func (l *logFile) close() { l.replace(nil) }

func (l *logFile) replace(file *os.File) {
	l.mu.Lock()
	old, rest := l.file, l.queue
	l.file = file
	l.queue = logqueue.New(file, l.onLoss)
	l.mu.Unlock()
	if old != nil {
		rest.Flush()
		_ = old.Close()
	}
}

func (l *logFile) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.fallback != nil {
		return l.fallback.Write(line)
	}
	if l.file == nil {
		return 0, os.ErrClosed
	}
	return l.queue.Write(line)
}

// hangupSource calls f after each SIGHUP, until stop returns. Tests in virtual time have their own,
// because no signal may enter a synctest bubble.
type hangupSource func(f func()) (stop func())

// onHangup is the [hangupSource] of the process.
func onHangup(f func()) (stop func()) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGHUP)
	var handler sync.WaitGroup
	handler.Go(func() {
		for range signals {
			f()
		}
	})
	return func() {
		signal.Stop(signals)
		close(signals)
		handler.Wait()
	}
}

// reload reopens the log file, and logs the state of the TLS files. Each new connection
// reads them anyway.
func reload(logger *slog.Logger, log *logFile, files certs.Files) {
	if err := log.reopen(); err != nil {
		logger.Warn("the previous log file stays in use: correct the path and send SIGHUP again", "error", err)
	}
	switch config, err := files.Load(); {
	case err != nil:
		logger.Warn("new connections keep the previous certificate: correct the TLS files", "error", err)
	case files.Cert != "":
		logger.Info("reloaded", "certificate_expires", config.Certificates[0].Leaf.NotAfter)
	default:
		logger.Info("reloaded")
	}
}

// notifyStarted tells systemd, if it started the process, that it has loaded its
// data and listens. See sd_notify(3).
func notifyStarted(env func(string) (string, bool)) error {
	socket, _ := env("NOTIFY_SOCKET")
	if socket == "" {
		return nil
	}
	conn, err := net.Dial("unixgram", socket)
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = io.WriteString(conn, "READY=1")
	return err
}

package kube

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"math"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"diskv/cmd/internal/cli"
)

// The output of a job reaches the operator as the log of its pod. But a kubelet rotates that log at 10 MiB, and serves only
// the newest file. So a job leaves a checksum of its output in its termination message, which no rotation touches.
// The output includes the tool's messages, so a job does not suit an export of data.

// TerminationLog is the file whose content becomes the termination message of a container.
const TerminationLog = "/dev/termination-log"

const sumPrefix = "output: "

// bySignal plus the number of a signal is the exit status of a container that it has ended.
const bySignal = 128

var sumTable = crc64.MakeTable(crc64.ECMA)

// outputSum is the length and the checksum of an output. It skips line feeds, which a container runtime may add. It counts
// carriage returns, because containerd drops some, and so damages binary data.
type outputSum struct {
	bytes int64
	crc   uint64
}

func (s *outputSum) Write(p []byte) (int, error) {
	for line := range bytes.SplitSeq(p, []byte("\n")) {
		s.bytes += int64(len(line))
		s.crc = crc64.Update(s.crc, sumTable, line)
	}
	return len(p), nil
}

func (s *outputSum) String() string {
	return fmt.Sprintf("%s%d bytes, checksum %016x", sumPrefix, s.bytes, s.crc)
}

// RunSummed runs a tool within its job. Both its streams go to out, and their sum to a file. The error has its exit status.
func RunSummed(ctx context.Context, command []string, out io.Writer, sumFile string) error {
	const killed = bySignal + int(syscall.SIGKILL)
	var sum outputSum
	tool := exec.CommandContext(ctx, command[0], command[1:]...)
	tool.Cancel = func() error { return tool.Process.Signal(syscall.SIGTERM) }
	tool.Stdout = io.MultiWriter(out, &sum)
	tool.Stderr = tool.Stdout
	err := tool.Run()
	exit, ended := errors.AsType[*exec.ExitError](err)
	if err != nil && !ended {
		return err
	}
	if err := os.WriteFile(sumFile, []byte(sum.String()), 0o600); err != nil || !ended {
		return err
	}
	if exit.ExitCode() < 0 {
		return cli.ExitError{Status: killed}
	}
	return cli.ExitError{Status: exit.ExitCode()}
}

var errRotated = errors.New("the kubelet has rotated the log of the job, has put an error into it, or has changed its line ends, so the output is not whole")

// resumed writes each byte of a log once, although each stream of it starts at the beginning.
type resumed struct {
	out     io.Writer
	written int64
	sum     outputSum // of the written bytes
	failed  error     // of a write; out may have a part of those bytes, so nothing may follow
}

// copy writes the new part of a stream. It writes nothing if the stream no longer begins with the written bytes.
func (r *resumed) copy(stream io.Reader) error {
	var again outputSum
	if _, err := io.Copy(&again, io.LimitReader(stream, r.written)); err != nil {
		return silentError{err}
	}
	if again != r.sum {
		return errRotated
	}
	buffer := make([]byte, 32<<10)
	for {
		n, readErr := stream.Read(buffer)
		if _, err := io.MultiWriter(r.out, &r.sum).Write(buffer[:n]); err != nil {
			r.failed = err
			return err
		}
		r.written += int64(n)
		if errors.Is(readErr, io.EOF) {
			return nil
		}
		if readErr != nil {
			return silentError{readErr}
		}
	}
}

// copyLog copies the log of a pod. Proxies end an idle stream, so following a long job takes several calls.
// A stream that stalls ends like a broken one.
func (t *Tools) copyLog(ctx context.Context, p *pod, log *resumed, follow bool) error {
	query := fmt.Sprintf("/%s/log?follow=%t&container=%s", p.Metadata.Name, follow, toolContainer)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var stall *time.Timer
	stall = time.AfterFunc(math.MaxInt64, func() {
		if follow && t.stillRuns(ctx, p) {
			stall.Reset(requestTimeout)
		} else {
			cancel()
		}
	})
	stall.Reset(requestTimeout)
	defer stall.Stop()
	stream, err := t.API.open(ctx, http.MethodGet, t.API.path(pods, query), "", nil)
	if err != nil {
		return err
	}
	defer stream.Close()
	return log.copy(timedReader{stream, stall})
}

// stillRuns reports whether the silence of a pod's log may be that of its tool.
func (t *Tools) stillRuns(ctx context.Context, p *pod) bool {
	var now pod
	err := t.API.doOnce(ctx, http.MethodGet, t.API.path(pods, "/"+p.Metadata.Name), "", nil, &now)
	return err == nil && now.tool().Running != nil && !now.lostNode()
}

// timedReader runs a timer during each read. So a slow reader of the output does not look like a stalled stream.
type timedReader struct {
	stream io.Reader
	stall  *time.Timer
}

func (r timedReader) Read(p []byte) (int, error) {
	r.stall.Reset(requestTimeout)
	defer r.stall.Stop()
	return r.stream.Read(p)
}

// copyRest copies what is missing of the log of an ended job. It returns an error unless the output is whole.
func (t *Tools) copyRest(ctx context.Context, p *pod, log *resumed) error {
	sum := p.tool().Terminated.Message
	if sum == log.sum.String() {
		return nil
	}
	err := t.API.retry(ctx, func() error { return t.copyLog(ctx, p, log, false) })
	if err == nil && strings.HasPrefix(sum, sumPrefix) && sum != log.sum.String() {
		err = errRotated
	}
	if errors.Is(err, errRotated) {
		return fmt.Errorf("%w; the tool has ended with status %d: select less with its flags, or run it on your workstation", err, p.tool().Terminated.ExitCode)
	}
	return err
}

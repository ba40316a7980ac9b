package main

import (
	"fmt"
	"io"
	"log/slog"
	"sync"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"diskv/cmd/diskvd/internal/logqueue"
	"diskv/cmd/internal/cli"
	"diskv/internal/sys/certs"
	"diskv/internal/sys/input"
)

// frame is what a member and the proxy have in common as processes: the environment, the log, SIGHUP and the report to systemd.
// A process has one. Both also dial through names.Shared, and fit their clients to the limit of open files with package sizing.
type frame struct {
	env       func(string) (string, bool)
	hangups   hangupSource
	stderr    *logqueue.Queue
	warnings  warnings
	logFormat string
	log       logFile

	mu     sync.Mutex
	logger *slog.Logger // nil while the log is closed
	tls    certs.Files
}

func newFrame(env func(string) (string, bool), hangups hangupSource, stderr io.Writer) *frame {
	f := &frame{env: env, hangups: hangups}
	f.stderr = logqueue.New(cli.TextOnly(stderr), f.reportLoss)
	f.log.onLoss = f.reportLoss
	return f
}

// logFlags defines the flags of the log.
func (f *frame) logFlags(flags *pflag.FlagSet) {
	bind(flags, "log", &f.logFormat)
	bind(flags, "log-file", &f.log.path)
}

// newLogger returns the logger that the flags describe. It needs [frame.openLog] before its first line.
func (f *frame) newLogger(level slog.Leveler) (*slog.Logger, error) {
	var out io.Writer = f.stderr
	if f.log.path != "" {
		out = &f.log
	}
	handling := &slog.HandlerOptions{Level: level, ReplaceAttr: hidePasswords}
	switch f.logFormat {
	case "text":
		return slog.New(slog.NewTextHandler(out, handling)), nil
	case "json":
		return slog.New(slog.NewJSONHandler(out, handling)), nil
	}
	return nil, fmt.Errorf("--log %q: must be text or json", f.logFormat)
}

// hidePasswords takes the passwords of URLs out of the message and the values of a line of the log.
func hidePasswords(_ []string, a slog.Attr) slog.Attr {
	if _, isError := a.Value.Any().(error); isError || a.Value.Kind() == slog.KindString {
		a.Value = slog.StringValue(input.WithoutPasswords(a.Value.String()))
	}
	return a
}

// openLog opens the file of the log, and logs the warnings about the input. From then on SIGHUP reopens that file, and checks those of TLS.
func (f *frame) openLog(logger *slog.Logger, tls certs.Files) error {
	if err := f.log.open(f.stderr, &f.warnings); err != nil {
		return cli.UsageError{Err: err}
	}
	f.warnings.flush(logger)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.logger = logger
	f.tls = tls
	return nil
}

func (f *frame) closeLog() {
	f.mu.Lock()
	f.logger = nil
	f.mu.Unlock()
	f.log.close()
}

// survivingHangups returns an action that SIGHUP does not end, also before its log is open.
func (f *frame) survivingHangups(action func(*cobra.Command) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, _ []string) error {
		stop := f.hangups(f.hangUp)
		defer stop()
		return action(cmd)
	}
}

func (f *frame) hangUp() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.logger != nil {
		reload(f.logger, &f.log, f.tls)
	}
}

func (f *frame) reportLoss(lines int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.logger != nil {
		f.logger.Warn("lines of the log were lost, because nothing took them: check the collector of logs", "lines", lines)
	}
}

// reportStart tells systemd that the process listens.
func (f *frame) reportStart(logger *slog.Logger) {
	if err := notifyStarted(f.env); err != nil {
		logger.Warn("cannot report the start to systemd: check NOTIFY_SOCKET", "error", err)
	}
}

package main

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"diskv/cmd/internal/cli"
	"diskv/datadir"
	"diskv/internal/sys/conf"
	"diskv/internal/sys/dirnames"
	"diskv/internal/sys/input"
	"diskv/server"
	"diskv/server/join"
)

// Directives of Redis with a path. Redis runs in its dir, so a relative path starts there.
var (
	outputDirectives = strings.Fields("logfile pidfile unixsocket")
	inputDirectives  = strings.Fields("aclfile tls-ca-file tls-cert-file tls-key-file")
)

// readPaths resolves the paths of these directives. A file to read that dir lacks stays relative
// to the current directory, as with a flag.
func (o *serveOptions) readPaths(f *configFile) error {
	var problems conf.Problems
	for _, name := range slices.Concat([]string{"dir"}, outputDirectives, inputDirectives) {
		d := f.last[name]
		if f.value(name) == "" {
			continue
		}
		path, err := input.Path(d.Args[0])
		if err != nil {
			problems.Add(d.Errorf("%s %q: %w", d.Name, d.Args[0], err))
			delete(f.last, name)
			continue
		}
		if name == "dir" {
			f.workDir = path
			continue
		}
		if inDir := conf.Resolve(f.workDir, path); slices.Contains(outputDirectives, name) || exists(inDir) {
			path = inDir
		}
		f.set(name, path, d)
	}
	return problems.Err()
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// hasSnapshot reports whether a directory has a snapshot of diskv. A folder named snapshot alone may be anybody's.
func hasSnapshot(dir string) bool {
	entries, _ := os.ReadDir(filepath.Join(dir, "snapshot"))
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool { return filepath.Ext(e.Name()) == ".snap" })
}

// readDir selects the data directory: dir itself if diskv has it alone, or else its subdirectory.
func (o *serveOptions) readDir(f *configFile) error {
	o.opts.RedisDir = f.workDir
	if f.workDir == "" {
		return nil
	}
	entries, _ := os.ReadDir(f.workDir) // the server reports an unusable directory
	has := func(match func(name string) bool) bool {
		return slices.ContainsFunc(entries, func(e os.DirEntry) bool { return match(e.Name()) })
	}
	own := has(func(name string) bool { return strings.HasPrefix(name, "IDENTITY") || name == "wal" })
	own = own || hasSnapshot(f.workDir) // a damaged directory must not start as an empty one
	shared := has(func(name string) bool { return !strings.HasPrefix(name, ".") && name != "lost+found" })
	for _, name := range outputDirectives {
		if path := f.value(name); path != "" && filepath.Dir(path) == filepath.Clean(f.workDir) {
			shared = true
			o.madeDir = f.workDir
			if !o.check {
				_ = os.MkdirAll(f.workDir, 0o750) // the writer of the file reports a failure
			}
		}
	}
	dir := f.workDir
	if sub := filepath.Join(dir, dirnames.Subdirectory); shared && !own || exists(sub) && !exists(filepath.Join(dir, "IDENTITY")) {
		dir = sub
	}
	f.set("dir", dir, f.last["dir"])
	return nil
}

// warnOfRedisData says at once why an empty member that may still find its group will not found one.
func (o *serveOptions) warnOfRedisData(opts server.Options, stderr io.Writer) {
	err := opts.Complete()
	if err != nil || !opts.Joinable() || join.Needed(&opts) || !datadir.Unplaced(nil, opts.Dir) {
		return
	}
	text := opts.FoundingObstacle()
	if text == "" {
		return
	}
	opts.Logger.Warn(text)
	if o.log.path != "" {
		_, _ = fmt.Fprintln(cli.TextOnly(stderr), "diskvd:", text)
	}
}

// writePID writes the file of pidfile, and returns a function that removes it. As in Redis, a failure
// does not prevent the start.
func writePID(path string, logger *slog.Logger) (remove func()) {
	if path == "" {
		return func() {}
	}
	own := fmt.Sprintln(os.Getpid())
	err := checkPIDFile(path)
	if err == nil {
		err = os.WriteFile(path, []byte(own), 0o644)
	}
	if err != nil {
		logger.Warn("pidfile has no effect: give another path, or remove the line", "error", err)
		return func() {}
	}
	return func() {
		if content, _ := os.ReadFile(path); string(content) == own {
			_ = os.Remove(path)
		}
	}
}

// checkPIDFile protects a file with other content, and that of a running process such as Redis.
func checkPIDFile(path string) error {
	info, err := os.Stat(path)
	if err != nil || info.Size() == 0 {
		return nil
	}
	var content []byte
	if info.Size() < 32 {
		content, _ = os.ReadFile(path)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(content)))
	switch {
	case err != nil || pid <= 0:
		return fmt.Errorf("%s holds something other than a process id", path)
	case pid != os.Getpid() && !errors.Is(syscall.Kill(pid, 0), syscall.ESRCH):
		return fmt.Errorf("%s names the running process %d", path, pid)
	}
	return nil
}

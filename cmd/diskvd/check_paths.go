package main

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"diskv/internal/sys/conf"
	"diskv/internal/sys/dirnames"
)

// localError is a fault of this machine or this user, and not of the settings.
type localError struct{ error }

// checkPaths returns the reasons why a start could not create its log file or its unix sockets. A directory that is missing or
// closed to this user gets only a note, because the check may run on another machine than the start.
func (o *serveOptions) checkPaths() error {
	var problems conf.Problems
	if err := o.checkLogFile(); err != nil {
		problems.Add(o.locate(fmt.Errorf("--log-file %s: %w", o.log.path, err)))
	}
	problems.Add(o.checkLogName())
	if err := o.checkDataDirectory(); err != nil {
		problems.Add(o.locate(fmt.Errorf("--dir %s: %w", o.opts.Dir, err)))
	}
	var checked []string
	for _, s := range o.opts.Sockets {
		checked = append(checked, s.Address)
		if err := o.checkSocket(s.Address); err != nil {
			problems.Add(o.lastLine("unixsocket").Errorf("unixsocket %s: %w", strings.TrimPrefix(s.Address, "unix:"), err))
		}
	}
	if err := o.checkSocket(o.opts.Listen); err != nil && !slices.Contains(checked, o.opts.Listen) {
		problems.Add(o.locate(fmt.Errorf("--listen %s: %w", o.opts.Listen, err)))
	}
	if err := o.checkSocket(o.opts.SentinelListen); err != nil {
		problems.Add(o.locate(fmt.Errorf("--sentinel-listen %s: %w", o.opts.SentinelListen, err)))
	}
	for _, port := range [][2]string{{"listen", o.opts.Listen}, {"sentinel-listen", o.opts.SentinelListen}, {"http", o.opts.HTTP}} {
		if err := checkPort(port[1]); err != nil {
			problems.Add(o.locate(fmt.Errorf("--%s %s: %w", port[0], port[1], err)))
		}
	}
	var refusals conf.Problems
	for _, problem := range problems {
		if errors.As(problem, new(localError)) {
			o.warnings.add(problem.Error())
		} else {
			refusals.Add(problem)
		}
	}
	return refusals.Err()
}

// warnOfOptionalFiles notes the files of directives that a start would do without.
func (o *serveOptions) warnOfOptionalFiles() {
	note := func(directive, path string) {
		if err := checkDirectoryOf(path, o.madeDir); err != nil {
			o.warnings.add(fmt.Sprintf("%s %s would have no effect: %v", directive, path, err))
		}
	}
	if _, err := os.Stat(o.log.path); err != nil && o.log.optional {
		note("logfile", o.log.path)
	}
	if _, err := os.Stat(o.pidFile); err != nil && o.pidFile != "" {
		note("pidfile", o.pidFile)
	}
}

// checkPort returns the reason why the port of a TCP address is none. Other addresses pass.
func checkPort(address string) error {
	_, port, err := net.SplitHostPort(address)
	if err != nil || strings.HasPrefix(address, "unix:") {
		return nil //nolint:nilerr // the options have their own check of the form
	}
	if _, err := net.LookupPort("tcp", port); err != nil {
		return errors.New("a port is a number of at most 65535")
	}
	return nil
}

// checkLogFile returns the reason why a start cannot open its log. It does that before it makes the data directory.
func (o *serveOptions) checkLogFile() error {
	if o.log.path == "" || o.log.optional {
		return nil
	}
	info, err := os.Stat(o.log.path)
	if err != nil {
		path := o.log.path
		if target, err := os.Readlink(path); err == nil { // the start would create the target
			path = conf.Resolve(filepath.Dir(path), target)
		}
		return checkDirectoryOf(path, o.madeDir)
	}
	if info.IsDir() {
		return errors.New("this is a directory: give the path of a file")
	}
	return checkAccess(o.log.path, unix.W_OK)
}

// checkDataDirectory returns the reason why a start can neither use its directory nor make it.
func (o *serveOptions) checkDataDirectory() error {
	dir := o.opts.Dir
	if dir == "" {
		return nil
	}
	for !exists(dir) && dir != filepath.Dir(dir) {
		if target, err := os.Readlink(filepath.Clean(dir)); err == nil {
			return localError{fmt.Errorf("%s is a link to %s, which does not exist: mount or make that before a start here, or give another path", dir, target)}
		}
		dir = filepath.Dir(dir)
	}
	if err := checkDirectoryOf(filepath.Join(dir, "file")); err != nil {
		return err
	}
	return o.checkContent()
}

// checkContent returns the reason why a start would not take over a directory that holds no data of diskv.
func (o *serveOptions) checkContent() error {
	dir := o.opts.Dir
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil //nolint:nilerr // the start makes it
	}
	var names []string
	for _, e := range entries {
		if e.Name() == "IDENTITY" || dirnames.Remains(e.Name()) {
			return nil // only a start can judge damage
		}
		names = append(names, e.Name())
	}
	return dirnames.CheckUnused(dir, names)
}

// checkLogName refuses a log that a start would create in an empty data directory, and then take for the file of another program.
func (o *serveOptions) checkLogName() error {
	logs := filepath.Dir(o.log.path)
	if o.log.path == "" || !encloses(logs, o.opts.Dir) || !encloses(o.opts.Dir, logs) {
		return nil
	}
	if _, used := identityOf(o.opts.Dir); used || dirnames.CheckUnused(o.opts.Dir, []string{filepath.Base(o.log.path)}) == nil {
		return nil
	}
	return o.locate(fmt.Errorf("--log-file %s: in an empty data directory the name of the log must end with .log: rename it, or give another directory", o.log.path))
}

// lastLine returns the line that counts for a directive without a flag.
func (o *serveOptions) lastLine(name string) (last conf.Directive) {
	for _, d := range o.opts.Directives {
		if d.Name == name {
			last = d
		}
	}
	return last
}

// maxSocketPath is the kernel's limit in bytes.
const maxSocketPath = len(unix.RawSockaddrUnix{}.Path) - 1

// checkSocket returns the reason why an address cannot become a unix socket. Other addresses pass.
func (o *serveOptions) checkSocket(address string) error {
	path, local := strings.CutPrefix(address, "unix:")
	if !local || path == "" || path[0] == '@' { // an abstract socket has no file
		return nil
	}
	if len(path) > maxSocketPath {
		return fmt.Errorf("the path of a socket can have at most %d bytes: give a shorter one", maxSocketPath)
	}
	if info, err := os.Stat(path); err == nil && info.Mode()&fs.ModeSocket == 0 {
		return errors.New("this exists, and is no socket: give another path")
	}
	return checkDirectoryOf(path, o.madeDir, o.opts.Dir)
}

// checkDirectoryOf returns the reason why a new file cannot have a path. By then the start has made some
// directories, with their parents.
func checkDirectoryOf(path string, made ...string) error {
	dir := filepath.Dir(path)
	switch info, err := os.Stat(dir); {
	case errors.Is(err, fs.ErrNotExist) && slices.ContainsFunc(made, func(m string) bool { return m != "" && encloses(dir, m) }):
		return nil
	case errors.Is(err, fs.ErrNotExist):
		return localError{fmt.Errorf("the directory %s does not exist: make it before a start here, or give another path", dir)}
	case errors.Is(err, fs.ErrPermission):
		return localError{fmt.Errorf("%w: give another path, or run the check as the user of diskvd", err)}
	case err != nil:
		return fmt.Errorf("%w: give another path", err)
	case !info.IsDir():
		return fmt.Errorf("%s is no directory: give another path", dir)
	}
	return checkAccess(dir, unix.W_OK|unix.X_OK)
}

func checkAccess(path string, mode uint32) error {
	if err := unix.Access(path, mode); err != nil {
		return localError{fmt.Errorf("this user cannot write to %s: %w: give another path, or run the check as the user of diskvd", path, err)}
	}
	return nil
}

// encloses reports whether a directory is another one, or one of its parents.
func encloses(outer, inner string) bool {
	outer, _ = filepath.Abs(outer)
	inner, _ = filepath.Abs(inner)
	return strings.HasPrefix(inner+"/", outer+"/")
}

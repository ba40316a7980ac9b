package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"diskv/internal/sys/conf"
)

// checkPaths returns the reasons why a start could not create its log file or its unix sockets.
func (o *serveOptions) checkPaths() error {
	var problems conf.Problems
	if o.log.path != "" && !o.log.optional && !exists(o.log.path) { // a start opens it before the data directory
		if err := checkDirectoryOf(o.log.path, o.madeDir); err != nil {
			problems.Add(o.locate(fmt.Errorf("--log-file %s: %w", o.log.path, err)))
		}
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
	return problems.Err()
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
		return fmt.Errorf("the directory %s does not exist: make it, or give another path", dir)
	case err != nil:
		return fmt.Errorf("%w: give another path", err)
	case !info.IsDir():
		return fmt.Errorf("%s is no directory: give another path", dir)
	}
	if err := unix.Access(dir, unix.W_OK|unix.X_OK); err != nil {
		return fmt.Errorf("this user cannot write to %s: %w: give another path, or run the check as the user of diskvd", dir, err)
	}
	return nil
}

// encloses reports whether a directory is another one, or one of its parents.
func encloses(outer, inner string) bool {
	outer, _ = filepath.Abs(outer)
	inner, _ = filepath.Abs(inner)
	return strings.HasPrefix(inner+"/", outer+"/")
}

package process

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
)

// Binary builds diskvd and returns its path. The program stays in Go's build cache, so all
// test packages share one build. The working directory must be in a module that uses diskv.
var Binary = sync.OnceValues(func() (string, error) { return build() })

// ColdBinary is [Binary] with the build tag allcold. That program keeps every value cold, without the setting values-on-disk.
var ColdBinary = sync.OnceValues(func() (string, error) { return build("-tags", "allcold") })

func build(flags ...string) (string, error) {
	root, err := goCommand("list", "-m", "-f", "{{.Dir}}", "diskv")
	if err != nil {
		return "", err
	}
	// go test caches a result until a directory changes that the test has read.
	_ = filepath.WalkDir(root, func(_ string, e fs.DirEntry, err error) error {
		if err == nil && e.IsDir() && (e.Name() == ".git" || e.Name() == "tests") {
			return filepath.SkipDir
		}
		return nil
	})
	// A concurrent build would write to the cached file, which prevents its execution.
	lock, err := os.Open(root)
	if err != nil {
		return "", err
	}
	defer func() { _ = lock.Close() }()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return "", fmt.Errorf("lock %s: %w", root, err)
	}
	// go run keeps the program in the cache. So does go tool, but that ignores the build flags
	// in GOFLAGS, and would compile all packages again.
	locate := slices.Concat([]string{"-C", root, "run"}, flags, []string{"-exec", "echo", "./cmd/diskvd"})
	path, err := goCommand(locate...)
	if err != nil {
		return "", err
	}
	if _, err := os.Stat(path); err != nil { // a fresh build has named its temporary copy
		return goCommand(locate...)
	}
	return path, nil
}

// goCommand runs the Go tool and returns its output.
func goCommand(args ...string) (string, error) {
	out, err := exec.Command("go", args...).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("go %s: %w\n%s", strings.Join(args, " "), err, exit.Stderr)
	}
	return strings.TrimSpace(string(out)), err
}

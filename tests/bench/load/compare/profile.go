package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"diskv/tests/support/process"
)

// profiles repeats every load on diskv, without a measurement, and writes a processor
// profile of each member to WORKLOAD-MEMBER.pprof.
func (b *bench) profiles(ctx context.Context, dir string, loads []workload) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	s := b.system(diskv)
	seconds := max(1, int(b.settings.Duration/time.Second))
	for _, w := range loads {
		if err := b.settle(ctx); err != nil {
			return err
		}
		name := strings.NewReplacer(" ", "-", ",", "", ":", "").Replace(w.title)
		errs := make([]error, len(s.profiles))
		var downloads sync.WaitGroup
		for i, url := range s.profiles {
			downloads.Go(func() {
				errs[i] = download(url, seconds, filepath.Join(dir, fmt.Sprintf("%s-%d.pprof", name, i)))
			})
		}
		_, err := b.run(ctx, w, s)
		downloads.Wait()
		if err := errors.Join(append(errs, err)...); err != nil {
			return fmt.Errorf("profile %s: %w", w.title, err)
		}
		b.printf("profile %-24s go tool pprof -top %s\n", w.title, filepath.Join(dir, name+"-?.pprof"))
	}
	return nil
}

// download writes a profile of some seconds to a file.
func download(url string, seconds int, path string) error {
	profile, err := process.Get(fmt.Sprint(url, "?seconds=", seconds), time.Duration(seconds)*time.Second+process.Patience)
	if err != nil {
		return err
	}
	return os.WriteFile(path, []byte(profile), 0o644)
}

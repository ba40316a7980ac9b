package site

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"diskv/internal/sys/vfs"
	"diskv/kv"
	"diskv/shard/master"
	"diskv/snapshot"
	"diskv/tests/support/process"
)

// Offline checks the stopped site with the tools, and describes the states that they
// rebuild from each directory and backup. No result depends on today's date.
func (s Site) Offline(ctx context.Context, p process.Programs) (lines []string, _ error) {
	scratch, err := os.MkdirTemp(".", "scratch")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	for _, source := range glob("member-?", "joiner-?", "*/member-?", Archive+"/*-*-*", Backup+"/*-*-*") {
		if _, err := p.Run(ctx, "diskvlog verify"+s.KeyFlag(), source); err != nil {
			return nil, err
		}
		file := filepath.Join(scratch, "snapshot")
		if _, err := p.Run(ctx, "diskvlog replay"+s.KeyFlag()+" --force --until end --accepted --out", file, source); err != nil {
			return nil, err
		}
		state, err := describeSnapshot(file, strings.Contains(source, "master"))
		if err != nil {
			return nil, fmt.Errorf("the state of %s: %w", source, err)
		}
		lines = append(lines, source+" replays to "+state)
	}
	for _, location := range []string{Archive, Backup} {
		if _, err := p.Run(ctx, "diskvctl backup verify"+s.KeyFlag(), location); err != nil {
			return nil, err
		}
		var users string
		if location == Backup { // a single backup cannot tell the present ones
			users = " --old-users"
		}
		for i, flags := range s.restoreFlags() {
			out, err := p.Run(ctx, "diskvctl restore --json --index 0"+flags+users+s.KeyFlag(), "--from", location, "--dir", filepath.Join(scratch, fmt.Sprint(location, i)))
			if err != nil {
				return nil, err
			}
			var restored struct {
				Slot    uint64
				Cluster string // a hash of the state
			}
			if err := json.Unmarshal([]byte(out), &restored); err != nil {
				return nil, err
			}
			lines = append(lines, fmt.Sprintf("%s%s restores slot %d as cluster %s", location, flags, restored.Slot, restored.Cluster))
		}
	}
	return lines, nil
}

// restoreFlags returns the flags of diskvctl restore for each group.
func (s Site) restoreFlags() (all []string) {
	if s.options.Shardmasters == 0 && s.History != Converted {
		return []string{""}
	}
	for group := range 3 { // the shardmasters and two groups
		all = append(all, fmt.Sprint(" --addresses same --group ", group))
	}
	return all
}

func glob(patterns ...string) (paths []string) {
	for _, pattern := range patterns {
		found, _ := filepath.Glob(pattern) // fails only for a malformed pattern
		paths = slices.Concat(paths, found)
	}
	return paths
}

func describeSnapshot(file string, shardmaster bool) (string, error) {
	r, err := snapshot.Open(vfs.OS, file)
	if err != nil {
		return "", err
	}
	defer func() { _ = r.Close() }()
	if shardmaster {
		m, err := master.Restore(r.Next)
		if err != nil {
			return "", err
		}
		return fmt.Sprintf("slot %d: config %d, digest %x", r.Header().Slot, m.Newest().Num, m.Digest()), nil
	}
	s, err := kv.Restore(r.Next)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("slot %d: %d keys, %d sessions, memory %d, digest %x", r.Header().Slot, s.Keys(), s.Sessions(), s.Memory(), s.Digest()), nil
}

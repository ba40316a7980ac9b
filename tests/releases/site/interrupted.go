package site

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"diskv/internal/sys/vfs"
	"diskv/kv"
	"diskv/snapshot"
	"diskv/tests/support/process"
)

// Interrupted is a site whose members were killed before they had converged.
type Interrupted struct {
	Name string
	// Check returns an error unless the stopped directories are in the state that the name says.
	Check func(context.Context, process.Programs) error

	options process.Options
}

// The interrupted sites. Every release has all of them.
var (
	// Unchosen is a group with two writes that no member knows as chosen. The first leader has accepted [Overruled] alone,
	// and the others have since chosen other values for its slot. Both of them have accepted [Pending].
	Unchosen = Interrupted{"unchosen", checkUnchosen, process.Options{Size: 3}}
	// Lagging is a group with a member that lacks entries which the others have only in their snapshots.
	Lagging = Interrupted{"lagging", checkLagging, process.Options{Size: 3}}
	// Moving is a cluster in which config 2 moves shards from group 1 to group 2. That one serves some, and has a part of the shard of [Large].
	Moving = Interrupted{"moving", checkMoving, process.Options{Size: 1, Shardmasters: 1, Groups: 2, StoreArgs: []string{"--forward"}}}
)

// The keys that show the state of an interrupted site.
const (
	Overruled = "{a}overruled"
	Pending   = "{a}pending"
	Large     = "{a}large"
)

// Options returns the options that found the site with these programs.
func (s Interrupted) Options(p process.Programs) process.Options {
	o := Site{options: s.options}.Options(p)
	o.Args = []string{"--max-memory", maxMemory}
	return o
}

func checkUnchosen(ctx context.Context, p process.Programs) error {
	var overruled, pending []string // the members that have accepted them
	for _, dir := range glob("member-?") {
		const export = "diskvlog replay --until end --resp --out -"
		chosen, err := p.Run(ctx, export, dir)
		if err != nil {
			return err
		}
		if strings.Contains(chosen, Overruled) || strings.Contains(chosen, Pending) {
			return fmt.Errorf("%s knows an unacknowledged write as chosen", dir)
		}
		accepted, err := p.Run(ctx, export, "--accepted", dir)
		if err != nil {
			return err
		}
		if strings.Contains(accepted, Overruled) {
			overruled = append(overruled, dir)
		}
		if strings.Contains(accepted, Pending) {
			pending = append(pending, dir)
		}
	}
	if len(overruled) != 1 || len(pending) != 2 || slices.Contains(pending, overruled[0]) {
		return fmt.Errorf("%v have accepted %s, and %v have accepted %s", overruled, Overruled, pending, Pending)
	}
	return nil
}

func checkLagging(ctx context.Context, p process.Programs) error {
	var firsts, lasts []uint64
	for _, dir := range glob("member-?") {
		out, err := p.Run(ctx, "diskvlog info --json", dir)
		if err != nil {
			return err
		}
		var info struct {
			Log struct {
				First uint64 `json:"first_slot"`
				Last  uint64 `json:"last_slot"`
			}
		}
		if err := json.Unmarshal([]byte(out), &info); err != nil {
			return err
		}
		firsts = append(firsts, info.Log.First)
		lasts = append(lasts, info.Log.Last)
	}
	slices.Sort(firsts)
	if behind := slices.Min(lasts); behind == 0 || firsts[1] <= behind+1 {
		return fmt.Errorf("the logs have no gap: they begin at %v, and end at %v", firsts, lasts)
	}
	return nil
}

func checkMoving(ctx context.Context, p process.Programs) error {
	source, err := replayStore(ctx, p, "group-1/member-0")
	if err != nil {
		return err
	}
	target, err := replayStore(ctx, p, "group-2/member-0")
	if err != nil {
		return err
	}
	out, in := source.Migration().Outgoing, target.Migration().Incoming
	if len(out) != 1 || out[0].Batches == 0 || len(in) != 1 || in[0].Shards == 0 {
		return fmt.Errorf("group 1 sends %+v, and group 2 awaits %+v", out, in)
	}
	if len(maps.Collect(target.Shards().Sizes())) == 0 {
		return errors.New("group 2 serves no key yet")
	}
	if used := target.Memory(); used < LargeBytes/8 || used > LargeBytes*7/8 {
		return fmt.Errorf("group 2 has %d bytes, so not a part of the large shard", used)
	}
	return nil
}

// LargeBytes is the size of the elements of [Large]. A move needs many chunks for them.
const LargeBytes = 8 << 20

// replayStore returns the state of a group with one member.
func replayStore(ctx context.Context, p process.Programs, dir string) (*kv.Store, error) {
	scratch, err := os.MkdirTemp("", "scratch")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	file := filepath.Join(scratch, "snapshot")
	if _, err := p.Run(ctx, "diskvlog replay --until end --accepted --out", file, dir); err != nil {
		return nil, err
	}
	r, err := snapshot.Open(vfs.OS, file)
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.Close() }()
	return kv.Restore(r.Next)
}

package replay

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"diskv/tests/support/process"
)

// loseDisks deletes the data directories, sometimes again during the recovery.
func loseDisks(in *injection) {
	in.describe("disk lost; restart after %v", in.Lasts)
	process.Kill(in.members...)
	in.each((*process.Member).LoseDisk)
	if in.random.IntN(3) == 0 {
		after := in.millis(0, 800)
		in.describe("disk lost again %v after a start", after)
		in.each(in.sync)
		in.startAfter(0)
		in.sleep(after)
		in.each((*process.Member).LoseDisk)
	}
	in.each(in.sync)
	in.startAfter(in.Lasts)
}

// sync syncs the changes that a fault made to a member's disk. Otherwise a later power cut
// could undo them, which would be another fault.
func (in *injection) sync(m *process.Member) error {
	if in.disk(m) == nil {
		return nil
	}
	return filepath.WalkDir(in.disk(m).Dir(), func(path string, _ fs.DirEntry, walkErr error) error {
		f, err := os.Open(path)
		return errors.Join(walkErr, err, f.Sync(), f.Close())
	})
}

// flipBits flips one to three bits in a random file.
func flipBits(in *injection) {
	m := in.members[0]
	m.Kill()
	in.must(os.RemoveAll(filepath.Join(m.Dir, "quarantine"))) // an operator may delete it, too
	var files []string
	in.must(filepath.Walk(m.Dir, func(path string, file fs.FileInfo, err error) error {
		if err == nil && file.Mode().IsRegular() && file.Size() > 0 {
			files = append(files, path)
		}
		return err
	}))
	path, bits := pick(in, files...), pick(in, 1, 2, 3)
	in.describe("%d bits flipped in %s", bits, strings.TrimPrefix(path, m.Dir+"/"))
	b, err := os.ReadFile(path)
	in.must(err)
	for range bits {
		b[in.random.IntN(len(b))] ^= 1 << in.random.IntN(8)
	}
	in.must(os.WriteFile(path, b, 0o600))
	in.must(in.sync(m))
	in.damaged.Store(m, true)
	in.startAfter(in.Lasts)
}

// restoreOldCopy restores a copy of a data directory from before the loss of its disk.
func restoreOldCopy(in *injection) {
	m := in.members[0]
	in.describe("disk copied and lost; the copy returns %v after the recovery", in.Lasts)
	in.must(m.CopyDisk(m.Dir + "-old"))
	in.must(m.LoseDisk())
	in.must(in.sync(m))
	in.must(m.Start())
	in.must(m.Ready(in.ctx))
	epoch, err := m.Number("epoch")
	in.must(err)
	in.sleep(in.Lasts)
	in.restore(m, epoch)
}

// swapDisks starts two members with each other's directories. A single member gets a
// directory with only the IDENTITY of another one.
func swapDisks(in *injection) {
	in.describe("started with another member's directory; restart after %v", in.Lasts)
	process.Kill(in.members...)
	if m := in.members[0]; len(in.members) == 1 {
		other, dir := in.group.Members[(in.Members[0]+1)%len(in.group.Members)], m.Dir+"-foreign"
		in.must(os.MkdirAll(dir, 0o750))
		for _, name := range []string{"IDENTITY", "IDENTITY.place"} {
			if b, err := os.ReadFile(filepath.Join(other.Dir, name)); name == "IDENTITY" || !errors.Is(err, fs.ErrNotExist) {
				in.must(errors.Join(err, os.WriteFile(filepath.Join(dir, name), b, 0o600)))
			}
		}
		in.mustRefuse(m, dir)
		in.must(os.RemoveAll(dir))
	} else {
		in.mustRefuse(m, in.members[1].Dir)
		in.mustRefuse(in.members[1], m.Dir)
	}
	in.startAfter(in.Lasts)
}

// mustRefuse checks that a member refuses another member's directory. After a change of the members
// the mistake shows in the command line, which has the exit status 2.
func (in *injection) mustRefuse(m *process.Member, dir string) {
	ctx, cancel := context.WithTimeout(in.ctx, process.Patience)
	defer cancel()
	earlier := len(m.Output())
	in.must(m.Start("--dir", dir))
	status, err := m.Wait(ctx)
	in.must(err)
	if status != 1 && status != 2 || !strings.Contains(m.Output()[earlier:], "belongs to member") {
		in.must(fmt.Errorf("%s did not refuse %s: %w", m.Name, dir, m.Err()))
	}
}

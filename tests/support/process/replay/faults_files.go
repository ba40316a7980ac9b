package replay

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"diskv/tests/support/process"
)

// filePatterns match each kind of file that a restart needs.
var filePatterns = []string{"wal/0*/0*", "wal/0*/0*", "wal/MANIFEST", "snapshot/*.snap", "IDENTITY", "PEERS"}

// harm damages a file whose content ends at the given size. Zeros may follow.
type harm func(in *injection, f *os.File, size int64) error

func deleteFile(_ *injection, f *os.File, _ int64) error { return os.Remove(f.Name()) }

func shortenFile(in *injection, f *os.File, size int64) error {
	return f.Truncate(in.random.Int64N(size))
}

func flipBit(in *injection, f *os.File, size int64) error {
	b, at := make([]byte, 1), in.random.Int64N(size)
	if _, err := f.ReadAt(b, at); err != nil {
		return err
	}
	b[0] ^= 1 << in.random.IntN(8)
	_, err := f.WriteAt(b, at)
	return err
}

// underRunning returns a fault that damages one kind of file under running members. After a scrub they are
// killed, and must start from their own disks.
func underRunning(do harm) func(*injection) {
	return func(in *injection) {
		pattern := pick(in, filePatterns...)
		if in.o.ValuesOnDisk {
			pattern = pick(in, pattern, "snapshot/*.values")
		}
		in.each(func(m *process.Member) error { return in.harm(m, pattern, do) })
		in.sleep(in.Lasts)
		in.each(in.scrub)
		process.Kill(in.members...)
		in.startAfter(0)
	}
}

// harm damages a random file with content. The member may remove any file meanwhile.
func (in *injection) harm(m *process.Member, pattern string, do harm) error {
	paths, err := filepath.Glob(filepath.Join(m.Dir, pattern))
	if err != nil {
		return err
	}
	for _, i := range in.random.Perm(len(paths)) {
		done, err := in.harmFile(paths[i], do)
		if done {
			in.describe("%s of %s; killed after a scrub", strings.TrimPrefix(paths[i], m.Dir+"/"), m.Name)
		}
		if done || err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return in.harm(m, "IDENTITY", do)
}

func (in *injection) harmFile(path string, do harm) (done bool, _ error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return false, err
	}
	defer f.Close()
	content, err := io.ReadAll(f)
	size := len(bytes.TrimRight(content, "\x00"))
	if err != nil || size == 0 {
		return false, err
	}
	err = do(in, f, int64(size))
	return err == nil, err
}

// scrub waits until a member has verified its files, and repaired them if necessary.
func (in *injection) scrub(m *process.Member) error {
	c, err := m.Dial()
	if err != nil {
		return err
	}
	defer c.Close()
	c.Timeout = process.Patience
	number, err := c.Do("DISKV.SCRUB")
	if err != nil {
		return err
	}
	return process.Await(in.ctx, "the scrub of "+m.Name, func() error {
		scrubs, err := m.Number("scrubs")
		if err == nil && int64(scrubs) < number.Int {
			return errors.New("it has not ended")
		}
		return err
	})
}

package spill

import (
	"errors"

	"diskv/internal/state/cold"
)

// Peeking returns a disk that only reads the value files of some snapshots. It keeps none of them, and records no damage.
func Peeking(snapshots cold.Snapshots) cold.Disk { return peekingDisk{snapshots} }

type peekingDisk struct{ snapshots cold.Snapshots }

var errOnlyPeeks, errUnreadable = errors.New("this disk only reads"), errors.New("the bytes cannot be read")

func (d peekingDisk) Open(info cold.FileInfo) (cold.File, error) {
	return &peekedFile{d.snapshots, info}, nil
}

func (peekingDisk) Create() (cold.Writer, error) { return nil, errOnlyPeeks }

type peekedFile struct {
	snapshots cold.Snapshots
	info      cold.FileInfo
}

func (f *peekedFile) ReadAt(b []byte, offset int64) (int, error) {
	if !f.snapshots.Peek(f.info, b, offset) {
		return 0, errUnreadable
	}
	return len(b), nil
}

func (f *peekedFile) Info() cold.FileInfo     { return f.info }
func (*peekedFile) ReadAhead(_, _ int64)      {}
func (*peekedFile) Patch([]byte, int64) error { return errOnlyPeeks }
func (*peekedFile) MarkDamaged(error)         {}
func (*peekedFile) Damaged() bool             { return false }
func (*peekedFile) Release()                  {}

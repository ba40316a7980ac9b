package node

import (
	"errors"
	"io"
	"sync/atomic"

	"diskv/datadir/archive"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/reserve"
)

// errOverwritten ends a backup for which the reserve has no more room.
var errOverwritten = errors.New("the values that were overwritten during the backup take too much memory: try again under fewer writes, or raise --max-memory")

// export is the content of a backup. It frees the keys that it has written, and holds the others in the reserve.
type export struct {
	content io.ReadCloser
	hold    *reserve.Hold
	dropped atomic.Bool
	brakes  bool // the writes slow down for it
}

// exportToArchive is exportState for the archive, which would never get a snapshot under steady overwrites unless they slow down.
func (n *Node) exportToArchive(id archive.ID, state *replica.SnapshotTask) (key string, content io.ReadCloser) {
	key, e := n.exportState(id, state)
	e.brakes = true
	return key, e
}

// exportState is [archive.Export] within the reserve. It takes the image out of state.
func (n *Node) exportState(id archive.ID, state *replica.SnapshotTask) (key string, e *export) {
	if image, ok := state.Image.(*kv.Image); ok {
		image.HidePasswords()
	}
	e = new(export)
	key, e.content = archive.ExportPaced(id, readOnce(*state), n.reserve.Pressed)
	state.Image = nil
	e.hold = n.reserve.Hold(func() {
		n.logger.Warn("a backup was ended", "reason", errOverwritten)
		e.dropped.Store(true)
		_ = e.content.Close()
	})
	return key, e
}

func (e *export) Read(b []byte) (int, error) {
	n, err := e.content.Read(b)
	if e.brakes {
		e.hold.Saved()
	}
	if err != nil {
		e.hold.Release()
	}
	if err != nil && e.dropped.Load() {
		err = errOverwritten
	}
	return n, err
}

func (e *export) Close() error {
	defer e.hold.Release()
	return e.content.Close()
}

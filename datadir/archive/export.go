package archive

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"diskv/datadir"
	"diskv/internal/sys/blob"
	"diskv/replica"
	"diskv/snapshot"
)

func snapshotObject(h replica.SnapshotHeader) Object {
	return Object{Last: pointOf(h.Position()), digest: h.Digest}
}

// Export returns the key of a state in an archive, and the bytes of its snapshot. It encodes
// them on demand, with a small share of one processor. The caller must close the content.
func Export(id ID, state *replica.SnapshotTask) (key string, content io.ReadCloser) {
	return ExportPaced(id, state, func() bool { return false })
}

// ExportPaced is [Export], but runs at full speed while hurried returns true.
func ExportPaced(id ID, state *replica.SnapshotTask, hurried func() bool) (key string, content io.ReadCloser) {
	return id.key(snapshotObject(state.Header).name()), piped(func(to io.Writer) error {
		return snapshot.Write(&resting{to: to, begun: time.Now(), hurried: hurried, ratio: restRatioOf(state.Image)}, datadir.FileHeader(id.Identity(0), state), state.Image.Records)
	})
}

// bytesOf returns the approximate size of an image, or 0 if it does not know it.
func bytesOf(image replica.Image) int64 {
	if sized, ok := image.(interface{ Bytes() int64 }); ok {
		return sized.Bytes()
	}
	return 0
}

// piped returns the output of a function. After Close its next write fails.
func piped(write func(io.Writer) error) io.ReadCloser {
	r, w := io.Pipe()
	go func() { w.CloseWithError(write(w)) }()
	return r
}

const (
	restRatio   = 24 // of sleep to work
	longestRest = 200 * time.Millisecond
)

// coldRestRatio is restRatio with values on disk. Most of the work is then a wait for reads, and there is far more of it.
const coldRestRatio = 2

func restRatioOf(image replica.Image) time.Duration {
	if keys, ok := image.(interface{ ChangedSettings() []string }); ok && slices.Contains(keys.ChangedSettings(), "values-on-disk") {
		return coldRestRatio
	}
	return restRatio
}

// resting is a writer that sleeps in proportion to the caller's work between two writes.
type resting struct {
	to      io.Writer
	begun   time.Time
	hurried func() bool
	ratio   time.Duration
}

func (r *resting) Write(b []byte) (int, error) {
	if !r.hurried() {
		time.Sleep(min(r.ratio*time.Since(r.begun), longestRest))
	}
	n, err := r.to.Write(b)
	r.begun = time.Now()
	return n, err
}

// checkRate limits the verification of a snapshot in a running member, in bytes a second.
const checkRate = 32 << 20

// paced returns a Progress that slows a download to checkRate.
func paced() Progress {
	begun := time.Now()
	return func(done, _ int64) {
		time.Sleep(time.Duration(done/(checkRate/1000))*time.Millisecond - time.Since(begun))
	}
}

// Import stores the result of [Export], and reads it back. The history is one of [Outlines].
func Import(ctx context.Context, store blob.Store, key string, content io.Reader, progress Progress) (*History, Object, error) {
	id, o, ok := parseKey(key)
	if !ok {
		return nil, o, fmt.Errorf("%q is not the name of a snapshot: use the release of the group", key)
	}
	if err := store.Put(ctx, key, content); err != nil {
		return nil, o, err
	}
	h, err := outline(ctx, store, id)
	if err != nil {
		return nil, o, err
	}
	i := slices.IndexFunc(h.Snapshots, func(s Object) bool { return s.name() == o.name() })
	if i < 0 {
		return nil, o, fmt.Errorf("%s is missing after its upload: check the store", h.file(o))
	}
	return h, h.Snapshots[i], h.Check(ctx, h.Snapshots[i], progress)
}

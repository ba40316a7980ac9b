package archive

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/blob"
	"diskv/internal/sys/vfs"
)

func TestFollowerLearnsThatItCannotWrite(t *testing.T) {
	r := newRig(t)
	w := r.writer(following)
	r.choose(1)
	r.store.beforePut = func(string) error { return errDown }
	require.ErrorIs(t, w.poll(t.Context()), errDown)

	probes := 0
	r.store.beforePut = func(name string) error { probes += strings.Count(name, "/probe-"); return nil }
	for range 2 {
		w.readAt = time.Time{}
		require.NoError(t, w.poll(t.Context()))
	}
	require.Equal(t, 1, probes)
	left, err := r.store.List(t.Context(), "")
	require.NoError(t, err)
	require.Empty(t, left)
}

func TestInheritedDirectoryMustShowTheHistory(t *testing.T) {
	r := newRig(t)
	local, heir, founder := blob.Dir(vfs.NewMem(), "/archive"), r.writer(leading), r.writer(leading)
	r.choose(2)
	r.work(founder)
	poll := func() error {
		heir.readAt = time.Time{}
		return heir.poll(t.Context())
	}
	heir.Bind(local, true)
	require.NoError(t, poll())
	heir.access.unseenAt = time.Now().Add(-time.Hour)
	require.ErrorContains(t, poll(), "mount the archive")
	written, err := local.List(t.Context(), "")
	require.NoError(t, err)
	require.Empty(t, written)

	heir.MayBegin()
	require.NoError(t, poll())
	begun, err := Begun(t.Context(), local, r.id)
	require.NoError(t, err)
	require.True(t, begun)
}

func TestHangingStoreIsUnwritable(t *testing.T) {
	w := newRig(t).writer(leading)
	done := w.asking()
	require.False(t, w.Status().Unwritable)
	w.access.askedAt = time.Now().Add(-2 * hangTimeout)
	require.True(t, w.Status().Unwritable)
	done(nil)
	require.False(t, w.Status().Unwritable)
}

func TestAnEmptyLocationEndsNoFailure(t *testing.T) {
	r := newRig(t)
	heir := r.writer(following)
	r.choose(1)
	heir.Bind(blob.Dir(vfs.NewMem(), "/archive"), true)
	heir.flushErr = errDown
	require.ErrorIs(t, heir.poll(t.Context()), errDown)
}

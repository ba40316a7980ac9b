package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"diskv/internal/sys/vfs"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// tempDir returns a temporary directory, in memory if possible. Syncs cost nothing there.
func tempDir(tb testing.TB) string {
	tb.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "diskv-wal-")
	if err != nil {
		return tb.TempDir()
	}
	tb.Cleanup(func() { require.NoError(tb, os.RemoveAll(dir)) })
	return dir
}

const testID = 0x1122334455667788

// eventually waits until done returns true. The log must run in a synctest bubble.
func eventually(t *testing.T, done func() bool, hint ...any) {
	t.Helper()
	for end := time.Now().Add(10 * time.Second); !done(); time.Sleep(time.Millisecond) {
		synctest.Wait() // panics outside a bubble
		if time.Now().After(end) {
			require.Fail(t, "the log never reaches the expected state", hint...)
		}
	}
}

// quiet returns options for a log that never goes idle. Its files grow with
// each write, so their content depends only on the calls.
func quiet() Options {
	return Options{idle: time.Hour, rest: time.Hour, grows: true}
}

// acks records the reports of a log.
type acks struct {
	mu      sync.Mutex
	changed *sync.Cond
	durable uint64
	failed  []error
	late    bool // a record was reported durable after the failure
}

// ahead returns quiet options with preallocated files.
func ahead() Options { return Options{idle: time.Hour, rest: time.Hour} }

// watch directs the reports of o to the returned acks.
func watch(o *Options) *acks {
	a := &acks{}
	a.changed = sync.NewCond(&a.mu)
	o.OnDurable = func(index uint64) {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.late = a.late || len(a.failed) > 0 || index <= a.durable
		a.durable = index
		a.changed.Broadcast()
	}
	o.OnFail = func(err error) {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.failed = append(a.failed, err)
		a.changed.Broadcast()
	}
	return a
}

// wait waits until index is durable or the log has failed. It reports whether index is
// durable.
func (a *acks) wait(index uint64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	for a.durable < index && len(a.failed) == 0 {
		a.changed.Wait()
	}
	return a.durable >= index
}

func (a *acks) now() uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.durable
}

func state(s string) Record { return Record{Type: TypeState, Payload: []byte(s)} }

func data(tag uint64, s string) Record {
	return Record{Type: TypeData, Tag: tag, Payload: []byte(s)}
}

// say describes a record in one line.
func say(r Record) string {
	s := string(r.Payload)
	if len(s) > 40 {
		s = fmt.Sprintf("%s... (%d bytes)", s[:30], len(s))
	}
	return fmt.Sprintf("%d %s tag %d %q", r.Index, r.Type, r.Tag, s)
}

// collect returns a replay function and descriptions of the records that it receives.
func collect() (func(Record) error, *[]string) {
	var got []string
	return func(r Record) error {
		got = append(got, say(r))
		return nil
	}, &got
}

// reopen opens the log, closes it, and returns what it replayed.
func reopen(t *testing.T, dir string) ([]string, Report) {
	t.Helper()
	replay, got := collect()
	l, report, err := Open(dir, quiet(), replay)
	require.NoError(t, err)
	require.NoError(t, l.Close())
	return *got, report
}

// fill creates a log and syncs each batch on its own. Like a killed process, it leaves no
// mark at the end. It runs in a bubble of its own.
func fill(t *testing.T, dir string, o Options, batches ...[]Record) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		a := watch(&o)
		l, err := Create(dir, testID, []byte("state 0"), o)
		require.NoError(t, err)
		for _, b := range batches {
			ready(t, l)
			require.True(t, a.wait(l.Append(b)))
		}
		ready(t, l)
		kill(t, l)
	})
}

// ready waits until the next segment is prepared.
func ready(t *testing.T, l *Log) {
	t.Helper()
	eventually(t, l.hasNext)
}

func (l *Log) hasNext() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.next != nil
}

var errKilled = errors.New("killed")

// kill ends the log's goroutines without further writes.
func kill(t *testing.T, l *Log) {
	t.Helper()
	l.fail(errKilled)
	require.ErrorIs(t, l.Close(), errKilled)
}

// copyTree copies a directory and returns the path of the copy.
func copyTree(t *testing.T, from string) string {
	t.Helper()
	to := filepath.Join(tempDir(t), "copy")
	require.NoError(t, os.CopyFS(to, os.DirFS(from)))
	return to
}

// treeSize returns the sum of all file sizes below dir.
func treeSize(t *testing.T, dir string) (sum int64) {
	t.Helper()
	require.NoError(t, filepath.Walk(dir, func(_ string, info os.FileInfo, err error) error {
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil // the log renamed or removed it meanwhile
		case err == nil && info.Mode().IsRegular():
			sum += info.Size()
		}
		return err
	}))
	return sum
}

// bounds returns the indices of the oldest and the newest record, and the number of segments.
func (l *Log) bounds() (first, last uint64, segments int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.segments[0].prior + 1, l.last, len(l.segments)
}

func firstIndex(l *Log) uint64 { n, _, _ := l.bounds(); return n }
func lastIndex(l *Log) uint64  { _, n, _ := l.bounds(); return n }
func segmentCount(l *Log) int  { _, _, n := l.bounds(); return n }

// hooked returns the real file system with a hook.
func hooked(h vfs.Hook) vfs.FS { return h.FS(vfs.OS) }

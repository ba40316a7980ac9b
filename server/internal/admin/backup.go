package admin

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"time"

	"diskv/kv"
	"diskv/server/node"
)

// backupCommands send a snapshot to diskvctl backup, and the files of a member to diskvlog history and diskvctl undo.
var backupCommands = container(
	&kv.Spec{Name: "diskv.backup", Arity: -2, Flags: kv.Admin | kv.NoScript | kv.NoMulti, Group: "diskv", Since: "0.1.0", Complexity: "O(1)",
		Summary: "Reads a snapshot of the group."}, nil,
	Subcommand{Name: "begin", Arity: 2, Since: "0.1.0", Summary: "Begins a backup on this connection.", Run: caughtUp(patiently, (*Service).beginBackup),
		Usage: []string{"BEGIN", "    Capture the state at the leader, and return its name in an archive."}},
	Subcommand{Name: "read", Arity: 2, Since: "0.1.0", Summary: "Returns the next bytes of the backup.", Run: (*Service).readBackup,
		Usage: []string{"READ", "    Return the next bytes of the snapshot, or an empty string at its end."}},
	Subcommand{Name: "list", Arity: 2, Since: "0.5.0", Summary: "Lists the snapshots of this member.", Run: caughtUp(briefly, (*Service).listFiles),
		Usage: []string{"LIST", "    Return the applied slot of this member, and the names of its snapshots."}},
	Subcommand{Name: "file", Arity: 5, Since: "0.5.0", Syntax: "name #offset #count", Summary: "Returns a part of a file of this member.", Run: (*Service).readFile,
		Usage: []string{"FILE <name> <offset> <count>", "    Return the size of a snapshot, a value file or a file of the log, whether the bytes", "    are encrypted with the backup key, and up to <count> bytes."}},
)

const (
	// BackupChunkBytes is the size of a reply to DISKV.BACKUP READ.
	BackupChunkBytes = 512 << 10
	// backupIdle ends the backup of a silent client, because it keeps overwritten data in memory.
	backupIdle = 2 * time.Minute
	// maxBackups limits the concurrent backups, because each takes processor time.
	maxBackups = 4
)

// Backup is the snapshot that a connection reads. The zero value is no backup. Only the
// connection's goroutine uses it.
type Backup struct{ stream *backupStream }

type backupStream struct {
	content io.Reader
	chunk   []byte
	release func()
	idle    *time.Timer
	sent    int64
}

// Running reports whether the connection has begun a backup, and not ended it.
func (b *Backup) Running() bool { return b.stream != nil }

// End frees the snapshot, if there is one.
func (b *Backup) End() {
	if b.Running() {
		b.stream.idle.Stop()
		b.stream.release()
		b.stream = nil
	}
}

func (s *Service) beginBackup(c Conn, _ [][]byte) {
	c.Backup().End()
	ctx, cancel := context.WithTimeout(context.Background(), s.opts.Replica.RequestTimeout)
	defer cancel()
	key, content, err := s.Node.Export(ctx)
	if err != nil {
		c.Fail("TRYAGAIN " + err.Error())
		return
	}
	running := s.backups.Add(1)
	release := sync.OnceFunc(func() {
		_ = content.Close()
		s.backups.Add(-1)
	})
	if running > maxBackups {
		release()
		c.Fail("ERR too many backups are running: wait until one has ended")
		return
	}
	c.Backup().stream = &backupStream{content: content, chunk: make([]byte, BackupChunkBytes), release: release, idle: time.AfterFunc(backupIdle, release)}
	c.ReplyBulk([]byte(key))
}

func (s *Service) readBackup(c Conn, _ [][]byte) {
	b := c.Backup()
	alive := b.Running() && b.stream.idle.Reset(backupIdle)
	if !alive {
		b.End()
		c.Fail("ERR this connection has no backup, or was silent for too long: begin again")
		return
	}
	chunk := b.stream.chunk
	n, err := b.stream.content.Read(chunk)
	b.stream.sent += int64(n)
	if errors.Is(err, io.EOF) {
		s.Metrics.NoteBackup(b.stream.sent)
	}
	if err != nil {
		b.End()
	}
	if err != nil && !errors.Is(err, io.EOF) {
		c.Fail("ERR " + err.Error())
		return
	}
	c.ReplyBulk(chunk[:n])
}

// infoArchive writes the fields of INFO persistence about --archive.
func infoArchive(w *strings.Builder, st node.Status) {
	a := st.Archive
	field(w, "archive_enabled", boolInt(a != nil))
	if a == nil {
		return
	}
	field(w, "archive_slot", a.Slot)
	field(w, "archive_begun", boolInt(a.Slot != 0 && !a.Headless))
	field(w, "archive_lag_ms", a.Lag.Milliseconds())
	field(w, "archive_backlog_bytes", a.BacklogBytes)
	field(w, "archive_gaps", a.Gaps)
	if a.RecentlyErased() {
		field(w, "archive_lost_files_at", a.ErasedAt.Unix())
	}
	field(w, "archive_failures", a.Failures)
	field(w, "archive_writable", boolInt(!a.Unwritable))
	field(w, "archive_status", okOr(a.Err == nil))
	if a.Err != nil {
		field(w, "archive_error", strings.Join(strings.Fields(a.Err.Error()), " "))
	}
}

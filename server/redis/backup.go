package redis

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"time"

	"diskv/internal/resp"
	"diskv/kv"
	"diskv/server/node"
)

// backupHandlers send a snapshot to diskvctl backup.
var backupHandlers = container(
	&kv.Spec{Name: "diskv.backup", Arity: -2, Flags: kv.Admin | kv.NoScript | kv.NoMulti, Group: "diskv", Since: "0.1.0", Complexity: "O(1)",
		Summary: "Reads a snapshot of the group."}, nil,
	subcommand{name: "begin", arity: 2, since: "0.1.0", summary: "Begins a backup on this connection.", run: beginBackup,
		usage: []string{"BEGIN", "    Capture the state at the leader, and return its name in an archive."}},
	subcommand{name: "read", arity: 2, since: "0.1.0", summary: "Returns the next bytes of the backup.", run: readBackup,
		usage: []string{"READ", "    Return the next bytes of the snapshot, or an empty string at its end."}},
)

const (
	backupChunkBytes = 512 << 10
	// backupIdle ends the backup of a silent client, because it keeps overwritten data in memory.
	backupIdle = 2 * time.Minute
	// maxBackups limits the concurrent backups for the same reason.
	maxBackups = 4
)

// backup is the snapshot that a connection reads.
type backup struct {
	content io.Reader
	chunk   []byte
	release func()
	idle    *time.Timer
}

func beginBackup(c *client, _ [][]byte) {
	c.endBackup()
	ctx, cancel := context.WithTimeout(context.Background(), c.server.opts.Replica.RequestTimeout)
	defer cancel()
	key, content, err := c.server.node.Export(ctx)
	if err != nil {
		c.fail("TRYAGAIN " + err.Error())
		return
	}
	running := &c.server.backups
	release := sync.OnceFunc(func() {
		_ = content.Close()
		running.Add(-1)
	})
	if running.Add(1) > maxBackups {
		release()
		c.fail("ERR too many backups are running: wait until one has ended")
		return
	}
	c.backup = &backup{content, make([]byte, backupChunkBytes), release, time.AfterFunc(backupIdle, release)}
	c.out = resp.AppendBulk(c.out, []byte(key))
}

func readBackup(c *client, _ [][]byte) {
	if c.backup == nil || !c.backup.idle.Reset(backupIdle) {
		c.endBackup()
		c.fail("ERR this connection has no backup, or was silent for too long: begin again")
		return
	}
	chunk := c.backup.chunk
	n, err := c.backup.content.Read(chunk)
	if err != nil {
		if c.endBackup(); !errors.Is(err, io.EOF) {
			c.fail("ERR " + err.Error())
			return
		}
	}
	c.out = resp.AppendBulk(c.out, chunk[:n])
}

func (c *client) endBackup() {
	if b := c.backup; b != nil {
		b.idle.Stop()
		b.release()
		c.backup = nil
	}
}

// infoArchive writes the fields of INFO persistence about --archive.
func infoArchive(w *strings.Builder, s node.Status) {
	a := s.Archive
	if field(w, "archive_enabled", boolInt(a != nil)); a == nil {
		return
	}
	field(w, "archive_slot", a.Slot)
	field(w, "archive_lag_ms", a.Lag.Milliseconds())
	field(w, "archive_backlog_bytes", a.BacklogBytes)
	field(w, "archive_gaps", a.Gaps)
	field(w, "archive_failures", a.Failures)
	field(w, "archive_status", okOr(a.Err == nil))
	if a.Err != nil {
		field(w, "archive_error", strings.Join(strings.Fields(a.Err.Error()), " "))
	}
}

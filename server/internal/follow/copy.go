package follow

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"strconv"
	"strings"

	"diskv/internal/redis/ingest"
	"diskv/internal/redis/resp"
	"diskv/internal/state/upstream"
	"diskv/kv"
)

// markBytes is the length of the mark that ends an RDB of unknown length.
const markBytes = 40

// copy stages the RDB of a full sync, and lets it replace the data.
func (c *connection) copy(at upstream.Position) error {
	if err := c.checkRestart(at); err != nil {
		return err
	}
	if c.indexes.expected {
		_ = c.indexes.settle() // as close to the moment of the copy as possible
	}
	file, size, err := c.openTransfer()
	if err != nil {
		return err
	}
	l := c.link
	crowded, err := c.looksCrowded(size)
	if err != nil {
		return err
	}
	l.log(upstream.Step{Kind: upstream.Begin, Text: at.ID, Offset: at.Offset, Size: size}, progress{})
	if crowded {
		spool, err := l.node.Dir().NewSpool()
		if err != nil {
			return err
		}
		defer func() { _ = spool.Close() }()
		measured := newGauge()
		file, err = c.awaitWhole(spool, file, measured)
		if err != nil {
			return err
		}
		if err := c.makeRoom(measured); err != nil {
			return err
		}
	}
	return c.stage(file, at)
}

// readOptions describe what the group can hold.
func (l *link) readOptions() ingest.Options {
	return ingest.Options{MaxValue: int(l.steps.MaxValue)}
}

// stage logs the content of an RDB, and then the switch to it.
func (c *connection) stage(file io.Reader, at upstream.Position) error {
	l := c.link
	s := &stager{connection: c, file: file, keys: c.info.keys()}
	c.socket.beforeRead = s.flush
	in := bufio.NewReaderSize(s, stepBytes)
	indexed := &indexedCopy{Receiver: s, indexes: &c.indexes}
	err := indexed.read(in, l.readOptions())
	if err == nil {
		_, err = io.Copy(io.Discard, in) // up to the end of the transfer
	}
	if err == nil {
		err = s.flush()
	}
	if passing := cmp.Or(c.socket.failure, s.failure, indexed.failure); passing != nil {
		return passing
	}
	if err != nil {
		return final{fmt.Errorf("in the full copy, %w", err)}
	}
	if !s.hasData {
		if err := c.checkEmptied(at, 0); err != nil {
			return err
		}
	}
	if len(c.info) > 0 {
		c.ahead.Store(max(c.ahead.Load(), at.Offset))
	}
	l.log(upstream.Step{Kind: upstream.Switch, Offset: s.streamDB, Size: c.ahead.Load()}, progress{})
	l.drain()
	if l.ctx.Err() != nil {
		return errOutdated
	}
	c.loading.Store(false)
	l.ask()
	return nil
}

// openTransfer reads the head of the RDB, and returns its content. size is 0 if a mark ends it.
func (c *connection) openTransfer() (file io.Reader, size int64, err error) {
	head, err := c.socket.line()
	if err != nil {
		return nil, 0, err
	}
	if mark, ok := strings.CutPrefix(head, "$EOF:"); ok && len(mark) == markBytes {
		return &markedFile{in: c.socket.in, mark: []byte(mark)}, 0, nil
	}
	size, ok := resp.ParseInt([]byte(head[1:]))
	if head[0] != '$' || !ok || size <= 0 {
		return nil, 0, unexpected(head)
	}
	return io.LimitReader(c.socket.in, size), size, nil
}

// markedFile reads the bytes before a mark. It takes the mark too, and nothing after it.
type markedFile struct {
	in    *bufio.Reader
	mark  []byte
	clear int // buffered bytes that certainly precede the mark
	ended bool
}

func (f *markedFile) Read(b []byte) (int, error) {
	if f.clear == 0 && !f.ended {
		if _, err := f.in.Peek(len(f.mark)); err != nil {
			return 0, err
		}
		arrived, _ := f.in.Peek(f.in.Buffered())
		f.clear = bytes.Index(arrived, f.mark)
		switch {
		case f.clear < 0:
			f.clear = len(arrived) - len(f.mark) + 1
		case f.clear == 0:
			_, _ = f.in.Discard(len(f.mark))
			f.ended = true
		}
	}
	if f.ended {
		return 0, io.EOF
	}
	n, err := f.in.Read(b[:min(len(b), f.clear)])
	f.clear -= n
	return n, err
}

// stager is the [ingest.Receiver] that logs the commands of a copy. It also counts the bytes of the file.
type stager struct {
	*connection
	file     io.Reader
	read     int64
	keys     int64 // at the source, as an estimate of the whole
	db       int   // selected in the copy
	streamDB int64 // selected in the stream; a source that is a replica names it
	hasData  bool
	failure  error // of the link
}

func (s *stager) Read(b []byte) (int, error) {
	n, err := s.file.Read(b)
	s.read += int64(n)
	return n, err
}

func (s *stager) Command(db int, args [][]byte) error {
	s.hasData = true
	steps := &s.link.steps
	if db != s.db {
		s.db = db
		steps.Add(&upstream.Unit{Commands: [][][]byte{{[]byte("SELECT"), strconv.AppendInt(nil, int64(db), 10)}}})
	}
	steps.Add(&upstream.Unit{Commands: [][][]byte{args}})
	if steps.Gathered() < stepBytes {
		return nil
	}
	return s.flush()
}

func (s *stager) flush() error {
	if s.link.steps.Gathered() > 0 {
		s.link.log(upstream.Step{Kind: upstream.Load, Offset: s.read, Size: s.keys}, progress{})
	}
	s.failure = cmp.Or(s.failure, s.link.ctx.Err(), lacksDisk(s.link.node))
	return s.failure
}

func (s *stager) Aux(name, value []byte) error {
	if string(name) != "repl-stream-db" {
		return nil
	}
	db, _ := resp.ParseInt(value)
	if db >= int64(min(s.link.steps.Databases, kv.MaxDatabases)) {
		return fmt.Errorf("the stream begins in database %d: raise --databases", db)
	}
	s.streamDB = max(db, 0)
	return nil
}

// Note refuses a copy that would lack a key.
func (s *stager) Note(n ingest.Note) error {
	if n.Omitted {
		return fmt.Errorf("%v; diskvctl import --check lists all such keys", n)
	}
	s.link.node.Logger().Warn("the copy lacks a detail", "detail", upstream.Line(n.String()))
	return nil
}

// keys returns the number of keys in all databases, or 0 if the reply does not have it.
func (i info) keys() (sum int64) {
	for name, value := range i {
		var n int32
		if _, err := fmt.Sscanf(value, "keys=%d,", &n); err == nil && n > 0 && strings.HasPrefix(name, "db") {
			sum += int64(n)
		}
	}
	return sum
}

package redis

import (
	"cmp"
	"io"

	"diskv/internal/host"
	"diskv/server/transport"
)

// gather reads on in a pipeline of writes that is longer than the client's buffer, so that they
// share one sync. It takes only bytes that have arrived, and reports whether there were any.
func (c *client) gather() bool {
	b := &c.batch
	if len(b.reqs) == 0 || len(b.reqs) >= maxBatch || b.kind != writes && b.kind != forwards {
		return false
	}
	// Only [input.Read] counts large commands, and keeps the order of bytes that were read ahead.
	if !c.reader.Partial() || c.reader.Held() > countedCommand || c.tx.open || len(c.input.ahead) > 0 {
		return false
	}
	if transport.IsEncrypted(c.conn) || c.server.stopping.Load() {
		return false
	}
	return c.reader.Fill(arrivedReader{c}) == nil
}

// arrivedReader reads an unencrypted connection without waiting. The next ordinary read meets an error
// or the end again.
type arrivedReader struct{ *client }

func (r arrivedReader) Read(b []byte) (n int, err error) {
	if closed := r.raw.Control(func(fd uintptr) { n, err = host.ReadNow(fd, b) }); closed != nil {
		return 0, closed
	}
	if n == 0 {
		return 0, cmp.Or(err, io.EOF)
	}
	r.noteRead(n)
	return n, nil
}

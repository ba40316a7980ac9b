package migrate

import (
	"fmt"
	"time"

	"diskv/internal/redis/resp"
	"diskv/kv"
)

// AppendPart appends the reply to DISKV.PULL: the length of the chunk, and at most most bytes of it from offset on.
// The present log time of this member follows, in ns. The chunk cannot have that
// time, because its parts may come from different members.
func AppendPart(dst, chunk []byte, offset int64, most int, logTime int64) ([]byte, error) {
	if offset >= int64(len(chunk)) {
		return dst, fmt.Errorf("offset %d: the chunk has %d bytes", offset, len(chunk))
	}
	part := chunk[offset:]
	dst = resp.AppendArray(dst, 3)
	dst = resp.AppendInt(dst, int64(len(chunk)))
	dst = resp.AppendBulk(dst, part[:min(len(part), most)])
	dst = resp.AppendInt(dst, logTime)
	return dst, nil
}

// readPart parses a reply of [AppendPart]. more reports whether the chunk continues.
func readPart(v resp.Value, offset int) (part []byte, more, ok bool) {
	if len(v.Elems) < 3 || len(v.Elems[1].Str) == 0 || v.Elems[0].Int > kv.MaxChunkBytes {
		return nil, false, false
	}
	part = v.Elems[1].Str
	return part, int64(offset+len(part)) < v.Elems[0].Int, true
}

// sourceClock is a reading of the log time of another group. That time has passed already, so no key ends early by it.
type sourceClock struct {
	logTime int64 // ns; 0: unknown
	heardAt time.Duration
}

// readClock returns the clock in such a reply, which has just arrived.
func readClock(v resp.Value, now time.Duration) sourceClock {
	return sourceClock{logTime: v.Elems[2].Int, heardAt: now}
}

package proxy

import (
	"bytes"

	"diskv/internal/redis/resp"
)

// The proxy passes replies on as they are. It only has to know where each one ends, so that a failure never leaves an open connection
// with half of one.

// scanner finds the end of a reply whose bytes arrive in parts. It looks at each line once.
type scanner struct {
	at    int // bytes of whole frames so far
	open  int // frames that are still missing; 0: no reply has begun
	least int // bytes up to the end of the last string that it has had to wait for
}

// scan returns the size of the reply with which b begins, or 0 if it is incomplete. b must then begin with the same bytes at the next call.
// ok is false if b is not RESP.
func (s *scanner) scan(b []byte) (size int, ok bool) {
	s.open = max(s.open, 1)
	for s.open > 0 {
		end := s.at + bytes.IndexByte(b[s.at:], '\n') + 1
		if end == s.at {
			return 0, true
		}
		if end-s.at < len("_\r\n") {
			return 0, false
		}
		payload, frames, ok := announced(b[s.at : end-2])
		if !ok || payload > len(b)-end {
			s.least = end + payload
			return 0, ok
		}
		s.at = end + payload
		s.open += frames - 1
	}
	size = s.at
	*s = scanner{}
	return size, true
}

// announced returns the bytes and the frames that follow the line of a frame.
func announced(line []byte) (payload, frames int, ok bool) {
	kind := resp.Kind(line[0])
	switch kind {
	case resp.KindSimple, resp.KindError, resp.KindInt, resp.KindNull, resp.KindDouble, resp.KindBool, resp.KindBigNumber:
		return 0, 0, true
	default:
	}
	const most = 1 << 40
	n, ok := resp.ParseInt(line[1:])
	if !ok || n < 0 || n > most {
		return 0, 0, ok && n == -1
	}
	switch kind {
	case resp.KindBulk, resp.KindBulkError, resp.KindVerbatim:
		return int(n) + 2, 0, true
	case resp.KindArray, resp.KindSet, resp.KindPush:
		return 0, int(n), true
	case resp.KindMap:
		return 0, 2 * int(n), true
	case resp.KindAttribute:
		return 0, 2*int(n) + 1, true
	default:
		return 0, 0, false
	}
}

// body returns what follows the first line of a whole reply.
func body(reply []byte) []byte { return reply[bytes.IndexByte(reply, '\n')+1:] }

// cutFrame splits off the first of some whole frames. frame is empty if there is none.
func cutFrame(frames []byte) (frame, rest []byte) {
	size, _ := new(scanner).scan(frames)
	return frames[:size], frames[size:]
}

// stringOf returns the payload of a bulk string, and nil for any other frame.
func stringOf(frame []byte) []byte {
	if len(frame) == 0 || resp.Kind(frame[0]) != resp.KindBulk || isNull(frame) {
		return nil
	}
	payload := body(frame)
	return payload[:len(payload)-2]
}

func isError(reply []byte) bool { return resp.Kind(reply[0]) == resp.KindError }

func isNull(reply []byte) bool {
	return resp.Kind(reply[0]) == resp.KindNull || string(reply) == "$-1\r\n" || string(reply) == "*-1\r\n"
}

// errorText returns the text of an error reply.
func errorText(reply []byte) string { return string(bytes.TrimSpace(reply[1:])) }

// valueOf decodes a small reply.
func valueOf(reply []byte) resp.Value {
	v, _ := resp.NewReplyReader(bytes.NewReader(reply), resp.ReplyOptions{Buffer: max(len(reply), 64)}).ReadReply() // it has been scanned
	return v
}

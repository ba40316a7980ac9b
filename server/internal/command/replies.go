package command

import (
	"strconv"
	"strings"
	"time"

	"diskv/internal/redis/resp"
)

// Refusals that several parts give.
const (
	ErrCrossSlot = "CROSSSLOT Keys in request don't hash to the same slot"
	ErrNoCluster = "ERR This instance has cluster support disabled"
)

// IsError reports whether replies begin with an error.
func IsError(replies []byte) bool { return len(replies) > 0 && replies[0] == '-' }

// ErrorText returns the text of an error reply.
func ErrorText(reply []byte) string {
	return strings.TrimSuffix(strings.TrimPrefix(string(reply), "-"), "\r\n")
}

// AppendTime appends the reply to TIME.
func AppendTime(dst []byte, now time.Time) []byte {
	micros := now.UnixMicro()
	return resp.AppendStrings(resp.AppendArray(dst, 2), strconv.FormatInt(micros/1e6, 10), strconv.FormatInt(micros%1e6, 10))
}

// ErrorValue returns the error reply with a text.
func ErrorValue(text string) resp.Value { return resp.Value{Kind: resp.KindError, Str: []byte(text)} }

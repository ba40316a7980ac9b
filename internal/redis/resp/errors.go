package resp

import "fmt"

// ProtocolError reports bytes that are not RESP. The reader cannot find the next frame, so
// every further call returns the same error. The caller should send the error to the client
// and close the connection.
type ProtocolError struct {
	Reason string // in the words of Redis, for instance "invalid bulk length"
}

// Error returns "Protocol error: " and the reason. Redis sends the same text after "-ERR ".
func (e *ProtocolError) Error() string { return "Protocol error: " + e.Reason }

// LimitError reports a well-formed command or reply above the limits of the reader, which
// keeps no part of it. A [CommandReader] stays usable: its next call skips the rest of the
// command.
type LimitError struct {
	What  string // "argument", "command", "reply" or TooManyArgs
	Size  int64  // announced bytes, or bytes read so far
	Limit int64  // maximum number of bytes
}

// TooManyArgs marks a [LimitError] that counts arguments instead of bytes.
const TooManyArgs = "arguments"

// Error names the kind, the size and the limit.
func (e *LimitError) Error() string {
	if e.What == TooManyArgs {
		return fmt.Sprintf("command of %d arguments exceeds the limit of %d", e.Size, e.Limit)
	}
	return fmt.Sprintf("%s of %d bytes exceeds the limit of %d bytes", e.What, e.Size, e.Limit)
}

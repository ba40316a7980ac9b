// Package resp encodes and decodes the Redis protocol, RESP2 and RESP3. It handles only
// bytes: connections and commands belong to its callers.
//
// A server reads commands and appends replies:
//
//	r := resp.NewCommandReader(conn, resp.Options{MaxBulk: 8 << 20})
//	for {
//		args, err := r.ReadCommand()
//		if err != nil {
//			break // the client may see the text of a *ProtocolError or *LimitError
//		}
//		out = resp.AppendBulk(out, args[0])
//		if !r.Ready() { // no more pipelined commands: flush
//			conn.Write(out)
//			out = out[:0]
//		}
//	}
//
// A client appends commands with [AppendCommand] and reads replies with a [ReplyReader].
//
// Guarantees:
//
//   - A reader allocates memory only as bytes arrive. A hostile peer can make it
//     hold a small multiple of the bytes sent, and never more than the limits in
//     [Options].
//   - Malformed input causes a typed error, never a panic.
//   - The caller owns all results of a reader.
//
// diskv produces every reply in RESP3, the richer version. [AppendRESP2] converts it for a
// client that did not ask for RESP3.
//
// The first byte of a frame determines its form ([Kind]). A decimal number and CRLF follow:
//
//	+OK\r\n            simple string      :42\r\n             integer
//	-ERR text\r\n      error              $3\r\nabc\r\n       bulk string
//	*2\r\n ...         array              _\r\n               null
//	%1\r\n k v         map                ~2\r\n ...          set
//	>2\r\n ...         push               |1\r\n k v          attributes of the next frame
//	,1.5\r\n           double             #t\r\n              boolean
//	(123\r\n           big number         =7\r\ntxt:abc\r\n   verbatim string
//	!5\r\nERR x\r\n    error as a bulk    $-1\r\n and *-1\r\n null in RESP2
package resp

package resp

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"

	"diskv/internal/wire"
)

// Defaults of [Options].
const (
	DefaultMaxBulk   = 512 << 20 // bytes; the limit of Redis
	DefaultMaxArgs   = 1 << 20
	DefaultMaxInline = 64 << 10 // bytes
	DefaultBuffer    = 8 << 10  // bytes
)

// MostArgs is the highest limit on the arguments of a command.
const MostArgs = 1 << 26

// firstBuffer is the size of the buffer until a read fills it. Most connections never send so much at once. Each such read
// multiplies the size by bufferGrowth.
const firstBuffer, bufferGrowth = 256, 4

// maxHead is the maximum length of a line with a length in it. No valid number needs more.
const maxHead = 32

// Options sets the limits of a [CommandReader]. A zero field selects its default.
type Options struct {
	MaxBulk    int64 // bytes of one argument; DefaultMaxBulk is the default and the maximum
	MaxCommand int64 // bytes of all arguments of a command; the default is twice MaxBulk
	MaxArgs    int   // arguments of a command, including its name
	MaxInline  int   // bytes of an inline command
	Buffer     int   // size in bytes to which the buffer grows

	// Raised, if not nil, returns limits that may grow while the reader lives. The reader asks
	// for them only before it would refuse a command. Too many arguments are then a
	// [*LimitError], up to MostArgs.
	Raised func() Limits
	// Frugal lets the memory of a large argument begin at twice the buffer, and not at 64 KiB.
	Frugal bool
}

func (o Options) withDefaults() Options {
	if o.MaxBulk <= 0 || o.MaxBulk > DefaultMaxBulk {
		o.MaxBulk = DefaultMaxBulk
	}
	if o.MaxCommand <= 0 {
		o.MaxCommand = 2 * o.MaxBulk
	}
	if o.MaxArgs <= 0 {
		o.MaxArgs = DefaultMaxArgs
	}
	if o.MaxInline <= 0 {
		o.MaxInline = DefaultMaxInline
	}
	if o.Buffer <= 0 {
		o.Buffer = DefaultBuffer
	}
	o.Buffer = max(o.Buffer, 2*maxHead)
	return o
}

// CommandReader reads commands from a client. A command is an array of bulk strings, or an
// inline command: a line as typed into telnet, with the quoting of redis-cli. Only one
// goroutine may use the reader at a time.
//
// If the buffer holds a whole command, the reader copies all its arguments at once.
// Otherwise it first moves the complete arguments out of the buffer. It reads an argument
// larger than the buffer directly into separate memory, which grows as the bytes arrive.
//
// Invariants:
//  1. r <= r+pos <= w <= len(buf)
//  2. the arguments so far are those of spilled, and then those of args
//  3. want < 0 between commands; then bulk < 0, crlf is false and there are no arguments
type CommandReader struct {
	src        io.Reader
	opt        Options
	restricted bool // see Restrict

	prefixArgs, prefixBytes uint8 // see AllowPrefix

	buf  []byte
	r, w int // buf[r:w] has arrived and is not consumed
	pos  int // number of these bytes that are already parsed

	want    int      // missing arguments; negative before the head of the command
	bulk    int64    // length of the next argument; negative before its head
	crlf    bool     // the CRLF after a large argument is missing
	size    int64    // bytes of the arguments so far
	args    []span   // arguments in buf
	spilled [][]byte // arguments outside buf
	growing []byte   // the large argument in progress
	paid    int64    // see SetPaid
	inline  [][]byte // the arguments of an inline command

	lending bool     // see Lend
	lent    [][]byte // the arguments that alias buf

	done     bool  // a whole command waits for take
	skipping bool  // the command was refused, so its bytes are dropped
	skip     int64 // bytes of its current argument still to drop
	pending  error // the error for the next ReadCommand
	broken   bool  // every further call returns pending
}

// span locates an argument in buf, relative to r.
type span struct{ start, end int }

// NewCommandReader returns a reader for the commands in src.
func NewCommandReader(src io.Reader, opt Options) *CommandReader {
	opt = opt.withDefaults()
	return &CommandReader{src: src, opt: opt, buf: make([]byte, min(opt.Buffer, firstBuffer)), want: -1, bulk: -1}
}

// Limits of a client that has not logged in, as in Redis.
const (
	restrictedArgs = 10
	restrictedBulk = 16 << 10
)

// Restrict turns the small limits before a login on or off.
func (c *CommandReader) Restrict(on bool) { c.restricted = on }

// ReadCommand returns the next command, which has at least one argument. The first argument
// is its name. The caller owns the result; but see [CommandReader.Lend].
//
// After a [*ProtocolError] every call returns the same error. After a [*LimitError] the
// next call skips the rest of the refused command and continues after it. At the end of the
// input the error is io.EOF, and within a command io.ErrUnexpectedEOF.
//
// Other errors come from the source. After a temporary one, such as an expired deadline,
// the caller can continue to read.
func (c *CommandReader) ReadCommand() ([][]byte, error) {
	for !c.advance() {
		if err := c.Fill(c.src); err != nil {
			if errors.Is(err, io.EOF) {
				if c.want >= 0 || c.w > c.r {
					return nil, io.ErrUnexpectedEOF
				}
				return nil, io.EOF
			}
			return nil, fmt.Errorf("read command: %w", err)
		}
	}
	if err := c.pending; err != nil {
		if !c.broken {
			c.pending = nil
		}
		return nil, err
	}
	return c.take(), nil
}

// Ready reports whether ReadCommand can return a command or an error without reading from
// the source. A server with pipelined commands appends replies while Ready returns true,
// and then flushes them.
func (c *CommandReader) Ready() bool { return c.advance() }

// Partial reports whether only the first part of a command has arrived.
func (c *CommandReader) Partial() bool { return c.want >= 0 || c.w > c.r }

// Buffered returns the bytes in the buffer that belong to no returned command.
func (c *CommandReader) Buffered() int { return c.w - c.r }

// Held returns the approximate memory of a partial command in bytes, beyond the usual
// buffer.
func (c *CommandReader) Held() int {
	if !c.Partial() || c.skipping {
		return 0
	}
	const spanBytes, sliceBytes = 16, 24
	arrived := int(c.size - max(c.bulk, 0))
	return arrived + cap(c.growing) + spanBytes*len(c.args) + sliceBytes*len(c.spilled) + max(len(c.buf)-c.opt.Buffer, 0)
}

// Forecast returns the probable bytes of a partial command, as if its missing arguments were like those that it has announced.
func (c *CommandReader) Forecast() int64 {
	if c.want <= 0 || c.skipping {
		return 0
	}
	announced, missing := int64(len(c.spilled)+len(c.args)), int64(c.want)
	if c.bulk >= 0 {
		announced++
		missing--
	}
	const mostAhead = 256 << 10 // beyond a doubling; one long argument says little about thousands of others
	return c.size + min(c.size/max(announced, 1)*missing, max(c.size, mostAhead))
}

// advance parses the buffered bytes until it finds a command or an error.
func (c *CommandReader) advance() bool {
	for c.pending == nil && !c.done {
		if c.want < 0 {
			if c.scanOrdinary() {
				c.done = true
				break
			}
		}
		whole, err := c.scan()
		if err != nil {
			c.refuse(err)
			return true
		}
		if !whole {
			return false
		}
		if c.skipping || len(c.args)+len(c.spilled) == 0 && c.inline == nil {
			c.reset()
			continue
		}
		c.done = true
	}
	return true
}

// refuse drops the current command and stores the error for ReadCommand.
func (c *CommandReader) refuse(err error) {
	c.pending = err
	if _, ok := errors.AsType[*LimitError](err); !ok {
		c.broken = true
		return
	}
	c.skipping = true
	c.skip = c.bulk + 2
	c.args = c.args[:0]
	c.spilled = nil
	c.consume()
}

// consume releases the parsed bytes.
func (c *CommandReader) consume() {
	c.r += c.pos
	c.pos = 0
	if c.r == c.w {
		c.r, c.w = 0, 0
	}
}

// reset prepares the reader for the next command.
func (c *CommandReader) reset() {
	c.consume()
	c.want = -1
	c.bulk = -1
	c.size = 0
	c.spilled = nil
	c.skipping, c.done = false, false
	c.inline = nil
	if cap(c.args) > 1024 {
		c.args = nil
	}
	c.args = c.args[:0]
	if len(c.buf) > c.opt.Buffer && c.w == 0 { // the buffer grew for an inline command
		c.buf = make([]byte, c.opt.Buffer)
	}
}

// take returns the parsed command.
func (c *CommandReader) take() [][]byte {
	if c.inline != nil {
		args := c.inline
		c.reset()
		return args
	}
	if len(c.spilled) == 0 && c.lending {
		return c.lend()
	}
	c.spill()
	args := c.spilled
	c.reset()
	return args
}

// spill moves the complete arguments out of the buffer, into one allocation.
func (c *CommandReader) spill() {
	size := 0
	for _, s := range c.args {
		size += s.end - s.start
	}
	c.growSpilled()
	in, block := c.buf[c.r:], make([]byte, size)
	for _, s := range c.args {
		n := copy(block, in[s.start:s.end])
		c.spilled = append(c.spilled, block[:n:n])
		block = block[n:]
	}
	c.args = c.args[:0]
	c.consume()
}

// growSpilled reserves places for the complete arguments and the next one. The announced number is untrusted, so
// the places grow with the arguments that have arrived.
func (c *CommandReader) growSpilled() {
	const mostAhead = 4096 // places beyond a doubling
	arrived := len(c.spilled) + len(c.args)
	if arrived+min(c.want, 1) <= cap(c.spilled) {
		return
	}
	ahead := max(arrived+1, min(32*arrived, mostAhead))
	grown := make([][]byte, 0, arrived+min(c.want, ahead))
	for part := range slices.Chunk(c.spilled, mostAhead) { // Go cannot preempt one long copy
		grown = append(grown, part...)
	}
	c.spilled = grown
}

// scan parses the buffered bytes. It returns true at the end of a command.
func (c *CommandReader) scan() (bool, error) {
	for {
		switch {
		case c.want < 0:
			if ok, err := c.scanHead(); !ok {
				return false, err
			}
		case c.crlf:
			in := c.buf[c.r+c.pos : c.w]
			if len(in) < 2 {
				return false, nil
			}
			if err := checkCRLF(in); err != nil {
				return false, err
			}
			c.pos += 2
			c.crlf = false
		case c.want == 0:
			return true, nil
		case c.bulk < 0:
			if ok, err := c.scanBulkHead(); !ok {
				return false, err
			}
		case c.skipping:
			n := min(c.skip, int64(c.w-c.r-c.pos))
			c.pos += int(n)
			c.skip -= n
			c.consume()
			if c.skip > 0 {
				return false, nil
			}
			c.bulk = -1
			c.want--
		default:
			in := c.buf[c.r+c.pos : c.w]
			if c.growing != nil || int64(len(in)) < c.bulk+2 {
				return false, nil
			}
			if err := checkCRLF(in[c.bulk:]); err != nil {
				return false, err
			}
			c.args = append(c.args, span{c.pos, c.pos + int(c.bulk)})
			c.pos += int(c.bulk) + 2
			c.bulk = -1
			c.want--
		}
	}
}

const invalidCRLF = "invalid CRLF in request"

func checkCRLF(b []byte) error {
	if b[0] != '\r' || b[1] != '\n' {
		return &ProtocolError{invalidCRLF}
	}
	return nil
}

// scanHead parses the head of a command, or an inline command.
func (c *CommandReader) scanHead() (bool, error) {
	in := c.buf[c.r:c.w]
	if len(in) == 0 {
		return false, nil
	}
	if in[0] != '*' {
		return c.scanInline(in)
	}
	n, length, err := scanNumber(in, "invalid multibulk length")
	if length == 0 {
		return false, err
	}
	if n > int64(c.opt.MaxArgs) && (c.opt.Raised == nil || n > MostArgs) {
		return false, &ProtocolError{"invalid multibulk length"}
	}
	if c.restricted && n > restrictedArgs {
		return false, &ProtocolError{"unauthenticated multibulk length"}
	}
	c.want = int(max(n, 0))
	c.pos = length
	if c.want <= c.opt.MaxArgs {
		return true, nil
	}
	if most := c.limits().Args; c.want > most {
		return false, &LimitError{TooManyArgs, n, int64(most)}
	}
	return true, nil
}

func (c *CommandReader) scanInline(in []byte) (bool, error) {
	i := bytes.IndexByte(in[c.pos:], '\n')
	if i < 0 {
		if len(in) > c.opt.MaxInline {
			return false, &ProtocolError{"too big inline request"}
		}
		c.pos = len(in)
		return false, nil
	}
	end := c.pos + i
	if end > c.opt.MaxInline {
		return false, &ProtocolError{"too big inline request"}
	}
	args, ok := splitInline(in[:end], true)
	if !ok {
		return false, &ProtocolError{"unbalanced quotes in request"}
	}
	if len(args) > c.opt.MaxArgs || c.restricted && len(args) > restrictedArgs {
		return false, &ProtocolError{"too big inline request"}
	}
	c.inline = args
	c.want = 0
	c.pos = end + 1
	return true, nil
}

// scanBulkHead parses the head of an argument.
func (c *CommandReader) scanBulkHead() (bool, error) {
	in := c.buf[c.r+c.pos : c.w]
	if len(in) == 0 {
		return false, nil
	}
	if in[0] != '$' {
		return false, &ProtocolError{fmt.Sprintf("expected '$', got '%s'", printable(in[0]))}
	}
	n, length, err := scanNumber(in, "invalid bulk length")
	if length == 0 {
		return false, err
	}
	if n < 0 || n > DefaultMaxBulk && !c.isPayload(n) {
		return false, &ProtocolError{"invalid bulk length"}
	}
	if c.restricted && n > restrictedBulk {
		return false, &ProtocolError{"unauthenticated bulk length"}
	}
	c.pos += length
	c.bulk = n
	if c.skipping {
		c.skip = n + 2
		return true, nil
	}
	c.size += n
	if n <= c.opt.MaxBulk && c.size <= c.opt.MaxCommand {
		return true, nil
	}
	switch most := c.limits(); {
	case n > most.Bulk && !c.isPayload(n):
		return false, &LimitError{"argument", n, most.Bulk}
	case c.size > most.Command:
		return false, &LimitError{"command", c.size, most.Command}
	}
	return true, nil
}

// printable returns c in a form that fits into an error reply.
func printable(c byte) string {
	if c < ' ' || c > '~' {
		return fmt.Sprintf("\\x%02x", c)
	}
	return string(rune(c))
}

// scanNumber parses a line with a type byte and a number. It returns the length of the
// whole line, or 0 if the line is incomplete or invalid. An invalid line is a ProtocolError
// with the given reason.
func scanNumber(in []byte, reason string) (n int64, length int, err error) {
	if short, next := shortHead(in, 0); next > 0 {
		return int64(short), next, nil
	}
	i := bytes.IndexByte(in[:min(len(in), maxHead)], '\n')
	if i < 0 {
		if len(in) >= maxHead {
			return 0, 0, &ProtocolError{reason}
		}
		return 0, 0, nil
	}
	if cr := bytes.IndexByte(in[:i], '\r'); cr >= 0 && cr < i-1 {
		return 0, 0, &ProtocolError{invalidCRLF}
	}
	if in[i-1] != '\r' || i < 2 {
		return 0, 0, &ProtocolError{reason}
	}
	n, ok := ParseInt(in[1 : i-1])
	if !ok {
		return 0, 0, &ProtocolError{reason}
	}
	return n, i + 1, nil
}

// Fill reads once from src instead of the reader's own source. Call it only after Ready
// returned false.
func (c *CommandReader) Fill(src io.Reader) error {
	c.takeBackLent()
	if c.growing != nil || c.bulk+2 > int64(len(c.buf)) && !c.skipping {
		return c.fillLarge(src)
	}
	if c.r > 0 && c.w == len(c.buf) {
		c.compact()
	}
	if c.w == len(c.buf) {
		if c.want < 0 { // an inline command
			c.buf = append(c.buf, make([]byte, len(c.buf))...)
		} else {
			c.spill()
			c.compact()
		}
	}
	n, err := read(src, c.buf[c.w:])
	c.w += n
	if c.w == len(c.buf) && len(c.buf) < c.opt.Buffer {
		size := min(bufferGrowth*len(c.buf), c.opt.Buffer)
		c.buf = append(make([]byte, 0, size), c.buf...)[:size]
	}
	return err
}

func (c *CommandReader) compact() {
	c.w = copy(c.buf, c.buf[c.r:c.w])
	c.r = 0
}

// fillLarge reads more bytes of an argument that is larger than the buffer.
func (c *CommandReader) fillLarge(src io.Reader) error {
	if c.growing == nil {
		c.spill()
		in := c.buf[c.r:c.w]
		in = in[:min(int64(len(in)), c.bulk)]
		c.growing = append(make([]byte, 0, c.firstSize()), in...)
		c.pos = len(in)
		c.consume()
	}
	if missing := c.bulk - int64(len(c.growing)); missing > 0 {
		if len(c.growing) == cap(c.growing) && c.size <= c.paid {
			c.growing = append(make([]byte, 0, c.bulk), c.growing...)
		}
		var err error
		c.growing, err = readMore(src, c.growing, c.bulk)
		if err != nil {
			return err
		}
	}
	if int64(len(c.growing)) == c.bulk {
		c.spilled = append(c.spilled, c.growing)
		c.growing = nil
		c.bulk = -1
		c.want--
		c.crlf = true
	}
	return nil
}

// firstSize returns the initial capacity of the large argument that comes next.
func (c *CommandReader) firstSize() int64 {
	if c.opt.Frugal {
		return min(c.bulk, 2*int64(len(c.buf)))
	}
	return firstSize(c.bulk)
}

// firstSize returns the initial capacity for size announced bytes.
func firstSize(size int64) int64 { return min(size, 64<<10) }

// readMore reads once from src and appends to b, which will have size bytes. A full b
// doubles, so it never takes more than twice the memory of the received bytes.
func readMore(src io.Reader, b []byte, size int64) ([]byte, error) {
	if len(b) == cap(b) {
		b = wire.AppendLong(make([]byte, 0, min(size, 2*int64(cap(b)))), b)
	}
	n, err := read(src, b[len(b):min(int64(cap(b)), size)])
	return b[:len(b)+n], err
}

// read reads at least one byte, or returns an error. It ignores an error that comes with
// bytes, because a failed source repeats its error.
func read(src io.Reader, b []byte) (int, error) {
	for range 100 {
		n, err := src.Read(b)
		if n > 0 {
			return n, nil
		}
		if err != nil {
			return 0, err
		}
	}
	return 0, io.ErrNoProgress
}

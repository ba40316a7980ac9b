package resp

import "bytes"

// maxDigits bounds the lengths that the fast paths parse.
const maxDigits = 7

// shortHead parses the line at in[at:] with a type byte and a short number that is not negative.
// It returns the offset behind the line, or 0 for any other input.
func shortHead(in []byte, at int) (n, next int) {
	first := at + 1
	i := first
	for ; i < len(in) && in[i]-'0' <= 9 && i-first < maxDigits; i++ {
		n = 10*n + int(in[i]-'0')
	}
	if i == first || i+1 >= len(in) || in[i] != '\r' || in[i+1] != '\n' || in[first] == '0' && i > first+1 {
		return 0, 0
	}
	return n, i + 2
}

// shortBulk locates the payload of a bulk string at in[at:]. end is 0 for any other input.
func shortBulk(in []byte, at int) (start, end int) {
	if at >= len(in) || Kind(in[at]) != KindBulk {
		return 0, 0
	}
	n, start := shortHead(in, at)
	end = start + n
	if start == 0 || end+1 >= len(in) || in[end] != '\r' || in[end+1] != '\n' {
		return 0, 0
	}
	return start, end
}

// scanOrdinary is a fast scan for a valid command that lies whole in the buffer. For any other input
// it changes nothing, and returns false.
func (c *CommandReader) scanOrdinary() bool {
	in := c.buf[c.r:c.w]
	if len(in) == 0 || Kind(in[0]) != KindArray || c.restricted {
		return false
	}
	n, at := shortHead(in, 0)
	if n == 0 || n > c.opt.MaxArgs {
		return false
	}
	args, size := c.args, int64(0)
	for range n {
		start, end := shortBulk(in, at)
		if end == 0 || int64(end-start) > c.opt.MaxBulk {
			return false
		}
		args, size, at = append(args, span{start, end}), size+int64(end-start), end+2
	}
	if size > c.opt.MaxCommand {
		return false
	}
	c.args = args
	c.size = size
	c.pos = at
	c.want = 0
	return true
}

// keptLent is the capacity for lent arguments that a reader keeps.
const keptLent = 256

// Lend turns lending on or off. While it is on, a command may alias the reader's memory. Such a
// command is valid until the reader reads again, unless [CommandReader.GiveAway] comes first.
func (c *CommandReader) Lend(on bool) { c.lending = on }

// GiveAway makes the caller the owner of the lent commands that are still valid.
func (c *CommandReader) GiveAway() {
	if len(c.lent) > 0 {
		c.buf, c.lent = bytes.Clone(c.buf), nil
	}
}

// lend is take without a copy, for a command that lies whole in the buffer.
func (c *CommandReader) lend() [][]byte {
	in, lent := c.buf[c.r:], c.lent
	for _, s := range c.args {
		lent = append(lent, in[s.start:s.end:s.end])
	}
	args := lent[len(c.lent):len(lent):len(lent)]
	c.lent = lent
	c.reset()
	return args
}

// takeBackLent takes back the memory of all lent commands.
func (c *CommandReader) takeBackLent() {
	if cap(c.lent) > keptLent {
		c.lent = nil
	}
	c.lent = c.lent[:0]
}

package resp

import "bytes"

// Remainder finds the end of a partial command in further input, and keeps none of its arguments.
type Remainder struct{ scanner *CommandReader }

// Remainder returns that of the partial command. It returns false if the head of an array has not arrived.
func (c *CommandReader) Remainder() (Remainder, bool) {
	if c.want < 0 || c.skipping {
		return Remainder{}, false
	}
	s := NewCommandReader(nil, Options{})
	s.skipping = true
	s.want = c.want
	s.bulk = c.bulk
	s.crlf = c.crlf
	s.skip = c.bulk + 2 - int64(len(c.growing))
	r := Remainder{s}
	r.Take(c.buf[c.r+c.pos : c.w])
	return r, true
}

// Take consumes further input, and returns whether the command has ended, or has broken the protocol.
func (r Remainder) Take(input []byte) (ended bool) {
	s := r.scanner
	for src := bytes.NewReader(input); ; {
		if whole, err := s.scan(); whole || err != nil {
			return true
		}
		if src.Len() == 0 {
			return false
		}
		_ = s.Fill(src) // it has bytes
	}
}

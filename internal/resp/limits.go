package resp

import "bytes"

// Limits replace MaxBulk, MaxCommand and MaxArgs of the [Options].
type Limits struct {
	Bulk, Command int64
	Args          int
	// Framing is added to Bulk for the payload of RESTORE, so that the largest value fits.
	Framing int64
}

// limits returns the present limits.
func (c *CommandReader) limits() Limits {
	if c.opt.Raised != nil {
		return c.opt.Raised()
	}
	return Limits{Bulk: c.opt.MaxBulk, Command: c.opt.MaxCommand, Args: c.opt.MaxArgs}
}

// isPayload reports whether the next argument, of n bytes, is an acceptable payload of RESTORE.
// Wrappers such as DISKV.ONCE may precede that name.
func (c *CommandReader) isPayload(n int64) bool {
	i, most := len(c.args)-3, c.limits()
	if i < 0 || c.args[i].end < 0 || n > most.Bulk+most.Framing {
		return false
	}
	memory := c.buf[c.r:]
	if i < c.spilled {
		memory = c.arena
	}
	name := memory[c.args[i].start:c.args[i].end]
	return bytes.EqualFold(name, []byte("RESTORE")) || bytes.EqualFold(name, []byte("RESTORE-ASKING"))
}

package resp

import "bytes"

// Limits replace MaxBulk, MaxCommand and MaxArgs of the [Options].
type Limits struct {
	Bulk, Command int64
	Args          int
	// Framing is added to Bulk for the payload of RESTORE, so that the largest value fits.
	Framing int64
}

// AllowPrefix lets each command exceed the raised limits by some arguments and their bytes.
func (c *CommandReader) AllowPrefix(args, size uint8) { c.prefixArgs, c.prefixBytes = args, size }

// limits returns the present limits.
func (c *CommandReader) limits() Limits {
	if c.opt.Raised == nil {
		return Limits{Bulk: c.opt.MaxBulk, Command: c.opt.MaxCommand, Args: c.opt.MaxArgs}
	}
	most := c.opt.Raised()
	most.Args += int(c.prefixArgs)
	most.Command += int64(c.prefixBytes)
	return most
}

// isPayload reports whether the next argument, of n bytes, is an acceptable payload of RESTORE.
// Wrappers such as DISKV.ONCE may precede that name.
func (c *CommandReader) isPayload(n int64) bool {
	i, most := len(c.spilled)+len(c.args)-3, c.limits()
	if i < 0 || n > most.Bulk+most.Framing {
		return false
	}
	name := c.argument(i)
	return bytes.EqualFold(name, []byte("RESTORE")) || bytes.EqualFold(name, []byte("RESTORE-ASKING"))
}

// argument returns a complete argument of the present command.
func (c *CommandReader) argument(i int) []byte {
	if i < len(c.spilled) {
		return c.spilled[i]
	}
	s := c.args[i-len(c.spilled)]
	return c.buf[c.r+s.start : c.r+s.end]
}

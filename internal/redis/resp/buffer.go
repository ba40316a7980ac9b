package resp

// SetBuffer replaces [Options.Buffer]. A larger buffer shrinks when it is empty the next time.
func (c *CommandReader) SetBuffer(bytes int) { c.opt.Buffer = max(bytes, firstBuffer) }

// SetPaid names the bytes for which the caller has reserved memory. In a command up to that size, a large argument gets all its memory
// once its first part has arrived. Doubling would leave as much garbage.
func (c *CommandReader) SetPaid(bytes int64) { c.paid = bytes }

package resp

// SetBuffer replaces [Options.Buffer]. A larger buffer shrinks when it is empty the next time.
func (c *CommandReader) SetBuffer(bytes int) { c.opt.Buffer = max(bytes, firstBuffer) }

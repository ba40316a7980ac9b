package conn

// A slow client that is owed the replies of writes must hold no memory that others need, or the pool would have to disconnect it.
// So its replies are staged: they move to the spool, and the next write sends them first. That is decided before the write begins,
// because TLS cannot resume an interrupted one.

const (
	// stagedPart is the size in which staged replies leave. It is too small to count as unsent.
	stagedPart = FlushBytes / 2
	// owedShare is the divisor of the memory for unsent replies above which those of clients with a debt are staged.
	owedShare = 3
)

// Stage moves the replies so far to the spool, and returns false if that has no space. As with Send, it ends all positions.
// The caller has locked the writer, and sends before it waits for anything else.
func (o *Output) Stage() bool {
	err := o.staged.push(o.buf)
	if err != nil {
		return false
	}
	o.empty(keptPart)
	return true
}

// StageOwed is Stage for a client with a debt, if the replies of such clients take much memory. Otherwise it returns false.
func (o *Output) StageOwed() bool {
	if !o.Owes() {
		return false
	}
	o.SetUnsent(len(o.buf))
	if o.pool.Owed() < o.pool.UnsentLimit()/owedShare || o.conn.outputLimit().Exceeded(int64(len(o.buf))) {
		return false
	}
	staged := o.Stage()
	if staged {
		o.buf = nil // the client may be slow
	}
	return staged
}

// Staged returns the bytes of the replies in the spool.
func (o *Output) Staged() int64 { return o.staged.size.Load() }

// Mark is Len for a position that outlasts Stage.
func (o *Output) Mark() int64 { return o.Staged() + int64(len(o.buf)) }

// Rewind drops the replies from a Mark on.
func (o *Output) Rewind(mark int64) {
	o.staged.truncate(min(mark, o.Staged()))
	o.Truncate(int(mark - o.Staged()))
}

// writeStaged sends the staged replies. It returns false after an error.
func (o *Output) writeStaged() bool {
	defer o.staged.truncate(0)
	for part := make([]byte, stagedPart); o.Staged() > 0; {
		n, err := o.staged.pop(part)
		if err != nil {
			o.pool.Loop.Logger().Warn("the replies of a client could not be read from the disk, so it is disconnected", "client", o.conn.addr, "error", err)
			o.conn.HangUp()
			return false
		}
		written := o.writeBytes(part[:n])
		if !written {
			return false
		}
	}
	return true
}

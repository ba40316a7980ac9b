package lua

// Some results are costly to know, and most scripts ignore them. Libraries hide their calls behind aliases, helpers and pcall, so the
// source cannot tell which ones. Instead each active call notes what it will do with the results of the function that it is calling.
// A logged script may take another way if its result is discarded, so these rules belong to the log format.

// resultUse is what a function will do with the results of a call.
type resultUse uint8

const (
	mayRead  resultUse = iota
	discards           // the call is a statement, or gives its values to variables that nobody names
	passesOn           // they become its own results
)

// Discarded reports whether no script can see the results of a running Go function.
func (c *Call) Discarded() bool {
	th := c.thread
	for i := th.depth - 2; i >= 0; i-- {
		if use := th.calls[i].use; use != passesOn {
			return use == discards
		}
	}
	return false
}

// discardedCall is [compiler.call] for a call whose results nobody reads.
func (k *compiler) discardedCall(e *call) func(*Call) []Value {
	prepare := k.callee(e)
	line, method := e.line, e.method != ""
	return func(c *Call) []Value {
		th := c.thread
		base := th.top
		f := prepare(c)
		c.line, c.method = line, method
		c.use = discards
		results := th.call(f, base)
		c.use = mayRead
		return results
	}
}

// markUnread marks the last value of a declaration, if it is a call, and none of the variables that get its results is ever named.
func markUnread(s *localStatement) {
	last := len(s.values) - 1
	if last < 0 {
		return
	}
	for _, v := range s.vars[min(last, len(s.vars)):] {
		if v.used {
			return
		}
	}
	if e, ok := s.values[last].(*call); ok {
		e.discarded = true
	}
}

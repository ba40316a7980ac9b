package resp

// Converter does the work of [Reshape] and [AppendRESP2] for one reply that arrives in parts. A
// part ends between two frames, after the head of an aggregate, or in the payload of a bulk string.
// The reply has no attributes.
type Converter struct {
	Shape Shape
	// Inner has the shapes of the commands of a transaction, whose replies are the elements of
	// the outermost array.
	Inner []Shape

	inside  bool  // that array has begun
	unread  int64 // frames left in the input of the present reply
	begun   bool
	held    int64 // length of the outermost array, whose head waits for its first element
	pairs   Shape // FlatPairs or NestedPairs while the elements are regrouped
	pending int64 // frames left in the reply, or in the present pair
	payload int64 // bytes left of a bulk string, with its CRLF

	condensing bool   // the head of a reply with a shape in Condensed has passed
	text       []byte // of its numbers so far
	results    results
	flags      inlineFlags
}

// Append appends the next part in RESP2. ok is false if the part is malformed.
func (c *Converter) Append(dst, part []byte) (out []byte, ok bool) {
	d := downgrade{in: part}
	for d.off < len(part) && !d.bad {
		if c.payload == 0 {
			dst = c.frame(dst, &d)
		}
		n := int(min(c.payload, int64(len(part)-d.off)))
		dst = append(dst, part[d.off:d.off+n]...)
		d.off += n
		c.payload -= int64(n)
	}
	return dst, !d.bad
}

// frame converts the next frame, without the frames in it and without the payload of a bulk string.
func (c *Converter) frame(dst []byte, d *downgrade) []byte {
	start := d.off
	line := d.line()
	if d.bad {
		return dst
	}
	kind := Kind(line[0])
	n, _ := ParseInt(line[1:])
	if len(c.Inner) > 0 && c.unread == 0 {
		if !c.inside && kind == KindArray {
			c.inside = true
			return appendHead(dst, KindArray, n)
		}
		if c.inside {
			*c = Converter{Shape: c.Inner[0], Inner: c.Inner[1:], inside: true}
		}
	}
	c.unread = max(c.unread-1, 0) + framesIn(kind, n)
	if c.Shape&Condensed != 0 {
		done := false
		dst, done = c.condense(dst, kind, n, line)
		if done {
			return dst
		}
	}
	dst, done := c.regroup(dst, kind, n)
	if done {
		return dst
	}
	c.pending--
	switch {
	case kind == KindBulk && n >= 0:
		c.payload = n + 2
		return append(dst, d.in[start:d.off]...)
	case kind == KindMap:
		c.pending += 2 * n
		return appendHead(dst, KindArray, 2*n)
	case (kind == KindArray || kind == KindSet) && n >= 0:
		c.pending += n
		return appendHead(dst, KindArray, n)
	case kind == KindNull && (c.Shape&NullArrays != 0 || c.Shape&LastNullArray != 0 && c.pending == 0):
		return AppendNullArray(dst)
	}
	d.off = start
	return d.frame(dst)
}

// framesIn returns the number of frames that follow the head of a frame directly.
func framesIn(kind Kind, n int64) int64 {
	switch kind {
	case KindMap:
		return 2 * max(n, 0)
	case KindArray, KindSet:
		return max(n, 0)
	default:
		return 0
	}
}

// regroup appends the heads that the shape puts before a frame. done means that they replace it.
func (c *Converter) regroup(dst []byte, kind Kind, n int64) (out []byte, done bool) {
	switch {
	case !c.begun:
		c.begun = true
		if c.Shape&FlatPairs != 0 && kind == KindArray && n > 0 {
			c.held = n
			return dst, true
		}
		if c.Shape&NestedPairs != 0 && kind == KindMap {
			c.pairs = NestedPairs
			return appendHead(dst, KindArray, n), true
		}
		c.pending = 1
	case c.held > 0 && kind == KindArray:
		dst = appendHead(dst, KindArray, 2*c.held)
		c.held = 0
		c.pairs = FlatPairs
		c.pending = 2
		return dst, true
	case c.held > 0:
		dst = appendHead(dst, KindArray, c.held)
		c.held, c.pending = 0, c.held
	case c.pending == 0 && c.pairs == FlatPairs:
		c.pending = 2
		return dst, true
	case c.pending == 0 && c.pairs == NestedPairs:
		c.pending = 2
		dst = AppendArray(dst, 2)
	}
	return dst, false
}

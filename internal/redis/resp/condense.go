package resp

// condense converts the frames of a reply with one of the shapes in [Condensed]. It returns false for a frame
// that needs only the usual conversion.
func (c *Converter) condense(dst []byte, kind Kind, n int64, line []byte) (out []byte, done bool) {
	switch {
	case c.Shape&Results != 0:
		return c.results.frame(dst, kind, n, line)
	case c.Shape&InlineFlags != 0:
		return c.flags.frame(dst, kind, n, line)
	case c.condensing:
	case kind != KindArray && kind != KindMap:
		c.Shape = 0
		return dst, false
	case c.Shape&Unwrapped != 0:
		c.Shape = 0
		return dst, true
	case c.Shape&ValuesOnly != 0:
		c.condensing = true
		return appendHead(dst, KindArray, n), true
	case n == 0:
		return AppendBulkString(dst, "[]"), true
	default:
		c.condensing = true
		return dst, true
	}
	if c.Shape&ValuesOnly != 0 {
		return dst, kind == KindSimple
	}
	switch last := c.Shape&LastNumberAsText != 0; {
	case last && kind != KindNull:
		c.text = append(c.text[:0], line[1:]...)
	case last:
	case kind == KindNull:
		c.text = append(c.text, ",null"...)
	default:
		c.text = append(append(c.text, ','), line[1:]...)
	}
	if c.unread > 0 {
		return dst, true
	}
	if c.Shape&LastNumberAsText == 0 {
		c.text = append(c.text, ']')
		c.text[0] = '['
	}
	return AppendBulk(dst, c.text), true
}

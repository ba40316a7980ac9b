package proxy

// maxPiece bounds the bytes that the driver takes at a time. It frees a piece only as a whole, while the account falls with each byte
// that it has written.
const maxPiece = 1 << 20

// output has the replies that the driver has not taken.
type output struct {
	full [][]byte // pieces, the oldest first
	last []byte
}

func (o *output) append(data []byte) {
	for len(o.last)+len(data) > maxPiece {
		fits := maxPiece - len(o.last)
		o.full = append(o.full, append(o.last, data[:fits]...))
		o.last, data = nil, data[fits:]
	}
	o.last = append(o.last, data...)
}

// take returns the next piece, and may use an empty buffer.
func (o *output) take(spare []byte) (piece []byte) {
	switch {
	case len(o.full) > 0:
		piece = o.full[0]
		o.full[0] = nil
		o.full = o.full[1:]
	case len(o.last) > 0:
		piece, o.last = o.last, spare
	}
	return piece
}

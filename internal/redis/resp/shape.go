package resp

// Shape names the differences between the RESP3 and RESP2 replies of a command, beyond
// those of [AppendRESP2].
type Shape uint16

// The differences.
const (
	FlatPairs     Shape = 1 << iota // an array of pairs becomes one flat array
	NestedPairs                     // a map becomes an array of pairs
	NullArrays                      // every null becomes a null array
	LastNullArray                   // only a null at the very end does

	// Each of the next ones excludes all others.
	Unwrapped        // an array of one element becomes that element
	ValuesOnly       // a map whose names are statuses becomes the array of its values
	NumbersAsText    // an array of numbers and nulls becomes its JSON text
	LastNumberAsText // such an array becomes the text of its last number
	Results          // the map of a search becomes an array of the total and the values of all rows
	InlineFlags      // the flags of a map follow its other entries

	// Condensed has the shapes that drop frames.
	Condensed = Unwrapped | ValuesOnly | NumbersAsText | LastNumberAsText | Results | InlineFlags
)

// Reshape appends the first reply of resp3 in its shape for RESP2, and returns the other
// replies. The result still needs [AppendRESP2], which also reports malformed input.
func Reshape(dst, resp3 []byte, shape Shape) (out, rest []byte) {
	d, start := downgrade{in: resp3}, len(dst)
	switch kind, n := d.head(); {
	case shape&Unwrapped != 0 && kind == KindArray:
		dst = d.copyFrames(dst, n, 0)
	case shape&ValuesOnly != 0 && kind == KindMap:
		dst = appendHead(dst, KindArray, n/2)
		for range n / 2 {
			d.head()
			dst = d.copyFrames(dst, 1, 0)
		}
	case shape&(Results|InlineFlags) != 0 && kind == KindMap, shape&Results != 0 && kind == KindArray:
		d.off = 0
		dst = d.condensed(dst, shape)
	case shape&(NumbersAsText|LastNumberAsText) != 0 && kind == KindArray:
		d.off = 0
		if reply := d.copyFrames(nil, 1, 0); !d.bad {
			dst, _ = (&Converter{Shape: shape}).Append(dst, reply)
		}
	case shape&FlatPairs != 0 && kind == KindArray && n > 0 && Kind(resp3[d.off]) == KindArray:
		dst = appendHead(dst, KindArray, 2*n)
		for range n {
			d.head()
			dst = d.copyFrames(dst, 2, shape)
		}
	case shape&NestedPairs != 0 && kind == KindMap:
		dst = appendHead(dst, KindArray, n/2)
		for range n / 2 {
			dst = d.copyFrames(AppendArray(dst, 2), 2, shape)
		}
	default:
		d.off = 0
		dst = d.copyFrames(dst, 1, shape)
	}
	if d.bad {
		return append(dst[:start], resp3...), nil
	}
	return dst, resp3[d.off:]
}

// head consumes a frame without the frames in it, and returns their number.
func (d *downgrade) head() (kind Kind, children int64) {
	line := d.line()
	if d.bad {
		return 0, 0
	}
	n, _ := ParseInt(line[1:])
	kind = Kind(line[0])
	switch {
	case n < 0:
	case kind == KindBulk || kind == KindVerbatim || kind == KindBulkError:
		d.payload(n)
	case kind != KindArray && kind != KindSet && kind != KindMap:
	case n > int64(len(d.in)-d.off):
		d.bad = true
	case kind == KindMap:
		return kind, 2 * n
	default:
		return kind, n
	}
	return kind, 0
}

// copyFrames appends n frames with all frames in them.
func (d *downgrade) copyFrames(dst []byte, n int64, shape Shape) []byte {
	for ; n > 0 && !d.bad; n-- {
		start := d.off
		kind, children := d.head()
		n += children
		if kind == KindNull && (shape&NullArrays != 0 || shape&LastNullArray != 0 && n == 1) {
			dst = AppendNullArray(dst)
		} else {
			dst = append(dst, d.in[start:d.off]...)
		}
	}
	return dst
}

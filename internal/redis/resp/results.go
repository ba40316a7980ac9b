package resp

import "bytes"

// condensed appends the next reply in one of the shapes of this file. The remaining frames keep their types, which a script needs.
func (d *downgrade) condensed(dst []byte, shape Shape) []byte {
	c := Converter{Shape: shape}
	for frames := int64(1); frames > 0; frames-- {
		start := d.off
		kind, children := d.head()
		if d.bad {
			break
		}
		frames += children
		line, _, _ := bytes.Cut(d.in[start:d.off], []byte("\r\n"))
		n, _ := ParseInt(line[1:])
		done := false
		dst, done = c.condense(dst, kind, n, line)
		if !done {
			dst = append(dst, d.in[start:d.off]...)
		}
	}
	return dst
}

// results converts a reply of the shape [Results]. The names of its maps are statuses, the total precedes the rows, and all rows
// have the same names. The map may stand in an array, before the number of a cursor.
type results struct {
	begun, headed bool
	name          string // of the next value; empty between two entries
	passing       int64  // frames left of a value that stays
	total, rows   int64
}

// frame has the results of [Converter.condense].
func (r *results) frame(dst []byte, kind Kind, n int64, line []byte) (out []byte, done bool) {
	name := r.name
	r.name = ""
	switch {
	case r.passing > 0:
		r.passing += framesIn(kind, n) - 1
		return dst, false
	case !r.begun && kind == KindArray, r.begun && name == "" && kind == KindInt:
		return dst, false
	case !r.begun:
		r.begun = true
		return dst, kind == KindMap
	case name == "" && kind == KindMap:
		return r.head(dst, r.rows*(n-1)), true // each row loses its entry "values"
	case name == "":
		r.name = string(line[1:])
	case name == "total_results":
		r.total = n
	case name == "results" && n == 0:
		return r.head(dst, 0), true
	case name == "results":
		r.rows = n
	case name != "attributes" && name != "warning" && name != "format" && name != "values":
		r.passing = framesIn(kind, n)
		return dst, false
	}
	return dst, true
}

func (r *results) head(dst []byte, values int64) []byte {
	if r.headed {
		return dst
	}
	r.headed = true
	return AppendInt(appendHead(dst, KindArray, 1+values), r.total)
}

// inlineFlags converts a reply of the shape [InlineFlags]. The flags are statuses in the first entry of a map, whose other
// values are no aggregates. Some frame follows that map.
type inlineFlags struct {
	held            int64 // entries of a map whose head waits for its first name
	opening         bool  // the array of flags is next
	reading, before int64 // flags left, and frames before their new place
	flags           []byte
}

// frame has the results of [Converter.condense].
func (f *inlineFlags) frame(dst []byte, kind Kind, n int64, line []byte) (out []byte, done bool) {
	if f.reading == 0 && f.before == 0 {
		dst, f.flags = append(dst, f.flags...), f.flags[:0]
	}
	switch {
	case f.opening:
		f.opening = false
		f.reading = n
		f.before = 2 * (f.held - 1)
		f.held = 0
		return appendHead(dst, KindArray, f.before+n), true
	case f.reading > 0:
		f.reading, f.flags = f.reading-1, append(append(f.flags, line...), "\r\n"...)
		return dst, true
	case f.before > 0:
		f.before--
	case f.held > 0 && string(line) == "+flags":
		f.opening = true
		return dst, true
	case f.held > 0:
		dst, f.held = appendHead(dst, KindArray, 2*f.held), 0
	case kind == KindMap && n > 0:
		f.held = n
		return dst, true
	}
	return dst, false
}

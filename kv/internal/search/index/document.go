package index

import (
	"bytes"
	"strings"

	"diskv/internal/data/vector"
	"diskv/kv/internal/geo"
	"diskv/kv/internal/search/schema"
	"diskv/kv/internal/search/text"
	"diskv/kv/internal/work"
)

// Document is a hash or a JSON document, as an index sees it.
type Document interface {
	// Schema returns the definition under which the document is read, and its [Index.DocumentMemory].
	Schema() (def *schema.Definition, memoryCap int)
	// AppendValues appends the values of a field, with the elements of an array in place of the array. The fields are
	// those of [schema.Definition.Path]. The bytes must stay valid until the next change of the key.
	AppendValues(dst []Value, field int) []Value
	// Capped sets the caps of the meter that pays for AppendValues, and returns it.
	Capped() *Meter
	// Wanted reports whether the document passes the FILTER of the definition. The meter pays for it.
	Wanted() bool
}

// Value is one value of a field.
type Value struct {
	Kind   Kind
	Bytes  []byte
	Number float64
}

// Kind is the type of a value.
type Kind uint8

// The kinds.
const (
	None    Kind = iota // no value, or null
	Raw                 // the Bytes of a hash, which serve for any type of field
	String              // Bytes
	Boolean             // Bytes: true or false
	Number
	Floats // Bytes: an array of numbers in a vector field, as a vector of package vector
	Object
)

// ParsePoint reads a place, such as "13.4,52.5".
func ParsePoint(s string) (p geo.Point, ok bool) {
	i := strings.IndexAny(s, ", ")
	if i < 0 {
		return p, false
	}
	x, okX := schema.ParseNumber(s[:i])
	y, okY := schema.ParseNumber(strings.TrimLeft(s[i+1:], ", "))
	p = geo.Point{Longitude: x, Latitude: y}
	return p, okX && okY && p.Valid()
}

// extract has the checked values of one document.
type extract struct {
	def       *schema.Definition
	memoryCap int

	values  []Value
	fields  []span // of each field in values
	numbers []number
	vectors []byte
	spans   []vectorSpan
	held    int // working memory

	unwanted bool          // the filter has left the document out, which is no failure
	foreign  text.Language // empty: that of the index
}

type span struct{ from, to int }

type number struct {
	field int
	value uint64 // ordered
}

type vectorSpan struct {
	field int
	span
}

// read takes the values of a document, and pays for all work on them except that on postings. It returns false if one has a
// wrong type, or if they exceed the caps. As in Redis, the whole document then stays out of the index.
func (x *extract) read(d Document, b *work.Budget) (valid bool) {
	x.release(b)
	return x.readCapped(d, d.Capped()) && b.Spend(editWork*len(x.numbers))
}

// skim is read for a caller that pays itself for the texts that it splits, and for the numbers that it stores.
func (x *extract) skim(d Document, b *work.Budget) (valid bool) {
	x.release(b)
	m := d.Capped()
	m.skims = true
	return x.readCapped(d, m) && !b.Overdrawn()
}

func (x *extract) readCapped(d Document, m *Meter) (valid bool) {
	x.def, x.memoryCap = d.Schema()
	def := x.def
	if x.memoryCap != 0 {
		m.mostHeld = min(m.mostHeld, x.memoryCap/growthCopies)
	}
	wanted := d.Wanted()
	x.unwanted, x.foreign = !wanted && !m.Exceeded(), ""
	valid = wanted && x.readFields(def, d, m) && (def.LanguageField == "" || x.readLanguage(def, d, m)) && !m.Exceeded()
	x.held = m.uncap()
	return valid
}

// failures returns 1 for a refused document, unless the filter has refused it.
func (x *extract) failures() int {
	if x.unwanted {
		return 0
	}
	return 1
}

// release frees the working memory of the last document.
func (x *extract) release(b *work.Budget) {
	b.Free(x.held)
	x.held = 0
}

// close releases the last document, and keeps only a little scratch memory.
func (x *extract) close(b *work.Budget) {
	x.release(b)
	clear(x.values[:cap(x.values)]) // they would keep old keys in memory
	if cap(x.values) > maxKept || cap(x.vectors) > 64*maxKept {
		*x = extract{}
	}
}

func (x *extract) readFields(def *schema.Definition, d Document, m *Meter) (valid bool) {
	x.values = x.values[:0]
	x.fields = x.fields[:0]
	x.numbers = x.numbers[:0]
	x.vectors = x.vectors[:0]
	x.spans = x.spans[:0]
	for i := range def.Fields {
		f, from, vectors := &def.Fields[i], len(x.values), len(x.vectors)
		x.values = d.AppendValues(x.values, i)
		x.fields = append(x.fields, span{from, len(x.values)})
		for _, v := range x.values[from:] {
			if !m.Spend(valueWork) || v.Kind != None && !x.take(i, f, v, m) {
				return false
			}
		}
		if len(x.vectors) > vectors {
			x.spans = append(x.spans, vectorSpan{i, span{vectors, len(x.vectors)}})
		}
	}
	if from := len(x.values); def.ScoreField != "" {
		x.values = d.AppendValues(x.values, len(def.Fields))
		if len(x.values) > from {
			if score, ok := x.values[from].AsNumber(); ok && score >= 0 && score <= 1e9 {
				x.numbers = append(x.numbers, number{len(def.Fields), ordered(score)})
			}
		}
	}
	return true
}

// AsNumber returns the value for a numeric field, and whether it is valid there.
func (v *Value) AsNumber() (float64, bool) {
	if v.Kind == Raw {
		return schema.ParseNumber(string(v.Bytes[:min(len(v.Bytes), longestNumber)]))
	}
	return v.Number, v.Kind == Number
}

// longestNumber is more bytes than a number or a place may have.
const longestNumber = 2 << 10

func (x *extract) take(i int, f *schema.Field, v Value, m *Meter) (valid bool) {
	text := v.Kind == Raw || v.Kind == String
	switch f.Type {
	case schema.Text, schema.Tag:
		return (text || v.Kind == Boolean && f.Type == schema.Tag) && (f.NoIndex || m.split(v.Bytes))
	case schema.Numeric:
		n, ok := v.AsNumber()
		x.numbers = append(x.numbers, number{i, ordered(n)})
		return ok
	case schema.Geo:
		p, ok := ParsePoint(string(v.Bytes[:min(len(v.Bytes), longestNumber)]))
		if ok {
			x.numbers = append(x.numbers, number{i, ordered(p.Score())})
		}
		return ok && text
	case schema.Vector:
		element := f.Element
		if v.Kind == Floats {
			element = vector.Float32
		}
		if v.Kind != Raw && v.Kind != Floats || len(v.Bytes) != f.Dimensions*element.Bytes() ||
			!m.Spend(editWork+vector.ElementBytes*2*f.Dimensions) || !m.Hold(vector.ElementBytes*f.Dimensions) {
			return false
		}
		x.vectors = appendVector(x.vectors, f, element, v.Bytes)
		return true
	}
	panic("index: unknown type of field")
}

func appendVector(dst []byte, f *schema.Field, element vector.Element, blob []byte) []byte {
	start := len(dst)
	dst = element.Convert(dst, blob)
	if f.Metric == vector.Cosine {
		vector.Normalize(dst[start:])
	}
	return dst
}

// of returns the values of a field.
func (x *extract) of(field int) []Value { return x.values[x.fields[field].from:x.fields[field].to] }

// nextTag splits off the first tag of a value, which may be empty.
func nextTag(s []byte, separator string) (tag, rest []byte, more bool) {
	tag = s
	if separator != "" {
		if i := bytes.IndexByte(s, separator[0]); i >= 0 {
			tag, rest, more = s[:i], s[i+1:], true
		}
	}
	for len(tag) > 0 && isSpace(tag[0]) {
		tag = tag[1:]
	}
	for len(tag) > 0 && isSpace(tag[len(tag)-1]) {
		tag = tag[:len(tag)-1]
	}
	return tag, rest, more
}

func isSpace(c byte) bool { return c == ' ' || c >= '\t' && c <= '\r' }

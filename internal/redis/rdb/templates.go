package rdb

import (
	"fmt"

	"diskv/internal/redis/resp"
)

// From Redis 8.10 on, hashes with the same fields may share the names, as a template. A file defines each template once,
// and a payload brings its own. diskv reads all of them as plain hashes.
//
//	opcode 242   id | count | names
//	type 30      listpack(id, values)
//	type 32      id | values
//	type 29      own names | listpack(id, values)
//	type 31      own names | values
//	own names    0 | listpack(names), or 1 | count | names

// templates has the names of fields by the id of their template.
type templates struct {
	names map[uint64][][]byte
	bytes int // of their memory
}

const (
	maxTemplateBytes = 512 << 20 // of all templates of a file or a payload
	nameBytes        = 48        // of a name besides its text, in a slice that doubles
)

// defineTemplate reads the operands of opTemplate.
func (r *reader) defineTemplate() {
	if r.templates.names == nil {
		r.templates.names = map[uint64][][]byte{}
	}
	id := r.number()
	names := r.countedNames()
	if r.require(len(names) > 0 && r.templates.names[id] == nil) {
		r.templates.names[id] = names
	}
}

func (r *reader) countedNames() (names [][]byte) {
	for range r.repeat(r.number(), workElement) {
		names = r.keepName(names, r.string())
	}
	return names
}

// keepName appends a copy of a name, which does not pin the buffer of the file.
func (d *decoding) keepName(names [][]byte, name []byte) [][]byte {
	d.templates.bytes += nameBytes + len(name)
	if d.templates.bytes > maxTemplateBytes {
		d.fail(fmt.Errorf("%w: the templates of hashes take more than %d bytes", ErrFormat, maxTemplateBytes))
	}
	if !d.spend(len(name)) || !d.hold(nameBytes+len(name)) {
		return names
	}
	return push(names, append([]byte{}, name...))
}

func (r *reader) ownNames() (names [][]byte) {
	const packed, counted = 0, 1
	format := r.number()
	if format == counted {
		return r.countedNames()
	}
	r.require(format == packed)
	p, count := r.openPacked(0)
	for len(p.rest) > 1 && p.spend(workElement) {
		names = p.keepName(names, p.listpackElement())
	}
	p.closePacked(count, len(names))
	return names
}

func (d *decoding) template(id uint64) [][]byte {
	names := d.templates.names[id]
	if names == nil {
		d.fail(fmt.Errorf("%w: the hash has the unknown template %d", ErrFormat, id))
	}
	return names
}

// templateHash returns the fields and values of the last part.
func (r *reader) templateHash(encoding Kind) [][]byte {
	var names [][]byte
	switch encoding {
	case hashNamesStrings:
		return r.pairUp(r.ownNames(), r.string)
	case hashTemplateStrings:
		return r.pairUp(r.template(r.number()), r.string)
	case hashNamesListpack:
		names = r.ownNames()
	}
	p, count := r.openPacked(0)
	id, isNumber := resp.ParseInt(p.listpackElement())
	if p.require(isNumber) && encoding == hashTemplateListpack {
		names = p.template(uint64(id))
	}
	pairs := p.pairUp(names, p.listpackElement)
	p.closePacked(count, 1+len(names))
	p.require(len(p.rest) == 0)
	return pairs
}

// pairUp reads a value for each name.
func (d *decoding) pairUp(names [][]byte, value func() []byte) (pairs [][]byte) {
	for i := range d.repeat(uint64(len(names)), 2*d.elementWork) {
		pairs = d.add(pairs, names[i])
		pairs = d.add(pairs, value())
	}
	return pairs
}

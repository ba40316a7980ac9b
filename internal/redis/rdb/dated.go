package rdb

import (
	"diskv/internal/redis/resp"
)

// datedHash reads a hash with a date for each field.
func (r *reader) datedHash(encoding Kind) Value {
	v, base := Value{Kind: KindHash}, int64(0)
	if encoding == hashDated {
		base = r.signed(8) - 1
	}
	for range r.repeat(r.number(), 3*r.elementWork) {
		if r.fromValkey() {
			field, value := r.string(), r.string()
			r.addDated(&v, field, value, expiryOf(r.signed(8)))
			continue
		}
		date := int64(r.number())
		if date != 0 {
			date += base
		}
		r.addDated(&v, r.string(), r.string(), date)
	}
	return v
}

// datedListpack reads a listpack of fields, values and dates in turn.
func (r *reader) datedListpack(encoding Kind) Value {
	if encoding == hashListpackDated {
		r.take(8) // the smallest date
	}
	p, count := r.openPacked(0)
	v, n := Value{Kind: KindHash}, 0
	for ; len(p.rest) > 1 && p.spend(3*p.elementWork); n += 3 {
		field, value := p.listpackElement(), p.listpackElement()
		date, ok := resp.ParseInt(p.listpackElement())
		p.require(ok)
		p.addDated(&v, field, value, date)
	}
	p.closePacked(count, n)
	return v
}

// addDated appends a field to a hash. It empties the hash when that makes a part.
func (d *decoding) addDated(v *Value, field, value []byte, date int64) {
	if !d.require(date >= 0) {
		return
	}
	if date != 0 && v.Dates == nil {
		v.Dates = make([]int64, len(v.Strings)/2)
	}
	if v.Dates != nil {
		v.Dates = push(v.Dates, date)
	}
	v.Strings = d.gather(d.gather(v.Strings, field), value)
	if d.partIsFull(len(v.Strings)) {
		d.handOver(*v)
		v.Strings, v.Dates = v.Strings[:0], nil
	}
}

// expiryOf converts a date where -1 means none. Dates up to the epoch have passed, like date 1.
func expiryOf(date int64) int64 {
	if date == -1 {
		return 0
	}
	return max(date, 1)
}

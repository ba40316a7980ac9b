package json

import (
	"bytes"
	"math"
	"slices"

	"diskv/internal/data/jsondoc"
	"diskv/internal/data/jsonpath"
	"diskv/kv/internal/command"
)

// The edits of a source with Valkey's module; see [command.Call.FromValkey]. Only their effects count, because nobody
// reads their replies. Where diskv cannot have the same effect, an error stops the link.

const errValkeyMeaning = "ERR diskv lacks the meaning that this edit has in Valkey: use a simpler path or value at the source"

// withoutRepeats drops the matches that a path names again. Valkey edits each value once.
func withoutRepeats(all []match) []match {
	return slices.CompactFunc(all, func(a, b match) bool { return bytes.Equal(a.place, b.place) })
}

// setAsValkey runs JSON.SET or JSON.MSET. Valkey skips a path that leads nowhere.
func setAsValkey(c *command.Call, when condition) {
	for i := 1; i+2 < len(c.Args); i += 3 {
		start := len(c.Out)
		if setOneAsValkey(c, i, when) {
			continue
		}
		if c.Going() { // undoes the earlier paths
			c.Budget.Abandon(string(bytes.Trim(c.Out[start:], "-\r\n")))
		}
		return
	}
	c.OK()
}

// setOneAsValkey takes a key, a path and a value from argument i on. It returns false if the call has failed or must stop.
func setOneAsValkey(c *command.Call, i int, when condition) bool {
	d := open(c, c.Args[i])
	if d == nil {
		return false
	}
	path := compile(c, c.Args[i+1])
	if path == nil {
		return false
	}
	v, ok := parse(c, i+2)
	switch {
	case !ok:
		return false
	case !d.Existed && (!path.IsRoot() || when == ifPresent), d.Existed && path.IsRoot() && when == ifAbsent:
		return true
	case !path.IsRoot():
		return d.setWithin(path, v, when)
	}
	if d.Existed { // the expiry goes too
		c.Remove(d.Key)
		d = open(c, d.Key)
	}
	if d != nil {
		d.Set(nil, v)
		d.Save(c.Spec.Name)
	}
	return d != nil
}

// setWithin replaces the matches, and adds the last name to each object that lacks it.
func (d *document) setWithin(path *jsonpath.Path, v jsondoc.Value, when condition) bool {
	present, _ := d.matches(path, nil)
	absent := assignment{adds: true}
	if path.EndsInName() {
		parent, name, _ := path.CutName()
		absent.name = name
		absent.places, _ = d.matches(parent, func(n jsondoc.Node) bool {
			_, found := n.Member(name)
			return n.Kind() == jsondoc.Object && !found
		})
	}
	switch {
	case when == ifAbsent && len(present) > 0, when == ifPresent && len(absent.places) > 0:
		return true
	case len(absent.places) > 0 && bytes.ContainsAny(absent.name, "/~"): // Valkey takes it for a JSON Pointer
		d.C.Fail(errValkeyMeaning)
		return false
	case !admits(present, v.Depth()) || !admits(absent.places, v.Depth()+1):
		d.C.Fail(errTooDeep)
		return false
	}
	d.assign(assignment{places: outermost(present)}, v, (*jsondoc.Editor).Set)
	d.assign(absent, v, nil)
	d.Save(d.C.Spec.Name)
	return true
}

// clearAsValkey also empties strings and Booleans, and a fraction stays one.
func (r request) clearAsValkey() {
	cleared := [...]jsondoc.Value{
		jsondoc.Bool: jsondoc.BoolValue(false), jsondoc.Integer: jsondoc.IntValue(0), jsondoc.Float: jsondoc.FloatValue(0),
		jsondoc.String: jsondoc.StringValue(nil), jsondoc.Array: jsondoc.Empty(jsondoc.Array), jsondoc.Object: jsondoc.Empty(jsondoc.Object),
	}
	all, _ := r.matches(r.path, func(n jsondoc.Node) bool {
		return n.Bool() || n.Float() != 0 || n.Kind() >= jsondoc.String && n.Len() > 0
	})
	all = outermost(all)
	for i := 0; i < len(all) && r.C.Going(); i++ {
		r.Set(all[i].place, cleared[all[i].Kind()])
	}
	r.Save(r.C.Spec.Name)
	r.C.Number(len(all))
}

// sumAsValkey goes on with fractions after an overflow. Valkey prints their sum with 17 digits, and without a needless point.
func sumAsValkey(a, b jsondoc.Node) (result jsondoc.Value, refusal string) {
	if sum, refusal := addition.apply(a, b); refusal == "" && sum.Kind() == jsondoc.Integer {
		return sum, ""
	}
	return wholeBelow(1e17, a.Float()+b.Float())
}

// productAsValkey multiplies even integers as fractions.
func productAsValkey(a, b jsondoc.Node) (result jsondoc.Value, refusal string) {
	return wholeBelow(1<<63, a.Float()*b.Float())
}

// wholeBelow returns a number, as an integer if it is whole and below a limit.
func wholeBelow(limit, f float64) (result jsondoc.Value, refusal string) {
	switch {
	case math.IsInf(f, 0):
		return result, errNotNumber
	case f == math.Trunc(f) && math.Abs(f) < limit:
		return jsondoc.IntValue(int64(f)), ""
	}
	return jsondoc.FloatValue(f), ""
}

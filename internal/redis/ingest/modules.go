package ingest

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"unicode/utf8"

	"diskv/internal/data/datatype"
	"diskv/internal/data/jsondoc"
	"diskv/internal/redis/rdb"
)

// Small commands can grow a document or a filter beyond the limit of one argument. Its copy then grows in the same way.

// A filter has four items, and eight for each layer.
const filterVersion, filterItems, layerItems = 4, 4, 8

// divider returns the method that sends a value in arguments of a size, or nil. The method returns false, and sends
// nothing, if the value is malformed.
func divider(m *rdb.Module) func(b *Builder, items []rdb.ModuleItem, size int) bool {
	switch {
	case m.Name == datatype.Rows[datatype.JSON].Name && m.Version == rdb.DocumentText && len(m.Items) == 1:
		return (*Builder).document
	case m.Name == datatype.Rows[datatype.Bloom].Name && m.Version == filterVersion && len(m.Items)%layerItems == filterItems:
		return (*Builder).filter
	}
	return nil
}

// module sends a value in arguments of a size. Otherwise it leaves the verdict to RESTORE.
func (b *Builder) module(v *rdb.Value, size int) {
	sent := false
	if divide := divider(v.Module); divide != nil {
		sent = divide(b, v.Module.Items, size)
	}
	if !sent {
		b.Restore(v.Encode())
	}
}

// filter sends the chunks that BF.SCANDUMP would return: the header, and then the bitmaps.
func (b *Builder) filter(items []rdb.ModuleItem, size int) bool {
	const capacity, rate, hashes, bitsPerItem, bits, exponent, bitmap, count = 0, 1, 2, 3, 4, 5, 6, 7
	le, layers := binary.LittleEndian, slices.Chunk(items[filterItems:], layerItems)
	header := le.AppendUint64(nil, items[0].Number)
	for _, item := range items[1:filterItems] {
		header = le.AppendUint32(header, uint32(item.Number))
	}
	for l := range layers {
		header = le.AppendUint64(header, uint64(len(l[bitmap].Text)))
		for _, i := range []int{bits, count, rate, bitsPerItem} {
			header = le.AppendUint64(header, l[i].Number)
		}
		header = le.AppendUint32(header, uint32(l[hashes].Number))
		header = le.AppendUint64(header, l[capacity].Number)
		header = append(header, byte(l[exponent].Number))
	}
	iterator := int64(1)
	b.command("BF.LOADCHUNK ? ? ?", iterator, header)
	for l := range layers {
		for chunk := range slices.Chunk(l[bitmap].Text, size) {
			iterator += int64(len(chunk))
			if bytes.Count(chunk, []byte{0}) < len(chunk) {
				b.command("BF.LOADCHUNK ? ? ?", iterator, chunk)
			}
		}
	}
	return true
}

func (b *Builder) document(items []rdb.ModuleItem, size int) bool {
	v, err := jsondoc.Parse(items[0].Text, jsondoc.Free)
	if err == nil {
		documentBuilder{b, size}.set([]byte("$"), v.Node(jsondoc.Free))
	}
	return err == nil
}

// documentBuilder sends a large value as an empty one, which it then fills.
type documentBuilder struct {
	*Builder
	size int // of a text
}

var emptyTexts = map[jsondoc.Kind]string{jsondoc.String: `""`, jsondoc.Array: "[]", jsondoc.Object: "{}"}

// start returns the text of a value, or that of an empty one if it is too long.
func (b documentBuilder) start(n jsondoc.Node) (text []byte, whole bool) {
	empty, divisible := emptyTexts[n.Kind()]
	if !divisible || n.Bytes() <= b.size {
		text = n.AppendJSON(nil)
	}
	if divisible && (text == nil || len(text) > b.size) {
		return []byte(empty), false
	}
	return text, true
}

func (b documentBuilder) set(path []byte, n jsondoc.Node) {
	text, whole := b.start(n)
	b.command("JSON.SET ? ? ?", path, text)
	if !whole {
		b.fill(path, n)
	}
}

func (b documentBuilder) fill(path []byte, n jsondoc.Node) {
	switch n.Kind() {
	case jsondoc.Array:
		b.fillArray(path, n)
	case jsondoc.Object:
		b.fillObject(path, n)
	default:
		b.fillString(path, n.Text())
	}
}

func quoted(text []byte) []byte { return jsondoc.StringValue(text).Node(jsondoc.Free).AppendJSON(nil) }

func (b documentBuilder) fillString(path, text []byte) {
	const growth = 8 // above that of any escape
	for len(text) > 0 {
		n := min(len(text), 1+b.size/growth)
		for n < len(text) && !utf8.RuneStart(text[n]) {
			n++
		}
		b.command("JSON.STRAPPEND ? ? ?", path, quoted(text[:n]))
		text = text[n:]
	}
}

func (b documentBuilder) fillArray(path []byte, n jsondoc.Node) {
	var batch [][]byte
	size, last := 0, n.Len()-1
	for i, element := range n.Elements() {
		text, whole := b.start(element)
		batch = append(batch, text)
		size += len(text) + elementOverhead
		if !whole || size >= b.size || i == last {
			b.command("JSON.ARRAPPEND ? ? ?", path, batch)
			batch, size = nil, 0
		}
		if !whole {
			b.fill(fmt.Appendf(nil, "%s[%d]", path, i), element)
		}
	}
}

// fillObject merges many members at once. A merge drops a null, so such a member goes alone.
func (b documentBuilder) fillObject(path []byte, n jsondoc.Node) {
	var members []byte // each after a comma
	flush := func() {
		if len(members) > 0 {
			b.command("JSON.MERGE ? ? ?", path, fmt.Appendf(nil, "{%s}", members[1:]))
		}
		members = members[:0]
	}
	for name, value := range n.Members() {
		text, whole := b.start(value)
		member := fmt.Appendf(nil, ",%s:%s", quoted(name), text)
		alone := !whole || len(member) >= b.size || bytes.Contains(text, []byte("null"))
		if alone || len(members)+len(member) >= b.size {
			flush()
		}
		if alone {
			b.set(fmt.Appendf(nil, "%s[%s]", path, quoted(name)), value)
		} else {
			members = append(members, member...)
		}
	}
	flush()
}

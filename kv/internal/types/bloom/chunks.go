package bloom

import (
	"diskv/internal/redis/resp"
	"diskv/kv/internal/command"
)

// BF.SCANDUMP returns the header with the iterator 1, and then the bitmaps of all layers in chunks. The iterator
// of a chunk is 1 plus the offset of its end among all those bytes. A chunk lies within one layer.

// chunkBytes is far below the lowest default of --max-value-bytes, so each chunk can be loaded again.
const chunkBytes = 1 << 20

// locate returns the layer with an offset among all bitmaps, and the offset in it.
func (h *header) locate(offset int64) (layer, within int, found bool) {
	for i := 0; i < len(h.layers) && offset >= 0; i++ {
		if offset < int64(h.layers[i].bytes) {
			return i, int(offset), true
		}
		offset -= int64(h.layers[i].bytes)
	}
	return 0, 0, false
}

// scanDump implements BF.SCANDUMP key iterator.
func scanDump(c *command.Call) {
	iterator, ok := resp.ParseInt(c.Args[2])
	if !ok {
		c.Fail("Second argument must be numeric")
		return
	}
	f := existing(c)
	if f == nil {
		return
	}
	c.Array(2)
	switch layer, from, found := f.locate(iterator - 1); {
	case iterator == 0:
		c.Number(1)
		c.Bytes(f.Entries.At(0).Value)
	case !found:
		c.Number(0)
		c.Bytes(nil)
	default:
		to := min(from+chunkBytes, int(f.layers[layer].bytes))
		c.Number(int(iterator) + to - from)
		c.Out = command.AppendBulkHead(c.Out, to-from)
		for part := range f.bitmap(f.Entries, layer, from, to, c.Spend) {
			if c.Room(len(part)) {
				c.Out = append(c.Out, part...)
			}
		}
		c.Out = append(c.Out, "\r\n"...)
	}
}

// loadChunk implements BF.LOADCHUNK key iterator data.
func loadChunk(c *command.Call) {
	iterator, ok := resp.ParseInt(c.Args[2])
	if !ok {
		c.Fail("ERR Second argument must be numeric")
	}
	if !ok || c.Checking() {
		return
	}
	f, refusal := open(c), errNotFound
	switch {
	case !c.Going():
		return
	case f.Existed:
		refusal = f.load(iterator, c.Args[3])
	case iterator == 1:
		refusal = "ERR received bad data"
		if h, ok := parseHeader(c.Args[3]); ok {
			f.create(h)
			refusal = ""
		}
	}
	if refusal != "" {
		c.Fail(refusal)
		return
	}
	f.save(eventLoad)
	c.OK()
}

// load overwrites the bytes of a chunk.
func (f *filter) load(iterator int64, data []byte) (refusal string) {
	if iterator < int64(len(data))+1 {
		return "ERR received bad data"
	}
	layer, at, found := f.locate(iterator - int64(len(data)) - 1)
	switch {
	case !found:
		return "ERR invalid offset - no link found"
	case at+len(data) > int(f.layers[layer].bytes):
		return "ERR invalid chunk - Too big for current filter"
	}
	for first := f.firstPage(layer); len(data) > 0 && f.C.Going(); {
		n := copy(f.writable(first + at/pageBytes)[at%pageBytes:], data)
		at, data = at+n, data[n:]
	}
	return ""
}

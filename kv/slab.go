package kv

// Small items that arrive by the thousand, in an image or from another group,
// share pieces of memory with their neighbours. That makes them faster to
// create and to keep. The pieces are small, so that an item that outlives its
// neighbours does not hold much memory.
const (
	slabSize    = 4 << 10
	slabMaxItem = 512
)

// slab is memory for the next small items.
type slab []byte

// item returns an item with copies of key and value.
func (s *slab) item(kind Type, key, value []byte, expiry int64) item {
	n := len(key) + accessBytes + len(value)
	if n > slabMaxItem {
		return newItem(kind, key, value, expiry)
	}
	if len(*s) < n {
		*s = make([]byte, slabSize)
	}
	data := (*s)[:n:n] // APPEND must not reach the neighbour
	*s = (*s)[n:]
	copy(data[copy(data, key)+accessBytes:], value)
	return item{data: data, expires: expiry, keyLen: uint32(len(key)), tag: kind}
}

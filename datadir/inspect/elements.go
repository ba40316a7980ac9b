package inspect

import (
	"diskv/internal/data/datatype"
	"diskv/kv"
	"diskv/shard"
)

// item passes one record for a string to visit, and one for each element of a collection.
func (d *describer) item(n uint64, it *kv.ImageItem, wallOffset int64, visit func(*Record) error) error {
	common := Item{DB: d.db, Key: new(d.text(it.Key)), Type: it.Type.String(), Changed: it.Changed, Expiry: it.ExpiryDate(wallOffset), Shard: uint16(shard.Of(it.Key))}
	record := func(size int) *Record {
		return &Record{Kind: KindKey, Index: n, Bytes: len(it.Key) + size, key: it.Key, Item: new(common)}
	}
	if it.Collection == nil {
		common.Value = new(d.text(it.Value))
		return visit(record(len(it.Value)))
	}
	if err := it.Collection.Check(); err != nil {
		r := record(0)
		r.Problem = err.Error()
		if d.arriving {
			r.Problem += " (normal for the last key of a shard that is still arriving)"
		}
		return visit(r)
	}
	dates := map[string]int64{}
	for field, date := range it.Collection.ExpiryDates(wallOffset) {
		dates[string(field)] = date
	}
	for element := range it.Collection.Elements() {
		r := record(totalBytes(element))
		r.Item.FieldExpiry = dates[string(element[0])]
		for _, word := range element {
			text := d.text(word)
			text.document = it.Type == datatype.JSON
			r.Item.Element = append(r.Item.Element, text)
		}
		if err := visit(r); err != nil {
			return err
		}
	}
	return it.Collection.Err()
}

func totalBytes(args [][]byte) (size int) {
	for _, arg := range args {
		size += len(arg)
	}
	return size
}

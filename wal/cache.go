package wal

import (
	"reflect"

	tidwall "github.com/tidwall/wal"
)

// cacheOf returns the copy that tidwall/wal keeps of its only file.
//
// The library appends each entry to this slice, and writes the new part to the file. Older
// parts serve only its reads and truncations, which this package never uses. The growth of
// the slice makes five bytes of garbage for each logged byte, and no option turns it off.
// So the tail empties the private field after each write. Check this with every new version.
func cacheOf(log *tidwall.Log) *[]byte {
	segments := reflect.ValueOf(log).Elem().FieldByName("segments")
	field := segments.Index(segments.Len() - 1).Elem().FieldByName("ebuf")
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Interface().(*[]byte)
}

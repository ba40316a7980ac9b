package rdb

import "encoding/binary"

// FileWriter encodes an RDB file in pieces:
//
//	magic (9) | auxiliary fields | libraries | for each database: number, sizes, keys | ff | CRC-64 (8)
//
// A key is: [fc, expiry (8)] | encoding (1) | name | value.
type FileWriter struct{ w Writer }

// FileSize returns the length of the file whose content write encodes.
func FileSize(d Dialect, write func(*FileWriter)) int64 {
	f := FileWriter{Writer{buffer: []byte(d.magic())}}
	write(&f)
	return int64(f.w.size + len(f.w.buffer) + 1 + 8)
}

// WriteFile passes the file whose content write encodes to emit, in pieces of at most about
// 128 KiB. A piece is valid only during the call. The dialect must not be [AnyDialect].
func WriteFile(d Dialect, write func(*FileWriter), emit func(piece []byte)) {
	f := FileWriter{Writer{emit: emit, buffer: []byte(d.magic())}}
	write(&f)
	last := append(f.w.buffer, opEnd)
	emit(binary.LittleEndian.AppendUint64(last, checksum(f.w.sum, last)))
}

// Aux writes an auxiliary field. Readers ignore unknown ones.
func (f *FileWriter) Aux(name, value string) {
	f.w.buffer = append(f.w.buffer, opAux)
	f.w.String([]byte(name))
	f.w.String([]byte(value))
}

// Library writes the source of a library of functions.
func (f *FileWriter) Library(source string) {
	f.w.buffer = append(f.w.buffer, opFunction)
	f.w.String([]byte(source))
}

// Database begins the keys of a database. The numbers of keys and of expiring ones are hints.
func (f *FileWriter) Database(number, keys, expires int) {
	f.w.buffer = appendCount(append(f.w.buffer, opSelect), number)
	f.w.buffer = appendNumbers(append(f.w.buffer, opResize), uint64(keys), uint64(expires))
}

// Key writes a key with the value that write encodes. date is its expiry in Unix milliseconds,
// or 0 for none.
func (f *FileWriter) Key(key []byte, date int64, kind Kind, write func(*Writer)) {
	if date != 0 {
		f.w.buffer = binary.LittleEndian.AppendUint64(append(f.w.buffer, opExpiry), uint64(date))
	}
	f.w.buffer = append(f.w.buffer, byte(kind))
	f.w.String(key)
	write(&f.w)
}

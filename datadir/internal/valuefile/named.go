package valuefile

import (
	"errors"
	"io"

	"diskv/internal/state/cold"
	"diskv/internal/sys/vfs"
	"diskv/snapshot"
)

// Lister finds the files that a snapshot names, while its records pass by.
type Lister struct {
	Files   []cold.FileInfo // each one once
	records int
}

// listRecord is the number of the record with the files, from 1.
const listRecord = 2

// See takes the next record.
func (l *Lister) See(record []byte) {
	l.records++
	if l.records != listRecord {
		return
	}
	list, err := cold.NamedBy(record)
	if err != nil {
		return // no machine loads such a snapshot
	}
	seen := map[cold.FileID]bool{}
	for _, f := range list {
		if !seen[f.ID] {
			seen[f.ID] = true
			l.Files = append(l.Files, f.FileInfo)
		}
	}
}

// NamedBy returns the files that a snapshot names. It reads only the beginning.
func NamedBy(fsys vfs.FS, path string) ([]cold.FileInfo, error) {
	r, err := snapshot.Open(fsys, path)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	var l Lister
	for range listRecord {
		record, err := r.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		l.See(record)
	}
	return l.Files, nil
}

// TotalBytes returns the size of some files.
func TotalBytes(files []cold.FileInfo) (bytes int64) {
	for _, f := range files {
		bytes += f.Size
	}
	return bytes
}

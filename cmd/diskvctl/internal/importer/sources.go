package importer

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"diskv/cmd/diskvctl/internal/aof"
	"diskv/cmd/diskvctl/internal/remote"
	"diskv/internal/redis/ingest"
	"diskv/internal/redis/rdb"
)

// Progress gets the amount that is done. A negative total is unknown.
type Progress func(done, total int64)

// FromServer reads a running server. Its progress counts keys.
func FromServer(s *remote.Server, progress Progress) Source {
	return func(_ context.Context, to Sink) error {
		sizes, err := s.Databases()
		if err != nil {
			return err
		}
		libraries, err := s.Libraries()
		for _, name := range slices.Sorted(maps.Keys(libraries)) {
			if err == nil {
				err = to.Visit(&rdb.Record{Type: rdb.RecordFunction, Text: []byte(libraries[name])})
			}
		}
		if err == nil {
			err = readIndexes(s, to)
		}
		var done, total int64
		for _, keys := range sizes {
			total += keys
		}
		read := map[int]int64{}
		for _, db := range slices.Sorted(maps.Keys(sizes)) {
			if err != nil {
				break
			}
			err = s.Scan(db, func(keys [][]byte) error {
				done += int64(len(keys))
				progress(done, total)
				return s.Fetch(db, keys, func(_ int, r *rdb.Record) error {
					if r.Last {
						read[db]++
					}
					return to.Visit(r)
				})
			})
		}
		if err != nil {
			return err
		}
		return noteShortfall(s, sizes, read, to)
	}
}

// noteShortfall names each database that has given fewer keys than the server counts, both before the
// reading and now. In a live server that is no proof of a loss.
func noteShortfall(s *remote.Server, before, read map[int]int64, to Sink) error {
	after, err := s.Databases()
	for _, db := range slices.Sorted(maps.Keys(before)) {
		least := min(before[db], after[db])
		if err != nil || read[db] >= least {
			continue
		}
		note := ingest.Note{DB: db, Text: fmt.Sprintf("the source counts %d keys in database %d, but gave %d", least, db, read[db])}
		switch {
		case read[db] == 0 && s.Lasting(db) > 0:
			note.Omitted, note.Text = true, note.Text+": DUMP finds none of them; use its dump.rdb"
		case s.Blind():
			note.Omitted, note.Text = true, note.Text+": slots may be moving; give the user +cluster|nodes, and repeat the import"
		default:
			note.Text += ": keys have expired or changed meanwhile; diskvctl compare finds any that are missing"
		}
		err = to.Note(note)
	}
	return err
}

// FromPath reads an RDB file, an append-only file, or an append-only directory or its manifest.
// Its progress counts bytes.
func FromPath(path string, progress Progress) (Source, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if info.IsDir() {
		path, err = aof.Manifest(path)
		if err != nil {
			return nil, err
		}
	}
	paths := []string{path}
	if strings.HasSuffix(path, ".manifest") {
		paths, err = aof.Files(path)
		if err != nil {
			return nil, err
		}
	} else if err := refuseFragment(path); err != nil {
		return nil, err
	}
	return func(ctx context.Context, to Sink) error {
		var files []aof.File // all open at once, because a running Redis may replace them
		for _, name := range paths {
			f, err := os.Open(name)
			if err != nil {
				return err
			}
			defer f.Close()
			files = append(files, aof.File{File: f, Name: name})
		}
		if paths[0] != path {
			return readHistory(ctx, files, to, progress)
		}
		return FromStream(path, files[0].File, progress)(ctx, to)
	}, nil
}

// refuseFragment returns an error for one of several files that a manifest beside it lists.
func refuseFragment(path string) error {
	manifest, err := aof.Manifest(filepath.Dir(path))
	if err != nil {
		return nil
	}
	if listed, _ := aof.Files(manifest); len(listed) > 1 && slices.Contains(listed, filepath.Clean(path)) {
		return fmt.Errorf("%s has only a part of the data: give its directory", path)
	}
	return nil
}

func readHistory(ctx context.Context, files []aof.File, to Sink, progress Progress) error {
	return aof.Read(ctx, files, aof.Options{Now: time.Now().UnixMilli(), Visit: to.Visit, Note: to.Note, Progress: progress})
}

// counted reports the progress of its reader, and ends with a context.
type counted struct {
	io.Reader
	ctx         context.Context
	done, total int64
	progress    Progress
}

func (c *counted) Read(p []byte) (int, error) {
	if err := context.Cause(c.ctx); err != nil {
		return 0, err
	}
	n, err := c.Reader.Read(p)
	c.done += int64(n)
	c.progress(c.done, c.total)
	return n, err
}

// input is a source of bytes whose format is yet to be seen.
type input struct {
	name     string
	in       *bufio.Reader
	file     *os.File // has the same bytes, and can be read again; otherwise nil
	size     int64
	modified time.Time // of file, at the start
	progress Progress
}

// FromStream reads an RDB file or a single append-only file. Either may be gzipped, or compressed by Valkey.
func FromStream(name string, in io.Reader, progress Progress) Source {
	return func(ctx context.Context, to Sink) error {
		s := &input{name: name, size: -1, progress: progress}
		if f, ok := in.(*os.File); ok {
			position, _ := f.Seek(0, io.SeekCurrent)
			if info, err := f.Stat(); err == nil && info.Mode().IsRegular() && position == 0 {
				s.file, s.size = f, info.Size()
				s.modified = info.ModTime()
			}
		}
		s.in = bufio.NewReaderSize(&counted{Reader: in, ctx: ctx, total: s.size, progress: progress}, 64<<10)
		if head, _ := s.in.Peek(2); string(head) == "\x1f\x8b" {
			unzipped, err := gzip.NewReader(s.in)
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			s.name, s.in, s.file = name+" (after gunzip)", bufio.NewReaderSize(unzipped, 64<<10), nil
		}
		if aof.IsCompressed(s.in) {
			if err := s.decompress(ctx); err != nil {
				return fmt.Errorf("%s: %w; nothing was imported", s.name, err)
			}
		}
		return s.read(ctx, to)
	}
}

// decompress replaces the bytes of a file that Valkey has compressed by their content. It first checks a file that can
// be read twice.
func (s *input) decompress(ctx context.Context) error {
	if s.file != nil {
		again := &counted{Reader: io.NewSectionReader(s.file, 0, s.size), ctx: ctx, progress: func(_, _ int64) {}}
		content, err := aof.Decompress(bufio.NewReaderSize(again, 64<<10))
		if err == nil {
			_, err = io.Copy(io.Discard, content)
		}
		if err != nil {
			return err
		}
	}
	content, err := aof.Decompress(s.in)
	if err == nil {
		s.name, s.in, s.file = s.name+" (decompressed)", bufio.NewReaderSize(content, 64<<10), nil
	}
	return err
}

// otherFormats has the first bytes of files that people may take for a dump, and their remedies.
var otherFormats = map[string]string{
	"\x28\xb5\x2f\xfd": "is compressed with zstd: pipe it through zstd -dc, and give - as the source",
	"\xfd7zXZ":         "is compressed with xz: pipe it through xz -dc, and give - as the source",
	"BZh":              "is compressed with bzip2: pipe it through bzip2 -dc, and give - as the source",
	"\x04\x22\x4d\x18": "is compressed with LZ4: pipe it through lz4 -dc, and give - as the source",
	"PK\x03\x04":       "is a zip archive: unpack it first",
	"\xff\xfe":         "is UTF-16 text, as the > of PowerShell writes it: copy the file again as binary",
	"file ":            "is a manifest: give its directory",
}

// aofMarks are the aux fields of an RDB that begins an append-only file.
var aofMarks = []string{"\xfa\x0caof-preamble\xc0\x01", "\xfa\x08aof-base\xc0\x01"}

func (s *input) read(ctx context.Context, to Sink) error {
	head, err := s.in.Peek(512)
	if err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("%s: %w", s.name, err)
	}
	_, isRDB := rdb.Version(head)
	switch {
	case len(head) == 0:
		return fmt.Errorf("%s is empty", s.name)
	case head[0] == '*' || bytes.HasPrefix(head, []byte("#TS:")),
		isRDB && slices.ContainsFunc(aofMarks, func(mark string) bool { return bytes.Contains(head, []byte(mark)) }):
		return s.readHistory(ctx, to)
	case isRDB:
		return s.readRDB(ctx, to)
	case len(head) > 262 && string(head[257:262]) == "ustar":
		return fmt.Errorf("%s is a tar archive: unpack it first", s.name)
	}
	for magic, remedy := range otherFormats {
		if bytes.HasPrefix(head, []byte(magic)) {
			return fmt.Errorf("%s %s", s.name, remedy)
		}
	}
	return fmt.Errorf("%s is neither an RDB file nor an append-only file: it begins with %q", s.name, head[:min(len(head), 12)])
}

// readHistory needs two passes, so it copies a pipe to a file.
func (s *input) readHistory(ctx context.Context, to Sink) error {
	if s.file != nil {
		return readHistory(ctx, []aof.File{{File: s.file, Name: s.name}}, to, s.progress)
	}
	f, err := aof.TemporaryFile()
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := io.Copy(f, s.in); err != nil {
		return fmt.Errorf("copy %s to TMPDIR: %w", s.name, err)
	}
	return readHistory(ctx, []aof.File{{File: f, Name: s.name}}, to, s.progress)
}

// readRDB passes on no key of a file that is damaged. For a pipe, that shows only at the end.
func (s *input) readRDB(ctx context.Context, to Sink) error {
	intact, err := s.verify(ctx)
	if err != nil {
		return fmt.Errorf("%s: %w; nothing was imported", s.name, err)
	}
	read := rdb.ReadFile
	if intact {
		read = rdb.ReadIntactFile
	}
	err = read(s.in, to.Visit)
	if err == nil && intact && s.changed() {
		return fmt.Errorf("%s has changed during the import, so an imported key may be wrong: import a copy of it with --replace", s.name)
	}
	if errors.Is(err, rdb.ErrChecksum) {
		return fmt.Errorf("%s: %w, so an imported key may be wrong: import a sound copy with --replace", s.name, err)
	} else if errors.Is(err, rdb.ErrCommands) {
		return fmt.Errorf("%s: %w with --replace, because an imported key may be outdated", s.name, err)
	} else if errors.As(err, new(*rdb.FileError)) {
		return fmt.Errorf("%s: %w", s.name, err)
	} else if err != nil {
		return err
	}
	const syncMark = 40 // redis-cli --rdb leaves it in a pipe
	rest, err := io.Copy(io.Discard, s.in)
	if err != nil {
		return fmt.Errorf("%s: %w", s.name, err)
	}
	if rest != 0 && rest != syncMark {
		return to.Note(ingest.Note{Omitted: true, Text: fmt.Sprintf("%s has %d more bytes after the end of its data, which are left out", s.name, rest)})
	}
	return nil
}

// changed reports whether somebody has written to the file since the start.
func (s *input) changed() bool {
	info, err := s.file.Stat()
	return err != nil || info.Size() != s.size || !info.ModTime().Equal(s.modified)
}

// verify checks a file by its checksum. Only if that fails does it read the records, for the
// offset of the damage, or because the file has no checksum. intact means that the checksum covers the whole file.
func (s *input) verify(ctx context.Context) (intact bool, _ error) {
	if s.file == nil {
		return false, nil
	}
	again := func() io.Reader {
		return &counted{Reader: io.NewSectionReader(s.file, 0, s.size), ctx: ctx, progress: func(_, _ int64) {}}
	}
	if intact, err := rdb.Intact(again(), s.size); intact || err != nil {
		return intact, err
	}
	return false, rdb.ReadFile(bufio.NewReaderSize(again(), 64<<10), func(*rdb.Record) error { return nil })
}

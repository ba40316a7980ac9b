// Package aof finds the final content of the append-only files of Redis.
//
// Their commands cannot go to a running group: keys would expire halfway through their history,
// and a second attempt would repeat an INCR. So a local sandbox executes them, and only the
// resulting keys leave this package. Memory stays bounded in two ways. Keys of the base that no
// command names bypass the sandbox. The others are divided among temporary files, which are
// executed one by one.
package aof

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"diskv/internal/redis/indexdef"
	"diskv/internal/redis/ingest"
	"diskv/internal/redis/rdb"
	"diskv/internal/redis/resp"
)

// Options are the settings of [Read].
type Options struct {
	Now int64 // Unix ms
	// PartitionBytes is the amount of commands that one sandbox executes; 0 means 128 MiB.
	PartitionBytes int64

	Visit    func(*rdb.Record) error // gets the keys and libraries, also expired ones
	Note     func(ingest.Note) error // gets everything that is left out
	Progress func(done, total int64)
}

// File is one file of a history.
type File struct {
	*os.File
	Name string // for messages
	size int64  // fixed at the start, because a running server may append
}

// Read reads files in their order. It checks all of them before the first visit. Each may
// begin with an RDB. The last one may end within a command or transaction, which is left out.
func Read(ctx context.Context, files []File, o Options) error {
	h := &history{Options: o, ctx: ctx}
	for _, f := range files {
		info, err := f.Stat()
		if err != nil {
			return err
		}
		f.size = info.Size()
		plain, err := decompressed(f)
		if err != nil {
			return err
		}
		if plain != nil {
			defer plain.Close()
			f = *plain
		}
		h.files, h.size = append(h.files, &f), h.size+f.size
	}
	plan := newPlan()
	for i, f := range h.files {
		if err := h.survey(f, plan, i == len(files)-1); err != nil {
			return err
		}
	}
	r, err := newReplay(h, plan)
	if err != nil {
		return err
	}
	defer r.close()
	for _, f := range h.files {
		if _, err := h.walk(f, r.record, r.command); err != nil {
			return err
		}
	}
	return r.finish()
}

type history struct {
	Options
	ctx   context.Context
	files []*File
	size  int64
	done  int64 // of three times the size: to check, to divide, and to execute
}

func (h *history) advance(bytes int64) error {
	h.done += bytes
	if h.Progress != nil {
		h.Progress(h.done/3, h.size)
	}
	return context.Cause(h.ctx)
}

// watched reports the progress of its reader.
type watched struct {
	io.Reader
	h *history
}

func (w watched) Read(p []byte) (int, error) {
	n, err := w.Reader.Read(p)
	if stop := w.h.advance(int64(n)); stop != nil {
		return n, stop
	}
	return n, err
}

// survey checks a file and adds it to the plan. It cuts off a truncated end.
func (h *history) survey(f *File, p *plan, last bool) error {
	whole, err := h.walk(f, func(*rdb.Record) error { return nil }, func(_ int, args [][]byte) error {
		p.add(args)
		return nil
	})
	switch {
	case !errors.Is(err, io.ErrUnexpectedEOF):
		return err
	case !last:
		return fmt.Errorf("%s: at offset %d: a command or transaction is incomplete, although another file follows", f.Name, whole)
	}
	text := fmt.Sprintf("%s ends within a command or transaction, as after a crash: the %d bytes from offset %d on are left out", f.Name, f.size-whole, whole)
	const usualTail = 64 << 10 // a longer one may follow a damaged length
	note := ingest.Note{Text: text, Omitted: f.size-whole > usualTail}
	f.size = whole
	return h.Note(note)
}

// walk passes on the records and the commands of a file, except for SELECT, MULTI and EXEC. It
// returns the end of the last whole command or transaction.
func (h *history) walk(f *File, record func(*rdb.Record) error, command func(db int, args [][]byte) error) (whole int64, err error) {
	section := io.NewSectionReader(f, 0, f.size)
	r := commandReader{in: bufio.NewReaderSize(watched{section, h}, 64<<10), end: f.size}
	head, _ := r.in.Peek(len("REDIS0010"))
	if _, ok := rdb.Version(head); ok {
		if err := rdb.ReadFile(r.in, record); errors.As(err, new(*rdb.FileError)) {
			return 0, fmt.Errorf("%s: %w", f.Name, err)
		} else if err != nil {
			return 0, err
		}
		read, _ := section.Seek(0, io.SeekCurrent)
		r.offset = read - int64(r.in.Buffered())
	}
	for db, open := 0, false; ; {
		if !open {
			whole = r.offset
		}
		args, err := r.next()
		switch {
		case errors.Is(err, io.EOF) && !open:
			return whole, nil
		case errors.Is(err, io.EOF):
			return whole, io.ErrUnexpectedEOF
		case err != nil:
			return whole, fmt.Errorf("%s: %w", f.Name, err)
		case is(args[0], "MULTI") || is(args[0], "EXEC"):
			open = is(args[0], "MULTI")
		case is(args[0], "SELECT"):
			number, ok := resp.ParseInt(args[len(args)-1])
			db = int(number)
			if !ok || number < 0 {
				return whole, fmt.Errorf("%s: %w", f.Name, damage(whole, "SELECT has no database"))
			}
		default:
			if err := command(db, indexdef.FromStream(args)); err != nil {
				return whole, err
			}
		}
	}
}

package aof

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"

	"diskv/internal/redis/deeppaths"
	"diskv/internal/redis/ingest"
	"diskv/internal/redis/rdb"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/valkeyjson"
	"diskv/kv"
)

const (
	defaultPartitionBytes = 128 << 20
	maxPartitions         = 200 // each has an open file
	maxRefusals           = 100_000
)

// replay executes a history in sandboxes.
type replay struct {
	*history
	plan        *plan
	base        *ingest.Converter // of the keys of an RDB that need a sandbox
	sandbox     *kv.Sandbox
	partitions  []*partition    // nil: all commands run at once, in one sandbox
	refused     map[string]bool // commands and keys that have a note already
	arrivals    arrivals
	bypassed    bool              // the last key of an RDB has needed no sandbox
	fromValkey  bool              // it has written the RDB, and so the commands after it
	mayBeValkey bool              // no RDB has named the writer, and no note says so yet
	deep        deeppaths.Setting // of the writer; no file tells it
}

// partition is a temporary file of commands, each with its database as the first word.
type partition struct {
	file *os.File
	out  *bufio.Writer
}

func newReplay(h *history, p *plan) (*replay, error) {
	r := &replay{history: h, plan: p, sandbox: kv.NewSandbox(h.Now), refused: map[string]bool{}, arrivals: arrivals{}, mayBeValkey: true, deep: deeppaths.Unknown}
	r.base = ingest.NewConverter(ingest.Options{Databases: kv.MaxDatabases}, baseReceiver{r})
	n := min(1+h.size/cmp.Or(h.PartitionBytes, defaultPartitionBytes), maxPartitions)
	if n == 1 || p.reach == anyKeys {
		return r, nil
	}
	for range n {
		f, err := TemporaryFile()
		if err != nil {
			r.close()
			return nil, err
		}
		r.partitions = append(r.partitions, &partition{f, bufio.NewWriterSize(f, 64<<10)})
	}
	return r, nil
}

// TemporaryFile returns a file without a name, which even a killed process does not leave behind.
func TemporaryFile() (*os.File, error) {
	f, err := os.CreateTemp("", "diskv-import-")
	if err != nil {
		return nil, temporaryError(err)
	}
	return f, os.Remove(f.Name())
}

func temporaryError(err error) error {
	return fmt.Errorf("%w: set TMPDIR to a directory with enough free space for the append-only files", err)
}

func (r *replay) close() {
	for _, p := range r.partitions {
		_ = p.file.Close()
	}
}

// baseReceiver takes the commands that build keys of an RDB.
type baseReceiver struct{ r *replay }

func (b baseReceiver) Command(db int, args [][]byte) error { return b.r.route(db, args) }
func (b baseReceiver) Aux(_, _ []byte) error               { return nil }
func (b baseReceiver) Note(n ingest.Note) error            { return b.r.Note(n) }

func (r *replay) record(record *rdb.Record) error {
	r.mayBeValkey = false
	if r.deep == deeppaths.Unknown {
		r.deep = deeppaths.Off
	}
	if record.Type == rdb.RecordAux && string(record.Key) == "valkey-ver" {
		r.fromValkey = true
	}
	if record.Type == rdb.RecordAux && string(record.Key) == "redis-ver" && deeppaths.InVersion(string(record.Text)) {
		r.deep = deeppaths.Hidden
	}
	isKey := record.Type == rdb.RecordValue || record.Type == rdb.RecordForeign
	if isKey {
		r.bypassed = !r.plan.changes(record.Key)
	}
	if r.bypassed && (isKey || record.Type == rdb.RecordAux && bytes.HasPrefix(record.Key, []byte("keydb-"))) { // such a field describes that key
		return r.Visit(record)
	}
	return r.base.Add(record)
}

func (r *replay) command(db int, args [][]byte) error {
	if err := r.base.Flush(); err != nil {
		return err
	}
	if isSlotSync(args) {
		args = r.arrivals.step(args)
		if args == nil {
			return nil
		}
	}
	if r.mayBeValkey && valkeyjson.IsEdit(args) && (!valkeyjson.Agree(args) || len(valkeyjson.Replaced(args)) > 0) {
		r.mayBeValkey = false
		if err := r.Note(ingest.Note{Text: unknownWriter}); err != nil {
			return err
		}
	}
	return r.route(db, args)
}

const unknownWriter = "without an RDB preamble, JSON edits get the meaning of Redis: if Valkey wrote the files, " +
	"documents and their expiries may differ, so import its dump.rdb or its URL instead"

const doubtfulEdit = " has a path with missing objects, which were not created: if the source has " + deeppaths.Parameter +
	" yes, import its dump.rdb or its URL instead"

// route passes a command to the sandboxes of its keys.
func (r *replay) route(db int, args [][]byte) error {
	if r.partitions == nil {
		return r.execute(db, args)
	}
	of := func(key []byte) *partition { return r.partitions[r.plan.partition(key, len(r.partitions))] }
	var err error
	switch reach, keys := classify(args); {
	case reach == allKeys:
		for _, p := range r.partitions {
			err = cmp.Or(err, p.add(db, args...))
		}
	case len(keys) == 0:
		err = r.partitions[0].add(db, args...)
	case reach == eachKey:
		width := (len(args) - 1) / len(keys)
		for i, key := range keys {
			err = cmp.Or(err, of(key).add(db, append(args[:1:1], args[1+i*width:][:width]...)...))
		}
	default:
		err = of(keys[0]).add(db, args...)
	}
	return err
}

func (p *partition) add(db int, args ...[]byte) error {
	b := resp.AppendBulkString(resp.AppendArray(p.out.AvailableBuffer(), 1+len(args)), strconv.Itoa(db))
	for _, arg := range args {
		b = resp.AppendBulk(b, arg)
	}
	if _, err := p.out.Write(b); err != nil {
		return temporaryError(err)
	}
	return nil
}

// execute runs a command in the sandbox. Like Redis it goes on after a refusal, but it leaves a note.
func (r *replay) execute(db int, args [][]byte) error {
	if bounds, drops := droppedSlots(args); drops {
		for pair := range slices.Chunk(bounds, 2) {
			r.sandbox.DropShards(pair[0], pair[1])
		}
		return nil
	}
	meant := r.deep.Mark(args)
	if r.fromValkey {
		meant = valkeyjson.Mark(args)
	}
	err := r.sandbox.Do(db, meant)
	doubtful := err != nil && strings.Contains(err.Error(), deeppaths.ErrDoubt)
	if doubtful {
		err = r.sandbox.Do(db, args)
	}
	if err == nil && !doubtful {
		return nil
	}
	name := strings.ToUpper(string(args[0][:min(len(args[0]), 64)]))
	// With an older Redis, a path with several targets often lacks some.
	note := ingest.Note{DB: db, Omitted: r.deep == deeppaths.Hidden || valkeyjson.Agree(args), Text: name + doubtfulEdit}
	if err != nil {
		note.Omitted = true
		note.Text = "a command is left out: " + err.Error()
	}
	if _, known := kv.Lookup(args[0]); !known {
		note.Text = fmt.Sprintf("diskv lacks the command %q, so its changes are left out", name)
	}
	if _, keys := classify(args); len(keys) > 0 {
		note.Key = bytes.Clone(keys[0])
	}
	id := fmt.Sprint(name, db, string(note.Key))
	if r.refused[id] {
		return nil
	}
	if len(r.refused) == maxRefusals {
		clear(r.refused)
	}
	r.refused[id] = true
	return r.Note(note)
}

// finish executes the partitions, and passes on the keys.
func (r *replay) finish() error {
	if err := r.base.Flush(); err != nil {
		return err
	}
	if err := r.dropArrivals(); err != nil {
		return err
	}
	if r.partitions == nil {
		return r.export()
	}
	for _, p := range r.partitions {
		if err := r.executeAll(p); err != nil {
			return err
		}
		if err := r.export(); err != nil {
			return err
		}
		if err := r.advance(r.size / int64(len(r.partitions))); err != nil {
			return err
		}
	}
	return nil
}

func (r *replay) executeAll(p *partition) error {
	if err := p.out.Flush(); err != nil {
		return temporaryError(err)
	}
	size, err := p.file.Seek(0, io.SeekCurrent)
	in := commandReader{in: bufio.NewReaderSize(io.NewSectionReader(p.file, 0, size), 64<<10), end: size}
	for err == nil && in.offset < size {
		var words [][]byte
		words, err = in.next()
		if err == nil {
			db, _ := resp.ParseInt(words[0])
			err = cmp.Or(r.execute(int(db), words[1:]), r.ctx.Err())
		}
	}
	return cmp.Or(err, p.file.Truncate(0))
}

// export passes on the content of the sandbox, and replaces it with an empty one.
func (r *replay) export() error {
	sandbox := r.sandbox
	r.sandbox = kv.NewSandbox(r.Now)
	in, out := io.Pipe()
	written := make(chan struct{})
	go func() {
		_, err := sandbox.WriteTo(out)
		out.CloseWithError(err)
		close(written)
	}()
	err := rdb.ReadFile(bufio.NewReaderSize(in, 64<<10), func(record *rdb.Record) error {
		record.Offset = 0 // it refers to no file of the user
		return cmp.Or(r.Visit(record), r.ctx.Err())
	})
	in.CloseWithError(errors.New("the reader has finished"))
	<-written
	return err
}

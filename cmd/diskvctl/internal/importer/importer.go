// Package importer copies the keys, functions and indexes of another server into a running diskv.
//
// An import keeps no state, and yet can be repeated. It creates each key at once and only if the
// name is free. A key that exists counts as done if it is equal, and otherwise as a conflict.
package importer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"diskv/client"
	"diskv/internal/redis/indexdef"
	"diskv/internal/redis/ingest"
	"diskv/internal/redis/rdb"
)

// Options are the settings of an import.
type Options struct {
	Replace bool // overwrite keys, libraries and indexes that differ
	Check   bool // change nothing
	// Only limits the keys and indexes to those of one database, unless it is nil.
	Only *Database
	// Found gets each finding, from one goroutine at a time.
	Found func(Finding)
}

// Database has the numbers of one database at the source and at the target.
type Database struct{ Source, Target int }

// place returns the target's number for a database of the source, or false if the import leaves it out.
func (d *Database) place(db int) (_ int, wanted bool) {
	if d == nil {
		return db, true
	}
	return d.Target, db == d.Source
}

// Finding is a part of the source that is not in the target as it is in the source.
type Finding struct {
	ingest.Note
	Library string
	// Conflict means that the target has other content under this name, and keeps it.
	Conflict bool
}

// Report counts the keys of the source. In a check, it tells what an import would do.
type Report struct {
	Imported  int64 `json:"imported"`
	Present   int64 `json:"present"` // the target had them already
	Expired   int64 `json:"expired"`
	Conflicts int64 `json:"conflicts"` // keys, libraries and indexes
	Omitted   int64 `json:"omitted"`   // keys, libraries, indexes and commands

	ExpiredFields int64 `json:"expired_fields"` // of hashes
	Libraries     int64 `json:"libraries"`
	Indexes       int64 `json:"indexes,omitempty"`
	Notes         int64 `json:"notes"` // details that are left out

	// Memory is the used_memory that the imported keys add. Only a check measures it.
	Memory int64 `json:"memory,omitempty"`
	// Sparable is the part of it that does not count toward the data limit with values-on-disk.
	Sparable int64 `json:"sparable_memory,omitempty"`
	// Sealable is the further part that list-spill-bytes spares: with the value of the target, or else with that of [TurnOnSealing].
	Sealable int64 `json:"sealable_memory,omitempty"`
}

// Source passes its records and notes to a sink.
type Source func(ctx context.Context, to Sink) error

// Sink is the receiving side of an import.
type Sink struct {
	Visit func(*rdb.Record) error
	Note  func(ingest.Note) error
	Index func(*indexdef.Info) error
}

// dateTolerance covers sources that tell only the remaining time of a key.
const dateTolerance = 2 * time.Second

// run is one import. One goroutine reads the source, and workers write to the target.
type run struct {
	Options
	target *Target // nil in a check without one
	ctx    context.Context
	stop   context.CancelCauseFunc

	filter  ingest.Filter
	now     int64 // Unix ms, read again every few keys
	visits  int
	skipped bool // the present key has expired, or is in another database
	small   batcher
	large   *largeKey // the present key, unless it is small
	// Only a check has gauges. The pieces of a large key must meet in theirs.
	gauge, largeGauge *gauge

	libraries     map[string]string               // of the target
	targetIndexes func() ([]indexdef.Info, error) // before the import

	workers    sync.WaitGroup
	jobs       chan func() error // run in any order
	largeSteps chan func() error // run in their order

	mu     sync.Mutex // guards the report, and the calls of Found
	report Report
}

// Run imports a source. A check needs no target. After an error, the report counts the work so far.
func Run(ctx context.Context, source Source, target *Target, o Options) (Report, error) {
	r := &run{Options: o, target: target, jobs: make(chan func() error), largeSteps: make(chan func() error, 2)}
	r.ctx, r.stop = context.WithCancelCause(ctx)
	defer r.stop(nil)
	if target != nil {
		r.filter.Options, r.small.sharded = target.limits, target.sharded
	}
	r.small.send, r.targetIndexes = r.sendBatch, sync.OnceValues(target.indexes)
	if o.Check {
		r.gauge, r.largeGauge = newGauge(), newGauge()
	}
	r.startWorkers()
	err := source(r.ctx, Sink{Visit: r.visit, Note: r.note, Index: r.index})
	if err == nil {
		err = r.small.flush()
	}
	r.abandonLarge()
	close(r.jobs)
	close(r.largeSteps)
	r.workers.Wait()
	if o.Check {
		r.report.Memory = r.gauge.Memory + r.largeGauge.Memory
		r.report.Sparable = r.gauge.Sparable + r.largeGauge.Sparable
	}
	if stopped := context.Cause(r.ctx); stopped != nil {
		err = stopped
	}
	return r.report, err
}

// Connections is the number of connections that the client of a target should have. A server handles one batch of each
// connection at a time. With several, it reads, fsyncs and applies different batches at once.
const Connections = 8

func (r *run) startWorkers() {
	// A few batches keep a group busy. Those of a sharded cluster are small, and need more company.
	n := Connections
	if r.small.sharded {
		n = 128
	}
	work := func(jobs chan func() error) {
		for job := range jobs {
			if err := job(); err != nil {
				r.stop(err)
			}
		}
	}
	r.workers.Go(func() { work(r.largeSteps) })
	for range n {
		r.workers.Go(func() { work(r.jobs) })
	}
}

// submit hands a job to a worker, and returns the error that has stopped the import.
func (r *run) submit(queue chan func() error, job func() error) error {
	select {
	case queue <- job:
	case <-r.ctx.Done():
	}
	return context.Cause(r.ctx)
}

// count adds to a field of the report.
func (r *run) count(field *int64, n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	*field += int64(n)
}

func (r *run) found(f Finding) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case f.Conflict:
		r.report.Conflicts++
	case f.Omitted:
		r.report.Omitted++
	default:
		r.report.Notes++
	}
	f.Key = bytes.Clone(f.Key) // its batch is reused
	r.Found(f)
}

func (r *run) note(n ingest.Note) error {
	r.found(Finding{Note: n})
	return nil
}

// refuse records the refusal of a key.
func (r *run) refuse(db int, key []byte, offset int64, refusal error) {
	text := fmt.Sprint("diskv refuses its value: ", refusal)
	if offset > 0 {
		text = fmt.Sprintf("diskv refuses its value at offset %d: %v", offset, refusal)
	}
	r.found(Finding{Note: ingest.Note{DB: db, Key: key, Offset: offset, Omitted: true, Text: text}})
}

func (r *run) visit(record *rdb.Record) error {
	db, wanted := r.Only.place(record.DB)
	if db != record.DB {
		record = new(*record) // the source still needs its number
		record.DB = db
	}
	switch record.Type {
	case rdb.RecordFunction:
		return r.library(record.Text)
	case rdb.RecordAux:
		if string(record.Key) == indexdef.AuxField {
			return r.storedIndex(record)
		}
		if _, notes := r.filter.Admit(record); len(notes) > 0 && !r.skipped {
			r.found(Finding{Note: notes[0]})
		}
		return r.aux(record)
	}
	if record.First {
		r.begin(record, wanted)
	}
	if r.skipped && record.Type != rdb.RecordModuleAux {
		return nil
	}
	admitted, notes := r.filter.Admit(record)
	for _, n := range notes {
		r.found(Finding{Note: n})
	}
	if !admitted {
		r.abandonLarge()
		return nil
	}
	r.dropExpiredFields(&record.Value)
	if r.large == nil && r.filter.IsSmall(record) {
		if record.Value.Kind == rdb.KindHash && len(record.Value.Strings) == 0 {
			r.count(&r.report.Expired, 1)
			return nil
		}
		return r.small.add(record)
	}
	return r.addLarge(record)
}

// begin starts the next key. A source that has lost its connection may leave one unfinished.
func (r *run) begin(record *rdb.Record, wanted bool) {
	r.abandonLarge()
	if r.visits%256 == 0 {
		r.now = time.Now().UnixMilli()
	}
	r.visits++
	r.skipped = !wanted || record.Expiry != 0 && record.Expiry <= r.now
	if r.skipped && wanted {
		r.count(&r.report.Expired, 1)
	}
}

func (r *run) dropExpiredFields(v *rdb.Value) {
	kept := 0
	for i, date := range v.Dates {
		if date == 0 || date > r.now {
			v.Strings[2*kept], v.Strings[2*kept+1], v.Dates[kept] = v.Strings[2*i], v.Strings[2*i+1], date
			kept++
		}
	}
	if kept < len(v.Dates) {
		r.count(&r.report.ExpiredFields, len(v.Dates)-kept)
		v.Strings, v.Dates = v.Strings[:2*kept], v.Dates[:kept]
	}
}

// isRefusal reports whether the target has refused the data, and can go on with other data.
func isRefusal(err error) bool {
	reply, ok := errors.AsType[client.ErrorReply](err)
	return ok && reply.Code() == "ERR"
}

package replay

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"time"

	"diskv/tests/support/process/workload"
)

// The files in the directory of a run.
const (
	optionsName   = "run.json"
	historyName   = "history.jsonl"
	scheduleName  = "schedule.jsonl"
	membersName   = "members" // data directories and logs of the members
	reportName    = "report.txt"
	pageName      = "report.html"
	violationName = "violation.txt"
	pictureName   = "picture.html"
)

// createDirectory creates the directory of a run, and returns its empty history.
func createDirectory(o Options) (*lineFile, error) {
	if _, err := os.Stat(o.Dir); err == nil {
		return nil, fmt.Errorf("%s exists: name a new directory, or remove it", o.Dir)
	}
	if err := errors.Join(os.MkdirAll(o.Dir, 0o755), writeLines(o.Dir, optionsName, o)); err != nil {
		return nil, err
	}
	return createLines(o.Dir, historyName)
}

// save writes the reports, and the details of a violation.
func (r *Result) save() error {
	write := func(name, text string) error { return os.WriteFile(filepath.Join(r.Dir, name), []byte(text), 0o600) }
	err := errors.Join(write(reportName, r.String()), write(pageName, r.page()))
	if v := r.Violation; v != nil {
		err = errors.Join(err, write(violationName, v.Details()))
		if v.HasPicture() {
			err = errors.Join(err, v.WritePicture(filepath.Join(r.Dir, pictureName)))
		}
	}
	return err
}

// Tidy removes the data directories and the history, which only a failed run needs.
func (r *Result) Tidy() error {
	return errors.Join(os.RemoveAll(filepath.Join(r.Dir, membersName)), os.Remove(filepath.Join(r.Dir, historyName)))
}

// ReadOptions returns the options of a saved run. Their plan repeats its faults, with the
// same members and intervals.
func ReadOptions(dir string) (o Options, err error) {
	if err := readLines(dir, optionsName, func(saved Options) { o = saved }); err != nil {
		return o, fmt.Errorf("%s is not the directory of a run: %w", dir, err)
	}
	o.Plan = []Fault{} // even an empty schedule replaces the plan of the seed
	var previous time.Duration
	err = readLines(dir, scheduleName, func(r Record) {
		r.After, previous = r.From-previous, r.From
		o.Plan = append(o.Plan, r.Fault)
	})
	return o, err
}

// ReadHistory returns the operations of a saved run by key.
func ReadHistory(dir string) (map[string][]workload.Op, error) {
	byKey := make(map[string][]workload.Op)
	return byKey, readLines(dir, historyName, func(o workload.Op) { byKey[o.Key] = append(byKey[o.Key], o) })
}

// lineFile writes one JSON value on each line. add is safe for concurrent use.
type lineFile struct {
	mu     sync.Mutex
	file   *os.File
	buffer *bufio.Writer
}

func createLines(dir, name string) (*lineFile, error) {
	f, err := os.Create(filepath.Join(dir, name))
	return &lineFile{file: f, buffer: bufio.NewWriterSize(f, 64<<10)}, err
}

func (f *lineFile) add(value any) {
	f.mu.Lock()
	defer f.mu.Unlock()
	_ = json.NewEncoder(f.buffer).Encode(value) // the buffer keeps the first error for close
}

func (f *lineFile) close() error { return errors.Join(f.buffer.Flush(), f.file.Close()) }

func writeLines[T any](dir, name string, values ...T) error {
	f, err := createLines(dir, name)
	if err != nil {
		return err
	}
	for _, v := range values {
		f.add(v)
	}
	return f.close()
}

func readLines[T any](dir, name string, visit func(T)) error {
	f, err := os.Open(filepath.Join(dir, name))
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	for in, line := json.NewDecoder(bufio.NewReader(f)), 1; ; line++ {
		var value T
		if err := in.Decode(&value); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("%s, line %d: %w", f.Name(), line, err)
		}
		visit(value)
	}
}

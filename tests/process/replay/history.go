package replay

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"
)

// Outcome is a client's knowledge about an operation.
type Outcome string

// The outcomes.
const (
	OK      Outcome = "ok"      // the client got a reply
	Unknown Outcome = "unknown" // executed, or executed later, or never
	Refused Outcome = "refused" // never executed
)

// Verb is the kind of an operation.
type Verb string

// The verbs.
const (
	Get    Verb = "get"
	Put    Verb = "put"
	Append Verb = "append"
	Delete Verb = "delete"
	Incr   Verb = "incr"
)

// Op is one operation from the view of its client. Each line of a history is an Op in JSON.
type Op struct {
	Key     string        `json:"k"`
	Client  int           `json:"c"`
	Verb    Verb          `json:"v"`
	Arg     string        `json:"a,omitempty"` // the value to put or append
	Call    time.Duration `json:"t"`           // since the start of the run, in nanoseconds
	Return  time.Duration `json:"r"`           // end of the operation, for every outcome
	Outcome Outcome       `json:"o"`
	Null    bool          `json:"n,omitempty"` // get: the key had no value
	Text    string        `json:"s,omitempty"` // get: the value
	Number  int64         `json:"i,omitempty"` // append: the length; delete: 1 if there was a value; incr: the new number
	Why     string        `json:"e,omitempty"` // reason for a refused or unknown outcome
}

func (o *Op) String() string {
	what := string(o.Verb)
	if o.Arg != "" {
		what += fmt.Sprintf(" %q", o.Arg)
	}
	if o.Outcome != OK {
		return fmt.Sprintf("%s: %s (%s)", what, o.Outcome, o.Why)
	}
	switch o.Verb {
	case Get:
		if o.Null {
			return what + " -> nothing"
		}
		return fmt.Sprintf("%s -> %q", what, o.Text)
	case Put:
		return what
	case Append, Delete, Incr:
	}
	return fmt.Sprintf("%s -> %d", what, o.Number)
}

// historyFile writes the history of a run.
type historyFile struct {
	mu   sync.Mutex
	f    *os.File
	buf  *bufio.Writer
	json *json.Encoder
	err  error
}

func createHistory(name string) (*historyFile, error) {
	f, err := os.Create(name)
	if err != nil {
		return nil, err
	}
	h := &historyFile{f: f, buf: bufio.NewWriterSize(f, 64<<10)}
	h.json = json.NewEncoder(h.buf)
	h.json.SetEscapeHTML(false)
	return h, nil
}

// add writes a finished operation. close returns the first error.
func (h *historyFile) add(o Op) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.err == nil {
		h.err = h.json.Encode(o)
	}
}

func (h *historyFile) flush() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.err == nil {
		h.err = h.buf.Flush()
	}
	return h.err
}

func (h *historyFile) close() error {
	err := h.flush()
	return errors.Join(err, h.f.Close())
}

// ReadHistory calls f for every operation of a history, in the order of their ends. It
// stops when f returns an error.
func ReadHistory(name string, f func(Op) error) error {
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	in := json.NewDecoder(bufio.NewReaderSize(file, 64<<10))
	for n := 1; ; n++ {
		var o Op
		switch err := in.Decode(&o); {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return fmt.Errorf("%s: operation %d: %w", name, n, err)
		}
		if err := f(o); err != nil {
			return err
		}
	}
}

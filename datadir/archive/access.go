package archive

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"time"

	"diskv/internal/release"
	"diskv/internal/sys/blob"
)

// Only the leader writes the archive, so a follower without the rights or the mount would show its
// fault only after an election. Each follower therefore writes a probe once, and again after a failure.
//
// A location that the member has from its group needs a second test. Where the shared directory is not
// mounted, writes succeed, and begin a second history on the local disk. So such a member writes
// nothing before it has seen the history of its group. Only a member to which an operator has named the
// location begins one.

const (
	// unseenGrace covers the first flush of a new archive, and late listings.
	unseenGrace = 8 * time.Second
	// hangTimeout is the time after which a request without an answer counts as a failure.
	hangTimeout = 30 * time.Second
)

// access is a writer's knowledge of its store.
type access struct {
	seen     bool      // the store has shown the history, or need not
	unseenAt time.Time // of the first look in vain
	proven   bool      // a probe has succeeded since the last failure
	askedAt  time.Time // of the request in progress, or zero
}

// Probe writes and deletes an object, to learn whether a store takes the history of a group.
func Probe(ctx context.Context, store blob.Store, id ID) error {
	key := id.key("probe-" + rand.Text())
	if err := store.Put(ctx, key, strings.NewReader("diskv tests whether it can write here\n")); err != nil {
		return err
	}
	_ = store.Delete(ctx, key) // an archive without a retention may forbid that
	return nil
}

// Begun reports whether a store shows the history of a group.
func Begun(ctx context.Context, store blob.Store, id ID) (bool, error) {
	head, err := readHead(ctx, store, id, release.Current)
	return head.Slot != 0, err
}

// look reports whether the member may use the store.
func (w *Writer) look(ctx context.Context) (bool, error) {
	w.mu.Lock()
	id, seen := w.id, w.access.seen
	w.mu.Unlock()
	if seen || id == (ID{}) {
		return seen, nil
	}
	seen, err := Begun(ctx, w.o.Store, id)
	if err != nil {
		return false, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	a, now := &w.access, time.Now()
	if a.unseenAt.IsZero() {
		a.unseenAt = now
	}
	a.seen = a.seen || seen
	if a.seen {
		return true, nil
	}
	if now.Sub(a.unseenAt) < unseenGrace {
		return false, w.flushErr // an empty location ends no failure
	}
	return false, fmt.Errorf("%v lacks the history of this group here: mount the archive of the other members at this path, or check the endpoint; "+
		"if the history is gone, begin a new one with diskvctl option set archive LOCATION", w.o.Store)
}

// MayBegin lets the writer use a store without the history of its group.
func (w *Writer) MayBegin() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.access.seen = true
	signal(w.flushNow)
}

// prove writes the probe of a follower, if one is due.
func (w *Writer) prove(ctx context.Context) error {
	w.mu.Lock()
	id, due := w.id, w.role == following && !w.access.proven
	w.mu.Unlock()
	if !due {
		return nil
	}
	err := Probe(ctx, w.o.Store, id)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.access.proven = err == nil
	return err
}

// asking notes the beginning of some requests. The caller passes their result to done.
func (w *Writer) asking() (done func(error)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.access.askedAt = time.Now()
	return func(err error) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.access.askedAt, w.access.proven = time.Time{}, w.access.proven && err == nil
	}
}

// unwritable returns the reason why this member cannot write the archive, or nil.
func (w *Writer) unwritable() error {
	if at := w.access.askedAt; w.flushErr == nil && !at.IsZero() && time.Since(at) > hangTimeout {
		return fmt.Errorf("%v has not completed a request for %v: check the store", w.o.Store, time.Since(at).Round(time.Second))
	}
	return w.flushErr
}

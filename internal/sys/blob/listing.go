package blob

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Not every store behind the protocol of S3 lists as S3 does. Some list in another order than that of
// the names, so a short page need not have the first ones. Others show a new object only after some
// seconds, and a writer would take its own objects for lost. A bucket hides both from its user: it
// reads whole listings once it has seen one out of order or has been refused a start, and adds the objects that this process has
// written. The objects of other processes remain late.

// lateness is the longest time for which a listing may lack an object.
const lateness = 15 * time.Minute

// listings holds what the process knows about the listings of one bucket.
type listings struct {
	unsorted atomic.Bool

	mu       sync.Mutex
	unlisted map[string]written // by key; no listing has shown them yet
	sweptAt  time.Time
}

type written struct {
	size int64
	at   time.Time
}

func newListings() *listings { return &listings{unlisted: make(map[string]written)} }

func (l *listings) add(key string, size int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if now.Sub(l.sweptAt) > lateness {
		l.sweptAt = now
		maps.DeleteFunc(l.unlisted, func(_ string, w written) bool { return now.Sub(w.at) > lateness })
	}
	l.unlisted[key] = written{size, now}
}

func (l *listings) forget(key string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.unlisted, key)
}

// lacking returns the recent objects below root with a prefix that a sorted listing lacks.
func (l *listings) lacking(root, prefix string, listed []Object) (objects []Object) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for key, w := range l.unlisted {
		if !strings.HasPrefix(key, root+prefix) {
			continue
		}
		o := Object{key[len(root):], w.size}
		if _, found := slices.BinarySearchFunc(listed, o, byName); found {
			delete(l.unlisted, key)
		} else {
			objects = append(objects, o)
		}
	}
	return objects
}

// complete adds the recent objects to a sorted listing. Somebody may have deleted an object, so a read must confirm it.
func (b bucket) complete(ctx context.Context, prefix string, listed []Object) ([]Object, error) {
	recent := b.listings.lacking(b.prefix, prefix, listed)
	slices.SortFunc(recent, byName)
	for _, o := range recent {
		at, _ := slices.BinarySearchFunc(listed, o, byName)
		body, err := b.Get(ctx, o.Name)
		if errors.Is(err, fs.ErrNotExist) {
			b.listings.forget(b.prefix + o.Name)
			continue
		} else if err != nil {
			return nil, err
		}
		_ = body.Close()
		listed = slices.Insert(listed, at, o)
	}
	return listed, nil
}

package blob

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"

	"diskv/internal/sys/vfs"
)

// Range selects objects directly in a directory, which may have millions.
type Range struct {
	Dir string
	// After and Before bound the names within Dir, and are no part of the range. Empty means no bound.
	After, Before string
	// Keep, unless nil, chooses among the objects of the range by their whole names. It sees them in any order, perhaps twice.
	Keep func(name string) bool
	// Limit, unless 0, leaves only the first chosen objects.
	Limit int
}

// selection collects the result of a range.
type selection struct {
	Range
	objects []Object
	bound   string // no later name can be in the result; empty: none
}

// has reports whether a name within the directory lies in the range.
func (r *Range) has(base string) bool { return base > r.After && !r.endsBefore(base) }

func (r *Range) endsBefore(base string) bool { return r.Before != "" && base >= r.Before }

// offer adds an object of the range, if it is wanted.
func (s *selection) offer(o Object) {
	if s.bound != "" && o.Name > s.bound || s.Keep != nil && !s.Keep(o.Name) {
		return
	}
	s.objects = append(s.objects, o)
	if s.Limit > 0 && len(s.objects) >= 2*s.Limit {
		s.trim()
	}
}

func (s *selection) isFull() bool { return s.Limit > 0 && len(s.objects) >= s.Limit }

// trim sorts the objects, and drops those beyond the limit.
func (s *selection) trim() {
	slices.SortFunc(s.objects, byName)
	if s.isFull() {
		s.objects = s.objects[:s.Limit]
		s.bound = s.objects[s.Limit-1].Name
	}
}

func (d directory) Seeks() bool { return false }

func (d directory) Select(ctx context.Context, r Range) ([]Object, error) {
	s := selection{Range: r}
	err := vfs.EachEntry(d.fs, d.path(r.Dir), func(e fs.DirEntry) error {
		if base := e.Name(); !e.IsDir() && r.has(base) && !strings.HasPrefix(base, ".") {
			s.offer(Object{Name: r.Dir + "/" + base})
		}
		return ctx.Err()
	})
	if err := cmp.Or(ctx.Err(), ignoreMissing(err)); err != nil {
		return nil, err
	}
	s.trim()
	found := s.objects[:0]
	for _, o := range s.objects {
		info, err := d.fs.Stat(d.path(o.Name))
		if ignoreMissing(err) != nil {
			return nil, err
		}
		if err == nil {
			found = append(found, Object{o.Name, info.Size()})
		}
	}
	return found, nil
}

func (d directory) Folders(ctx context.Context, prefix string) (names []string, _ error) {
	entries, err := d.fs.ReadDir(d.root)
	for _, e := range entries {
		if name := e.Name(); e.IsDir() && strings.HasPrefix(name, prefix) && checkName(name) == nil {
			names = append(names, name)
		}
	}
	return names, cmp.Or(ctx.Err(), ignoreMissing(err))
}

func (b bucket) Seeks() bool { return !b.listings.unsorted.Load() }

func (b bucket) Select(ctx context.Context, r Range) ([]Object, error) {
	s, dir := selection{Range: r}, r.Dir+"/"
	l := listing{folder: dir, from: r.After}
	if r.Limit > 0 {
		l.page = min(r.Limit+orderProof+2, maxPage) // the first object may be After itself
	}
	inRange := func(o Object) bool {
		base, inside := strings.CutPrefix(o.Name, dir)
		return inside && r.has(base) && !strings.Contains(base, "/") && checkName(o.Name) == nil
	}
	err := b.walk(ctx, l, func(o Object) bool {
		if inRange(o) {
			b.listings.forget(b.prefix + o.Name)
			s.offer(o)
		}
		return !s.isFull() && !r.endsBefore(strings.TrimPrefix(o.Name, dir))
	}, func() { s = selection{Range: r} })
	if err != nil {
		return nil, err
	}
	s.trim()
	late := b.listings.lacking(b.prefix, dir, nil)
	late = slices.DeleteFunc(late, func(o Object) bool { return !inRange(o) || s.isFull() && o.Name > s.objects[s.Limit-1].Name })
	for _, o := range late {
		body, err := b.Get(ctx, o.Name) // somebody may have deleted it
		if errors.Is(err, fs.ErrNotExist) {
			b.listings.forget(b.prefix + o.Name)
			continue
		} else if err != nil {
			return nil, err
		}
		_ = body.Close()
		s.offer(o)
	}
	s.trim()
	return slices.Compact(s.objects), nil
}

// Folders takes one request for each folder, because not every store knows delimiters.
func (b bucket) Folders(ctx context.Context, prefix string) (names []string, _ error) {
	l := listing{from: prefix, prefix: prefix, page: 2 + orderProof}
	for {
		known := len(names)
		l.recursive = b.Seeks()
		err := b.walk(ctx, l, func(o Object) bool {
			name, _, isFolder := strings.Cut(o.Name, "/")
			if isFolder && strings.HasPrefix(name, prefix) && checkName(name) == nil && !slices.Contains(names, name) {
				names = append(names, name)
			}
			return len(names) == known && !isBeyond(o.Name, prefix)
		}, func() {})
		if err != nil || len(names) == known || !b.Seeks() {
			return slices.Sorted(slices.Values(names)), err
		}
		l.from = names[len(names)-1] + "/~" // no name of an archive begins like that
	}
}

// isBeyond reports whether a name follows all names with a prefix.
func isBeyond(name, prefix string) bool { return name > prefix && !strings.HasPrefix(name, prefix) }

// Package blob stores named objects in a directory or in an S3 bucket.
package blob

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"diskv/internal/sys/vfs"
)

// Store holds objects. A name is a relative path with slashes, and none of its elements
// starts with a dot. Several goroutines and processes may use a store at once.
type Store interface {
	// Put durably creates or replaces an object. Readers see a complete object or none, even
	// after a crash. Any error of content other than io.EOF leaves the store unchanged. Content that may be
	// large must be [Estimated].
	Put(ctx context.Context, name string, content io.Reader) error
	// Get opens an object. The error for a missing one matches fs.ErrNotExist.
	Get(ctx context.Context, name string) (io.ReadCloser, error)
	// List returns the objects whose names start with prefix, at any depth, sorted by name.
	List(ctx context.Context, prefix string) ([]Object, error)
	// First returns the names of the first n objects directly in dir, sorted. Its cost in a
	// bucket is one request, however many objects follow, if the bucket lists by name.
	First(ctx context.Context, dir string, n int) ([]string, error)
	// Select returns some objects directly in a directory, sorted by name. Its memory follows from its result.
	Select(ctx context.Context, r Range) ([]Object, error)
	// Seeks reports whether Select reads only its range. Otherwise each call reads all names of the directory.
	Seeks() bool
	// Bills reports whether each request costs money.
	Bills() bool
	// Folders returns the directories at the top whose names start with prefix, sorted.
	Folders(ctx context.Context, prefix string) ([]string, error)
	// Delete durably removes an object. A missing one is no error.
	Delete(ctx context.Context, name string) error
	// Sub returns the store of the objects below dir.
	Sub(dir string) Store
	// String returns the location, in the form that Open takes.
	String() string
}

// Object describes a stored object.
type Object struct {
	Name string
	Size int64
}

// Open returns the store at a directory or at s3://BUCKET/PREFIX. It neither contacts the
// store nor creates it. The AWS environment variables name the endpoint and the credentials.
func Open(location string) (Store, error) {
	if rest, ok := strings.CutPrefix(location, s3Scheme); ok {
		return openBucket(rest)
	}
	if location == "" || strings.Contains(location, "://") {
		return nil, fmt.Errorf("unknown location %q: use a directory or s3://BUCKET/PREFIX", location)
	}
	return Dir(vfs.OS, location), nil
}

func checkName(name string) error {
	if !fs.ValidPath(name) || strings.Contains("/"+name, "/.") {
		return fmt.Errorf("object name %q: %w", name, fs.ErrInvalid)
	}
	return nil
}

func byName(a, b Object) int { return strings.Compare(a.Name, b.Name) }

// cancelable is a reader that fails when its context ends.
type cancelable struct {
	ctx context.Context
	r   io.Reader
}

func (c cancelable) Read(b []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.r.Read(b)
}

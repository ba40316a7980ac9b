package site

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"diskv/internal/sys/vfs"
)

// files writes the private files of a directory, each one atomically and durably.
type files struct {
	dir     string
	written []string // the names of the new and the changed files
}

func (f *files) path(name string) string { return filepath.Join(f.dir, name) }

func (f *files) read(name string) ([]byte, error) { return os.ReadFile(f.path(name)) }

func (f *files) has(name string) bool {
	_, err := os.Lstat(f.path(name))
	return err == nil
}

// ensure creates a file unless it exists, and returns its content. It is the only way to write a secret.
func (f *files) ensure(name string, generate func() ([]byte, error)) ([]byte, error) {
	content, err := f.read(name)
	if !errors.Is(err, fs.ErrNotExist) {
		return content, err
	}
	content, err = generate()
	if err != nil {
		return nil, err
	}
	return content, f.write(name, content, false)
}

// update creates or replaces a file.
func (f *files) update(name string, content []byte) error {
	if old, err := f.read(name); err == nil && bytes.Equal(old, content) {
		return nil
	}
	return f.write(name, content, true)
}

func (f *files) updateJSON(name string, v any) error {
	content, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	return f.update(name, append(content, '\n'))
}

func (f *files) write(name string, content []byte, overwrite bool) error {
	path := f.path(name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	if err := vfs.Export(path, 0o600, overwrite, vfs.Content(content)); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	if !slices.Contains(f.written, name) {
		f.written = append(f.written, name)
	}
	return nil
}

// text returns a generator for [files.ensure] with a fixed result.
func text(content string) func() ([]byte, error) {
	return func() ([]byte, error) { return []byte(content), nil }
}

// newSecret generates 256 random bits in hexadecimal, which needs no escaping in a URL.
func newSecret() ([]byte, error) {
	var secret [32]byte
	_, err := rand.Read(secret[:])
	return fmt.Appendf(nil, "%x\n", secret), err
}

// EnsurePassword writes a random password to a file, unless the file exists.
func EnsurePassword(path string) error {
	var f files
	if f.has(path) {
		return nil // it may be a pipe, which only the caller may read
	}
	_, err := f.ensure(path, newSecret)
	return err
}

//go:build !linux || portable

package vfs

import "errors"

func (osFile) Allocate(int64) error          { return errors.ErrUnsupported }
func (f osFile) SyncData() error             { return f.Sync() }
func (f osFile) StartFlush(_, _ int64) error { return f.Sync() }
func (osFile) DropCache()                    {}
func (osFile) ExpectRandomReads()            {}
func (osFile) ReadAhead(_, _ int64)          {}

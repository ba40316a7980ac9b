package main

import (
	"context"

	"github.com/spf13/cobra"

	"diskv/datadir/inspect"
	"diskv/internal/sys/envelope"
)

// replayable is a data directory or an archive.
type replayable interface {
	Stat(inspect.Progress) (*inspect.Stats, error)
	Replay(inspect.Target, inspect.Progress) (*inspect.Replayed, error)
}

func (a *app) openLocation(ctx context.Context, location string) (replayable, error) {
	if inspect.IsArchive(location) {
		return a.openArchive(ctx, location)
	}
	return inspect.Open(location)
}

// readsBackups gives a command the flag for encrypted backups.
func (a *app) readsBackups(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().StringArrayVar(&a.keyFiles, "private-key", nil, envelope.FlagUsage)
	return cmd
}

func (a *app) openArchive(ctx context.Context, location string) (*inspect.Archive, error) {
	keys, err := envelope.ReadPrivateKeys(a.keyFiles)
	if err != nil {
		return nil, err
	}
	archive, err := inspect.OutlineArchive(ctx, location)
	if err != nil {
		return nil, err
	}
	archive.SetPrivateKeys(keys)
	return archive, nil
}

// examine opens a location and calls read with a progress bar.
func examine[T any](ctx context.Context, a *app, location string, read func(replayable, inspect.Progress) (T, error)) (result T, err error) {
	s, err := a.openLocation(ctx, location)
	if err != nil {
		return result, err
	}
	draw, remove := a.Progress()
	defer remove()
	return read(s, draw)
}

func (a *app) dumpLocation(ctx context.Context, location string, f inspect.Filter, progress inspect.Progress, visit func(*inspect.Record) error) error {
	if !inspect.IsArchive(location) {
		return inspect.Dump(location, f, progress, visit)
	}
	archive, err := a.openArchive(ctx, location)
	if err != nil {
		return err
	}
	return archive.Dump(f, progress, visit)
}

func (a *app) verifyLocation(ctx context.Context, location string, progress inspect.Progress) (*inspect.Check, error) {
	if !inspect.IsArchive(location) {
		return inspect.Verify(location, progress)
	}
	archive, err := a.openArchive(ctx, location)
	if err != nil {
		return nil, err
	}
	return archive.Verify(progress)
}

// examineDirectory is examine for a command that needs a data directory.
func examineDirectory[T any](a *app, dir string, read func(*inspect.Directory, inspect.Progress) (T, error)) (result T, err error) {
	d, err := inspect.Open(dir)
	if err != nil {
		return result, err
	}
	draw, remove := a.Progress()
	defer remove()
	return read(d, draw)
}

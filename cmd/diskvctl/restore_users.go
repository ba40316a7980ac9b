package main

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"strings"

	"diskv/cmd/internal/memguard"
	"diskv/datadir/archive"
	"diskv/datadir/inspect"
	"diskv/internal/state/groupopt"
	"diskv/kv"
	"diskv/paxos"
)

// present reads the users and the backup key to keep, from the old data in a directory or from the history. It needs a
// given slot, from which other members have their users.
func (s *restoreSource) present(ctx context.Context, dir string, usersAt paxos.Slot, progress archive.Progress) (*archive.Present, error) {
	if usersAt != 0 {
		return s.history.Present(ctx, s.moment, usersAt, progress)
	}
	var unread error
	if w := inspect.FindWitness(dir, s.history); w != nil && (w.Ahead || s.history.Outdated() != nil) {
		p, err := optionally(ctx, func(ctx context.Context) (*archive.Present, error) { return w.Present(ctx, inspect.Progress(progress)) })
		if err == nil {
			return p, nil
		}
		unread = fmt.Errorf("the old data in %s is unreadable (%w)", dir, err)
	}
	p, err := optionally(ctx, func(ctx context.Context) (*archive.Present, error) {
		return s.history.Present(ctx, s.moment, 0, progress)
	})
	if err != nil {
		return nil, err
	}
	p.Doubt = cmp.Or(unread, p.Doubt, s.superseded)
	return p, nil
}

// optionally reads the newest state. That may be far larger than the moment, so its context ends if memory gets short.
func optionally(ctx context.Context, read func(context.Context) (*archive.Present, error)) (*archive.Present, error) {
	ctx, end := memguard.Optional(ctx)
	defer end()
	return read(ctx)
}

// checkUsers predicts whether the restore will refuse doubtful users.
func (r *restoreFlags) checkUsers(source *restoreSource, p *archive.Preview) error {
	doubt := cmp.Or(p.Doubt, source.superseded)
	if doubt == nil || r.oldUsers || r.usersAt != 0 || inspect.FindWitness(r.dir, source.history) != nil {
		return nil
	}
	refusal := archive.UnknownUsers(doubt, p.UsersSlot)
	if p.HasUsers {
		return refusal
	}
	if p.LogBytes > 0 {
		p.Warnings = append(p.Warnings, "if the group has users, "+refusal.Error())
	}
	return nil
}

// laterHistory returns the place of another history of the same group number that ends after the one at a location, or "".
// An archive that cannot be listed has none, because the credentials may cover only one history.
func laterHistory(ctx context.Context, location string, h *archive.History) string {
	if !archive.IsHistory(location) {
		return ""
	}
	root, _ := path.Split(strings.TrimRight(location, "/"))
	all, _ := archive.OutlinesFrom(ctx, cmp.Or(root, "."), archive.Target{})
	for _, other := range all {
		sameGroup := other.Group == h.Group && other.Service == h.Service
		if sameGroup && other.ID != h.ID && other.Newest().Time.After(h.Newest().Time) {
			return other.Location()
		}
	}
	return ""
}

// printKept tells which users and which backup key a restored group has.
func (a *app) printKept(k *archive.Kept, hasUsers bool) {
	source := fmt.Sprint("slot ", k.Slot)
	if k.Directory != "" {
		source += " of the old data in " + k.Directory
	}
	switch {
	case !hasUsers:
		a.Printf("it keeps the present backup key, as of %s\n", source)
	case k.OldUsers:
		a.Printf("it has the OLD users and passwords of that moment\n")
	default:
		a.Printf("it keeps the present users, passwords and backup key, as of %s\n", source)
	}
	if len(k.Changes) > 0 && k.OldUsers {
		a.Printf("it undoes these later changes:\n")
	} else if len(k.Changes) > 0 {
		a.Printf("these users differ from the moment, and --old-users would bring the old ones back:\n")
	}
	for _, c := range k.Changes {
		a.Printf("  user %q %s\n", c.Name, describeChange(c))
	}
	if k.KeyChanged && k.Key == "" {
		a.Printf("encryption was turned off after that moment, so the group does NOT encrypt its backups\n")
	} else if k.KeyChanged {
		a.Printf("the backup key was changed after that moment, and the group has the new one: %s\n", groupopt.Show(k.Key))
	}
}

func describeChange(c kv.UserChange) string {
	if c.Change == "created" || c.Change == "deleted" {
		return "was " + c.Change
	}
	return "has got other " + c.Change
}

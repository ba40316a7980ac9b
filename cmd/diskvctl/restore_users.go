package main

import (
	"cmp"
	"context"
	"path"
	"strings"

	"diskv/datadir/archive"
	"diskv/internal/state/groupopt"
	"diskv/kv"
)

// laterHistory returns the place of another history of the same group number that ends after the one at a location, or "".
// It only serves a warning, so an archive that cannot be listed has none.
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
	switch {
	case !hasUsers:
		a.Printf("it keeps the present backup key, as of slot %d\n", k.Slot)
	case k.OldUsers:
		a.Printf("it has the OLD users and passwords of that moment\n")
	default:
		a.Printf("it keeps the present users, passwords and backup key, as of slot %d\n", k.Slot)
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

package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"diskv/kv"
	"diskv/shard"
)

// setupDifference is a user or a setting on which the groups of a cluster disagree. Edits reach all groups,
// so it is older than that rule, or a group had it before its join, or an edit is still on its way.
type setupDifference struct {
	Kind     string         `json:"kind"` // user or setting
	Name     string         `json:"name"`
	Variants []setupVariant `json:"variants"`
}

// setupVariant is one value with the groups that have it.
type setupVariant struct {
	Value  string          `json:"value"` // of a user only "absent", or a number for its passwords and rules
	Groups []shard.GroupID `json:"groups"`
}

type setupName struct{ kind, name string }

// groupSetup has the users and shared settings of a group.
type groupSetup struct {
	group  shard.GroupID
	values map[setupName]string
	shown  map[string]bool // the kinds that the group has shown to this user
}

// compareSetups asks the leader of each sharded group, and notes in a group if that gives no answer.
func (a *app) compareSetups(ctx context.Context, groups []groupStatus) []setupDifference {
	if len(groups) < 3 { // with the shardmasters
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	settings := []string{"CONFIG", "GET", "acl-pubsub-default"}
	for _, g := range kv.GroupSettings {
		if g.Shared() {
			settings = append(settings, g.Name)
		}
	}
	return differencesOf(parallel(len(groups), func(i int) groupSetup {
		g := &groups[i]
		s := groupSetup{g.Group, make(map[setupName]string), make(map[string]bool)}
		leader := slices.IndexFunc(g.Members, func(m memberStatus) bool { return m.Role == "leader" })
		if leader < 0 || g.Group == 0 {
			return s
		}
		users, err := a.client.Ask(ctx, g.Members[leader].Address, "ACL", "LIST")
		s.shown["user"] = err == nil
		g.noteSetupError(err)
		for _, line := range texts(users.Elems) {
			name, rules, _ := strings.Cut(strings.TrimPrefix(line, "user "), " ")
			s.values[setupName{"user", name}] = rules
		}
		pairs, err := a.client.Ask(ctx, g.Members[leader].Address, settings...)
		s.shown["setting"] = err == nil
		g.noteSetupError(err)
		for at := 0; at+1 < len(pairs.Elems); at += 2 {
			s.values[setupName{"setting", string(pairs.Elems[at].Str)}] = string(pairs.Elems[at+1].Str)
		}
		return s
	}))
}

// noteSetupError keeps an error, unless it is a lasting refusal: status needs only the permission for INFO.
func (g *groupStatus) noteSetupError(err error) {
	if err != nil && !refusedForGood(err) {
		g.setupError = err.Error()
	}
}

// differencesOf returns the differences among setups, users first.
func differencesOf(setups []groupSetup) (all []setupDifference) {
	names := make(map[setupName]string)
	for _, s := range setups {
		maps.Copy(names, s.values)
	}
	for n := range names {
		d, seen := setupDifference{Kind: n.kind, Name: n.name}, make(map[string]int)
		for _, s := range setups {
			value, has := s.values[n]
			if !s.shown[n.kind] || !has && n.kind == "setting" { // its release lacks the setting
				continue
			}
			if _, ok := seen[value]; !ok {
				seen[value] = len(d.Variants)
				d.Variants = append(d.Variants, setupVariant{Value: variantName(n.kind, value, len(seen))})
			}
			d.Variants[seen[value]].Groups = append(d.Variants[seen[value]].Groups, s.group)
		}
		if len(d.Variants) > 1 {
			all = append(all, d)
		}
	}
	slices.SortFunc(all, func(a, b setupDifference) int {
		return cmp.Or(strings.Compare(b.Kind, a.Kind), strings.Compare(a.Name, b.Name))
	})
	return all
}

// variantName keeps the hashes of passwords out of the output.
func variantName(kind, value string, number int) string {
	switch {
	case kind == "setting":
		return value
	case value == "":
		return "absent"
	}
	return fmt.Sprint("variant ", number)
}

func (d *setupDifference) String() string {
	var parts []string
	for _, v := range d.Variants {
		value, groups := v.Value, strings.ReplaceAll(strings.Trim(fmt.Sprint(v.Groups), "[]"), " ", ", ")
		if d.Kind == "setting" {
			value = strconv.Quote(value)
		}
		parts = append(parts, value+" in group "+groups)
	}
	return fmt.Sprintf("%s %q differs: %s", d.Kind, d.Name, strings.Join(parts, "; "))
}

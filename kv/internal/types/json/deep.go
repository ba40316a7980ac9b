package json

import (
	"slices"

	"diskv/internal/data/jsondoc"
	"diskv/internal/data/jsonpath"
	"diskv/internal/redis/deeppaths"
	"diskv/kv/internal/work"
)

// The edits of a source with json-auto-create-deep-paths; see package deeppaths. As there, a path is evaluated before
// anything is created, and only the names at its end can be created.

// gaps are the objects from which the last names of a path lead to a missing member.
type gaps struct {
	objects []match
	names   [][]byte
}

// lacks returns the number of names that are missing below a value. It is 0 if something else than an object is in the way.
func lacks(n jsondoc.Node, names [][]byte) int {
	for i, name := range names {
		if n.Kind() != jsondoc.Object {
			return 0
		}
		member, found := n.Member(name)
		if !found {
			return len(names) - i
		}
		n = member
	}
	return 0
}

// gapsOf returns the gaps of a path, which has none unless the source may have filled them.
func (d *document) gapsOf(path *jsonpath.Path) (g gaps) {
	if d.C.DeepPaths == deeppaths.Off {
		return g
	}
	parents, names := path.CutNames()
	g.names = names
	if !d.Existed {
		if len(names) > 0 && len(parents) == 1 && parents[0].IsRoot() {
			g.objects = []match{{}}
		}
		return g
	}
	for _, parent := range parents {
		objects, _ := d.matches(parent, func(n jsondoc.Node) bool { return lacks(n, names) > 0 })
		g.objects = append(g.objects, objects...)
	}
	return g
}

// fill creates the missing members, the last of which gets a value, and returns the places of those values.
// It ends the command if it cannot do what the source has done.
func (d *document) fill(path *jsonpath.Path, g gaps, v jsondoc.Value) (created []jsondoc.Place) {
	c := d.C
	oneTarget := path.Single() && c.Spec.Name != "json.mset"
	certain := c.DeepPaths == deeppaths.On || c.DeepPaths == deeppaths.Hidden && oneTarget
	switch {
	case !certain:
		c.Budget.Abandon("ERR " + deeppaths.ErrDoubt)
		return nil
	case !admits(g.objects, len(g.names)+v.Depth()):
		c.Budget.Abandon(errTooDeep)
		return nil
	case !d.Existed:
		d.Set(nil, jsondoc.Empty(jsondoc.Object))
	}
	c.CreatedPaths = true
	for _, object := range g.objects {
		place := object.place
		for i, name := range g.names {
			member := jsondoc.Empty(jsondoc.Object)
			if i == len(g.names)-1 {
				member = v
			}
			if !c.Spend(work.Entry + len(place) + len(name)) {
				return nil
			}
			d.Add(place, name, member)
			place = slices.Clip(place).Name(name)
		}
		c.Budget.Hold(matchBytes + len(place))
		created = append(created, place)
	}
	return created
}

// putDeep runs one assignment of JSON.SET, JSON.MSET or JSON.MERGE, and saves the document. It does nothing, and returns
// false, if the setting of the source makes no difference.
func (d *document) putDeep(path *jsonpath.Path, v jsondoc.Value, when condition, replace func(*jsondoc.Editor, jsondoc.Place, jsondoc.Value)) bool {
	g := d.gapsOf(path)
	if len(g.objects) == 0 || when == ifPresent {
		return false
	}
	if d.Existed && path.Single() && lacks(g.objects[0].Node, g.names) == 1 {
		return false
	}
	var present []match
	if d.Existed && when == always {
		present, _ = d.matches(path, nil)
	}
	if !admits(present, v.Depth()) {
		d.C.Budget.Abandon(errTooDeep)
		return true
	}
	d.fill(path, g, v)
	d.assign(assignment{places: outermost(present)}, v, replace)
	if d.C.Going() {
		d.Save(d.C.Spec.Name)
	}
	return true
}

// withSeeds fills the gaps of the path with the start value of an edit, and adds those values to its matches.
func (r request) withSeeds(seed jsondoc.Value, all []match, count int) (_ []match, newCount int) {
	g := r.gapsOf(r.path)
	if len(g.objects) == 0 {
		return all, count
	}
	var seeded []match // come first, because their edits move nothing
	for i, place := range r.fill(r.path, g, seed) {
		seeded = append(seeded, match{place: place, rank: count + i})
	}
	all = append(seeded, all...)
	for i := 0; i < len(all) && r.C.Going(); i++ {
		all[i].Node, _ = r.Find(all[i].place)
	}
	if !r.C.Going() {
		return nil, 0
	}
	return all, count + len(seeded)
}

package json

import (
	"diskv/internal/data/jsondoc"
	"diskv/internal/data/jsonpath"
	"diskv/internal/redis/deeppaths"
	"diskv/kv/internal/command"
	"diskv/kv/internal/value"
	"diskv/kv/internal/work"
)

const (
	errNotRoot   = "ERR new objects must be created at the root"
	errNotStatic = "ERR wrong static path"
)

// condition is the option NX or XX.
type condition uint8

const (
	always condition = iota
	ifAbsent
	ifPresent
)

// assignment says where JSON.SET and JSON.MERGE put their value. Without places they change nothing.
type assignment struct {
	places []match
	adds   bool // the place is an object that gets a new member
	name   []byte
}

// plan finds the matches of a path, or else the object that lacks its last name.
func (d *document) plan(path *jsonpath.Path, v jsondoc.Value, when condition) (a assignment, refusal string) {
	switch {
	case !d.Existed && when == ifPresent:
		return a, ""
	case !d.Existed && !path.IsRoot():
		return a, errNotRoot
	case !d.Existed:
		return assignment{places: []match{{}}}, ""
	}
	all, _ := d.matches(path, nil)
	a.places = outermost(all)
	depth := v.Depth()
	switch found := len(all) > 0; {
	case found && when == ifAbsent, !found && when == ifPresent, !d.C.Going():
		return assignment{}, ""
	case found:
	case !path.Single():
		return a, errNotStatic
	default:
		path, a.name, a.adds = path.CutName()
		if !a.adds {
			return a, errBounds
		}
		a.places, _ = d.matches(path, is(jsondoc.Object))
		depth++
	}
	if !admits(a.places, depth) {
		return a, errTooDeep
	}
	return a, ""
}

// assign carries a plan out. replace edits a value that exists.
func (d *document) assign(a assignment, v jsondoc.Value, replace func(*jsondoc.Editor, jsondoc.Place, jsondoc.Value)) {
	for _, m := range a.places {
		switch {
		case !d.C.Going():
			return
		case a.adds:
			d.Add(m.place, a.name, v)
		case d.Existed:
			replace(d.Editor, m.place, v)
		default:
			d.Set(nil, v)
		}
	}
}

// put runs JSON.SET or JSON.MERGE.
func put(c *command.Call, when condition, replace func(*jsondoc.Editor, jsondoc.Place, jsondoc.Value)) {
	r, ok := begin(c, 2)
	if !ok {
		return
	}
	v, ok := parse(c, 3)
	if !ok {
		return
	}
	if r.putDeep(r.path, v, when, replace) {
		c.OK()
		return
	}
	switch a, refusal := r.plan(r.path, v, when); {
	case refusal != "":
		c.Fail(refusal)
	case len(a.places) == 0:
		c.Null()
	default:
		r.assign(a, v, replace)
		r.Save(c.Spec.Name)
		c.OK()
	}
}

// set implements JSON.SET key path value [NX | XX].
func set(c *command.Call) {
	when := always
	o := value.OptionsFrom(c, 4)
	for o.More() {
		switch {
		case when == always && o.Flag("NX"):
			when = ifAbsent
		case when == always && o.Flag("XX"):
			when = ifPresent
		case o.Flag("FPHA"):
			o.Fail("ERR diskv lacks the option FPHA: omit it; arrays of numbers are packed without loss")
		default:
			o.Fail(command.ErrSyntax)
		}
	}
	switch {
	case !o.OK():
	case c.FromValkey:
		setAsValkey(c, when)
	default:
		put(c, when, (*jsondoc.Editor).Set)
	}
}

// merge implements JSON.MERGE key path value.
func merge(c *command.Call) { put(c, always, (*jsondoc.Editor).Merge) }

// setMany implements JSON.MSET key path value [key path value ...]. It sets nothing after an error.
func setMany(c *command.Call) {
	if len(c.Args)%3 != 1 {
		c.Fail(command.WrongArguments(c.Spec.Name))
		return
	}
	if c.Checking() {
		return
	}
	if c.FromValkey {
		setAsValkey(c, always)
		return
	}
	all, ok := readTriples(c)
	if !ok {
		return
	}
	for t := range all.All() {
		d := open(c, t.key)
		if d == nil {
			return
		}
		if d.putDeep(t.path, t.value, always, (*jsondoc.Editor).Set) {
			continue
		}
		a, refusal := d.plan(t.path, t.value, always)
		if refusal != "" { // it follows from an earlier triple of the same key
			c.Budget.Abandon(refusal)
			return
		}
		d.assign(a, t.value, (*jsondoc.Editor).Set)
		d.Save(c.Spec.Name)
	}
	c.OK()
}

type triple struct {
	key   []byte
	path  *jsonpath.Path
	value jsondoc.Value
}

// readTriples parses the arguments of JSON.MSET, and tries the first path of each key.
func readTriples(c *command.Call) (all work.Pile[triple], ok bool) {
	const tripleBytes = 128
	seen := map[string]bool{}
	for i := 1; i < len(c.Args); i += 3 {
		t := triple{key: c.Args[i]}
		d := open(c, t.key)
		if d == nil || !c.Budget.Hold(tripleBytes+len(t.key)) || !c.Spend(work.Entry+len(t.key)) {
			return nil, false
		}
		t.path = compile(c, c.Args[i+1])
		if t.path == nil {
			return nil, false
		}
		t.value, ok = parse(c, i+2)
		if !ok {
			return nil, false
		}
		if !seen[string(t.key)] && c.DeepPaths == deeppaths.Off {
			if _, refusal := d.plan(t.path, t.value, always); refusal != "" {
				c.Fail(refusal)
				return nil, false
			}
		}
		seen[string(t.key)] = true
		all.Add(t)
	}
	return all, true
}

// deleteValues implements JSON.DEL key [path].
func deleteValues(c *command.Call) {
	const event = "json.del"
	switch r, ok := beginOptional(c); {
	case !ok:
	case !r.Existed:
		c.Number(0)
	case r.path.IsRoot():
		c.Remove(r.Key)
		c.Notify(command.EventsOf(r.Kind), event, r.Key)
		c.Number(1)
	default:
		all, _ := r.matches(r.path, nil)
		all = outermost(all)
		if len(all) == 1 && len(all[0].place) == 0 { // only a filter of Valkey matches the root
			c.Fail(errValkeyMeaning)
			return
		}
		for i := 0; i < len(all) && c.Going(); i++ {
			r.Delete(all[i].place)
		}
		r.Save(event)
		c.Number(len(all))
	}
}

// clearValues implements JSON.CLEAR key [path]. It counts the values that it changes.
func clearValues(c *command.Call) {
	r, ok := beginOptional(c)
	if !ok || !r.exists() {
		return
	}
	if c.FromValkey {
		r.clearAsValkey()
		return
	}
	all, _ := r.matches(r.path, func(n jsondoc.Node) bool { return n.Float() != 0 || n.Kind() >= jsondoc.Array && n.Len() > 0 })
	all = outermost(all)
	for i := 0; i < len(all) && c.Going(); i++ {
		if m := all[i]; m.IsNumber() {
			r.Set(m.place, jsondoc.IntValue(0))
		} else {
			r.Set(m.place, jsondoc.Empty(m.Kind()))
		}
	}
	r.Save(c.Spec.Name)
	c.Number(len(all))
}

package json

import (
	"bytes"
	"fmt"
	"slices"

	"diskv/internal/data/jsondoc"
	"diskv/internal/data/jsonpath"
	"diskv/internal/data/seq"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/value"
	"diskv/kv/internal/work"
)

// The errors of Redis. Some of them have no code there either.
const (
	errWrongType  = "Existing key has wrong Redis type"
	errNoKey      = "ERR could not perform this operation on a key that doesn't exist"
	errNotInteger = "Couldn't parse as integer"
	errNotNumber  = "ERR result is not a number"
	errBounds     = "ERR index out of bounds"
)

// maxBytes limits the stored size of a document.
const maxBytes = 512 << 20

const (
	errTooLarge = "ERR the document would exceed 512 MiB: divide it among several keys"
	errTooDeep  = "ERR " + jsondoc.TooDeep + ": a document may have 128 arrays and objects within each other"
)

func errNoPath(path []byte, more string) string {
	return fmt.Sprintf("ERR Path '%s' does not exist%s", command.Cut(path, value.ShownName), more)
}

func errKind(want string, found jsondoc.Kind) string {
	return fmt.Sprintf("WRONGTYPE wrong type of path value - expected %s but found %v", want, found)
}

// limited is the store of a draft. It ends the command as soon as the document is too large.
type limited struct{ draft *draft.Collection }

func (l limited) Splice(from, to int, add ...seq.Entry) {
	l.draft.Splice(from, to, add...)
	if l.draft.Entries.Bytes() > maxBytes && l.draft.C.Going() {
		l.draft.C.Budget.Abandon(errTooLarge)
	}
}

// document is the value of a key during a command. It is edited in place, so a command finds all its errors
// before the first edit, and saves the document after the last one.
type document struct {
	draft.Collection
	*jsondoc.Editor
}

// openWork is the price of a document's allocations.
const openWork = 768

// open returns the document of a key, which may not exist. It returns nil if the call has failed or must stop.
func open(c *command.Call, key []byte) *document {
	it, found := c.Get(key)
	switch {
	case !c.Spend(openWork):
		return nil
	case found && it.Kind() != keyspace.TypeJSON:
		c.Fail(errWrongType)
		return nil
	}
	d := &document{Collection: draft.Collection{C: c, Key: key, Kind: keyspace.TypeJSON}}
	if found {
		d.Collection = draft.Of(c, it)
	}
	d.InPlace()
	d.Editor = jsondoc.Edit(&d.Entries, limited{&d.Collection}, c.Budget)
	return d
}

// request is the first key of a command with its path.
type request struct {
	*document
	path     *jsonpath.Path
	pathText []byte
}

var defaultPath = []byte(".")

// begin opens the first key, and compiles the path in argument i, or the default path without that argument.
// It returns false if the call is a check, has failed, or must stop.
func begin(c *command.Call, i int) (r request, ok bool) {
	if c.Checking() {
		return r, false
	}
	r.pathText = defaultPath
	if i < len(c.Args) {
		r.pathText = c.Args[i]
	}
	r.document = open(c, c.Args[c.Spec.FirstKey])
	if r.document != nil {
		r.path = compile(c, r.pathText)
	}
	return r, r.path != nil
}

// compile returns nil if the call has failed or must stop.
func compile(c *command.Call, text []byte) *jsonpath.Path {
	if c.FromValkey {
		path, known := jsonpath.CompileAsValkey(text, c.Budget)
		if !known {
			c.Fail(errValkeyMeaning)
		}
		return path
	}
	path, err := jsonpath.Compile(text, c.Budget)
	if err != nil {
		c.Fail(err.Error())
	}
	return path
}

// parse reads argument i as JSON. It returns false if the call has failed or must stop.
func parse(c *command.Call, i int) (jsondoc.Value, bool) {
	exempt := c.FromSource && c.Has(release.GrownValues)
	if !exempt && !c.Fits(len(c.Args[i])) {
		return jsondoc.Value{}, false
	}
	v, err := jsondoc.Parse(c.Args[i], c.Budget)
	if err != nil {
		c.Fail(err.Error())
	}
	return v, err == nil
}

// atMost fails a call with more than n words.
func atMost(c *command.Call, n int) bool {
	if len(c.Args) > n {
		c.Fail(command.WrongArguments(c.Spec.Name))
	}
	return len(c.Args) <= n
}

// integer parses argument i, if it exists. A vast number becomes one that is still beyond every array.
func integer(c *command.Call, i, omitted int) (int, bool) {
	const far = 1 << 30
	if i >= len(c.Args) {
		return omitted, true
	}
	n, ok := resp.ParseInt(c.Args[i])
	if !ok {
		c.Fail(errNotInteger)
	}
	return int(min(max(n, -far), far)), ok
}

// match is a value that a command will edit.
type match struct {
	jsondoc.Node
	place jsondoc.Place
	rank  int // among the matches of the path
}

// The memory of a match besides its place, and the work to compare two.
const (
	matchBytes  = 64
	compareWork = 32
)

// matches returns the matches that the command wants in the order of edits, which is that of descending places.
// count also covers the others.
func (d *document) matches(path *jsonpath.Path, wants func(jsondoc.Node) bool) (all []match, count int) {
	c := d.C
	path.EachPlace(d.Root(), func(n jsondoc.Node, place jsondoc.Place) bool {
		count++
		if wants == nil || wants(n) {
			c.Budget.Hold(len(place))
			all = draft.Append(c, all, match{n, slices.Clone(place), count - 1}, matchBytes)
		}
		return c.Spend(work.Entry + len(place)/2)
	})
	if len(all) > 1 && c.Spend(2*work.Sort(len(all), 0)) {
		slices.SortFunc(all, func(a, b match) int {
			c.Budget.Pass(compareWork)
			if order := bytes.Compare(b.place, a.place); order != 0 {
				return order
			}
			return a.rank - b.rank
		})
	}
	if !c.Going() {
		return nil, 0
	}
	if c.FromValkey {
		all = withoutRepeats(all)
	}
	return all, count
}

// outermost drops the matches that lie within another one, or repeat it.
func outermost(all []match) []match {
	kept := len(all)
	for _, m := range slices.Backward(all) {
		if kept == len(all) || !bytes.HasPrefix(m.place, all[kept].place) {
			kept--
			all[kept] = m
		}
	}
	return all[kept:]
}

// admits reports whether values with a depth may take the places of matches.
func admits(all []match, depth int) bool {
	return depth == 0 || !slices.ContainsFunc(all, func(m match) bool { return m.place.Depth()+depth > jsondoc.MaxDepth })
}

func is(kind jsondoc.Kind) func(jsondoc.Node) bool {
	return func(n jsondoc.Node) bool { return n.Kind() == kind }
}

// replyText appends a text as a bulk string.
func replyText(c *command.Call, text *jsondoc.Printer) {
	if !c.Room(frameBytes) {
		return
	}
	c.Out = command.AppendBulkHead(c.Out, text.Len())
	if c.Sink == nil && text.Len() <= c.Budget.Spare() {
		c.Out = c.Budget.Grow(c.Out, text.Len()+frameBytes)
	}
	for part := range text.Parts() {
		for piece := range slices.Chunk(part, command.PartBytes/2) {
			if !c.Room(len(piece)) {
				return
			}
			c.Out = append(c.Out, piece...)
		}
	}
	c.Out = append(c.Out, "\r\n"...)
}

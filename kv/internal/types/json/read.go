package json

import (
	"slices"

	"diskv/internal/data/jsondoc"
	"diskv/internal/data/jsonpath"
	"diskv/internal/redis/resp"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/value"
	"diskv/kv/internal/work"
)

// first returns the first match of a path.
func first(path *jsonpath.Path, root jsondoc.Node) (n jsondoc.Node, found bool) {
	if path.IsRoot() {
		return root, true
	}
	path.Each(root, func(match jsondoc.Node) bool {
		n, found = match, true
		return false
	})
	return n, found
}

// printMatches writes the array of all matches, or only the first one. It returns false if that is missing.
func printMatches(p *jsondoc.Printer, path *jsonpath.Path, root jsondoc.Node, onlyFirst bool) bool {
	if onlyFirst {
		n, found := first(path, root)
		if found {
			p.Value(n)
		}
		return found
	}
	p.Open('[')
	path.Each(root, func(n jsondoc.Node) bool {
		p.Next()
		p.Value(n)
		return root.Budget().Spend(0)
	})
	p.Close(']')
	return true
}

// maxPaths limits the paths of one JSON.GET.
const maxPaths = 1 << 16

// get implements JSON.GET key [INDENT indent] [NEWLINE newline] [SPACE space] [path ...].
func get(c *command.Call) {
	var style jsondoc.Style
	var texts [][]byte
	o := value.OptionsFrom(c, 2)
	for o.More() {
		switch {
		case o.Takes("INDENT", 1):
			style.Indent = o.Bytes()
		case o.Takes("NEWLINE", 1):
			style.Newline = o.Bytes()
		case o.Takes("SPACE", 1):
			style.Space = o.Bytes()
		case o.Flag("NOESCAPE"): // of RedisJSON 1
		case o.Takes("FORMAT", 1):
			o.Require(command.Is(o.Bytes(), "STRING"), "ERR diskv has only FORMAT STRING: use JSON.RESP for nested replies")
		default:
			texts = append(texts, o.Bytes())
			o.Require(len(texts) <= maxPaths, "ERR JSON.GET takes at most 65536 paths")
		}
	}
	if !o.OK() || c.Checking() {
		return
	}
	if len(texts) == 0 {
		texts = append(texts, defaultPath)
	}
	if d := open(c, c.Args[1]); d != nil && !d.Existed {
		c.Null()
	} else if d != nil {
		replyPaths(c, d.Root(), style, texts)
	}
}

// replyPaths appends the text for one path, or an object with a member for each path.
func replyPaths(c *command.Call, root jsondoc.Node, style jsondoc.Style, texts [][]byte) {
	p := jsondoc.NewPrinter(style, c.Budget)
	legacy := !slices.ContainsFunc(texts, func(text []byte) bool { return !jsonpath.IsLegacy(text) })
	var named map[string]bool
	if len(texts) > 1 {
		named = map[string]bool{}
		p.Open('{')
	}
	for _, text := range texts {
		path := compile(c, text)
		if path == nil || !c.Spend(work.Entry) {
			return
		}
		if named[string(text)] {
			continue
		}
		if named != nil {
			named[string(text)] = true
			p.Name(text)
		}
		if !printMatches(p, path, root, legacy) {
			c.Fail(errNoPath(jsonpath.Rooted(text), ""))
			return
		}
	}
	if named != nil {
		p.Close('}')
	}
	replyText(c, p)
}

// getMany implements JSON.MGET key [key ...] path.
func getMany(c *command.Call) {
	keys := c.Args[1 : len(c.Args)-1]
	path := compile(c, c.Args[len(c.Args)-1])
	if path == nil {
		return
	}
	c.Array(len(keys))
	for i := 0; i < len(keys) && c.Spend(openWork); i++ {
		it, found := c.Get(keys[i])
		p := jsondoc.NewPrinter(jsondoc.Style{}, c.Budget)
		printed := false
		if found && it.Kind() == keyspace.TypeJSON {
			printed = printMatches(p, path, jsondoc.Root(it.Entries(), c.Budget), path.Legacy())
		}
		if printed {
			replyText(c, p)
		} else {
			c.Null()
		}
		c.Unload(it)
	}
}

// frameBytes is room for a reply without a long payload.
const frameBytes = 32

// replyEach appends an array with an answer for each match. It is null for a value that the command does not want.
func (r request) replyEach(wants func(jsondoc.Node) bool, answer func(jsondoc.Node)) {
	c := r.C
	c.Counted(resp.AppendArray, func() (count int) {
		r.path.Each(r.Root(), func(n jsondoc.Node) bool {
			count++
			if !c.Room(frameBytes) {
				return false
			}
			if wants == nil || wants(n) {
				answer(n)
			} else {
				c.Null()
			}
			return true
		})
		return count
	})
}

// refusals are the errors of a read, which differ from command to command in Redis. An empty one means null.
type refusals struct {
	noKey                string // with a JSONPath
	legacyKey, legacyGap string // for an absent key, and for a legacy path without a match
	otherKind            string // with a legacy path; empty: WRONGTYPE
}

// read answers a command on values of one kind. refuse is asked only after a fault.
func (r request) read(kind jsondoc.Kind, refuse func() refusals, answer func(jsondoc.Node)) {
	var refusal string
	switch {
	case !r.Existed && r.path.Legacy():
		refusal = refuse().legacyKey
	case !r.Existed:
		refusal = refuse().noKey
	case !r.path.Legacy():
		r.replyEach(is(kind), answer)
		return
	default:
		n, found := first(r.path, r.Root())
		if found && n.Kind() == kind {
			answer(n)
			return
		}
		refusal = refuse().legacyGap
		if found {
			refusal = refuse().otherKind
			if refusal == "" {
				refusal = errKind(kind.String(), n.Kind())
			}
		}
	}
	if refusal == "" {
		r.C.Null()
	} else {
		r.C.Fail(refusal)
	}
}

// beginOptional is begin for the arguments "key [path]".
func beginOptional(c *command.Call) (request, bool) {
	if !atMost(c, c.Spec.FirstKey+2) {
		return request{}, false
	}
	return begin(c, c.Spec.FirstKey+1)
}

func (r request) replyLength(n jsondoc.Node) { r.C.Number(n.Len()) }

func (r request) lengthRefusals() refusals {
	return refusals{noKey: errNoKey, legacyGap: errNoPath(r.pathText, "")}
}

// arrayLength implements JSON.ARRLEN key [path].
func arrayLength(c *command.Call) {
	if r, ok := beginOptional(c); ok {
		r.read(jsondoc.Array, r.lengthRefusals, r.replyLength)
	}
}

// stringLength implements JSON.STRLEN key [path].
func stringLength(c *command.Call) {
	if r, ok := beginOptional(c); ok {
		r.read(jsondoc.String, r.lengthRefusals, r.replyLength)
	}
}

const notAnObject = " or not an object"

// objectLength implements JSON.OBJLEN key [path].
func objectLength(c *command.Call) {
	if r, ok := beginOptional(c); ok {
		r.read(jsondoc.Object, func() refusals { return refusals{noKey: errNoPath(r.pathText, notAnObject)} }, r.replyLength)
	}
}

// objectKeys implements JSON.OBJKEYS key [path].
func objectKeys(c *command.Call) {
	if r, ok := beginOptional(c); ok {
		refuse := func() refusals { return refusals{noKey: errNoKey, otherKind: errNoPath(r.pathText, notAnObject)} }
		r.read(jsondoc.Object, refuse, func(n jsondoc.Node) {
			c.Array(n.Len())
			for name := range n.Members() {
				c.Bytes(name)
			}
		})
	}
}

// arrayIndex implements JSON.ARRINDEX key path value [start [stop]]. The stop is exclusive, and 0 means the end.
func arrayIndex(c *command.Call) {
	var start, stop int
	ok := atMost(c, 6)
	if ok {
		start, ok = integer(c, 4, 0)
	}
	if ok {
		stop, ok = integer(c, 5, 0)
	}
	if !ok || c.Checking() {
		return
	}
	v, ok := parse(c, 3)
	if !ok {
		return
	}
	if r, ok := begin(c, 2); ok {
		refuse := func() refusals { text := errNoPath(r.pathText, ""); return refusals{text, text, text, ""} }
		r.read(jsondoc.Array, refuse, func(n jsondoc.Node) { c.Number(indexOf(v.Node(c.Budget), n, start, stop)) })
	}
}

func indexOf(wanted, array jsondoc.Node, start, stop int) int {
	length := array.Len()
	if stop <= 0 {
		stop += length
	}
	for i, element := range array.Range(clamp(start, length), max(stop, 0)) {
		if jsondoc.Equal(wanted, element, true) {
			return i
		}
	}
	return -1
}

// clamp returns the nearest index in an array. A negative one counts from the end.
func clamp(index, length int) int {
	if index < 0 {
		index += length
	}
	return max(min(index, length-1), 0)
}

// readAny answers a command on values of any kind, for a key that exists. It returns false, and answers
// nothing, for a legacy path without a match.
func (r request) readAny(answer func(jsondoc.Node)) bool {
	if !r.path.Legacy() {
		r.replyEach(nil, answer)
		return true
	}
	n, found := first(r.path, r.Root())
	if found {
		answer(n)
	}
	return found
}

// kinds implements JSON.TYPE key [path]. RESP3 has one more array around the reply.
func kinds(c *command.Call) {
	if r, ok := beginOptional(c); ok {
		c.Array(1)
		if !r.Existed || !r.readAny(func(n jsondoc.Node) { c.Texts(n.Kind().String()) }) {
			c.Null()
		}
	}
}

// asRESP implements JSON.RESP key [path].
func asRESP(c *command.Call) {
	switch r, ok := beginOptional(c); {
	case !ok:
	case !r.Existed:
		c.Null()
	case !r.readAny(func(n jsondoc.Node) { replyNested(c, n) }):
		c.Fail(errNoPath(r.pathText, ""))
	}
}

func replyNested(c *command.Call, n jsondoc.Node) {
	if !c.Room(frameBytes) {
		return
	}
	switch n.Kind() {
	case jsondoc.Null:
		c.Null()
	case jsondoc.Bool:
		c.Out = append(n.AppendJSON(append(c.Out, '+')), "\r\n"...)
	case jsondoc.Integer, jsondoc.Float:
		if i, ok := n.Int(); ok {
			c.Out = resp.AppendInt(c.Out, i)
		} else if c.Spend(2 * work.Score) {
			c.Out = append(resp.AppendShortest(append(c.Out, ','), n.Float()), "\r\n"...)
		}
	case jsondoc.String:
		c.Bytes(n.Text())
	case jsondoc.Array:
		c.Out = resp.AppendSimple(resp.AppendArray(c.Out, 1+n.Len()), "[")
		for _, element := range n.Elements() {
			replyNested(c, element)
		}
	case jsondoc.Object:
		c.Out = resp.AppendSimple(resp.AppendArray(c.Out, 1+2*n.Len()), "{")
		for name, member := range n.Members() {
			c.Bytes(name)
			replyNested(c, member)
		}
	}
}

// debugMemory implements JSON.DEBUG MEMORY key [path].
func debugMemory(c *command.Call) {
	switch r, ok := beginOptional(c); {
	case !ok:
	case !r.Existed && r.path.Legacy():
		c.Number(0)
	case !r.Existed:
		c.Array(0)
	case !r.readAny(func(n jsondoc.Node) { c.Number(n.Bytes()) }):
		c.Fail(errNoPath(r.pathText, ""))
	}
}

// debugHelp implements JSON.DEBUG HELP.
func debugHelp(c *command.Call) {
	c.Array(2)
	c.Texts("MEMORY <key> [path] - reports memory usage", "HELP                - this message")
}

package json

import (
	"bytes"
	"slices"
	"strings"

	"diskv/internal/data/jsondoc"
	"diskv/internal/data/jsonpath"
	"diskv/internal/quoted"
	"diskv/internal/redis/rdb"
	"diskv/internal/redis/valkeyjson"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/effect"
	"diskv/kv/internal/keyspace"
)

// echo lets replicas repeat an edit, as those of Redis do. If the replicas or the source are a Valkey, the edit may mean
// something else at the other end. Then the feed has its effect: a JSON.SET of a value that contains all changes.
func echo(c *command.Call, key []byte) [][]byte {
	to := effect.InEcho(c, key)
	if c.CreatedPaths && c.Spec.Name == "json.mset" { // a replica would not create them
		recordDocuments(c)
		return nil
	}
	if c.CreatedPaths {
		recordEffect(c, to, new(jsonpath.Path))
		return nil
	}
	if !c.FromValkey && (!to.Dialect().IsValkey() || !to.Has(release.ModuleStreams)) {
		if !valkeyjson.Agree(c.Args) || keepsExpiry(c) { // a Valkey takes a full copy instead
			to.Use(rdb.RedisEdits, func() string {
				return quoted.At(c.Level, quoted.Errorf("%s of key %.200q in database %d", strings.ToUpper(c.Spec.Name), key, c.DB.Number))
			})
		}
		return c.Args
	}
	if c.Spec.Name == "json.mset" {
		recordDocuments(c)
		return nil
	}
	text, given := valkeyjson.PathOf(c.Args)
	path, _ := jsonpath.Compile(text, jsondoc.Free) // the edit has compiled it
	if !repeatable(c, path) {
		recordEffect(c, to, path)
		return nil
	}
	words := slices.Clone(c.Args)
	if given {
		words[2] = path.PortableText()
	}
	return words
}

// keepsExpiry reports whether the command has replaced a whole document that expires.
func keepsExpiry(c *command.Call) bool {
	if c.Spec.Name != "json.set" && c.Spec.Name != "json.mset" {
		return false
	}
	for i := 1; i+2 < len(c.Args); i += 3 {
		if path := string(c.Args[i+1]); path != "$" && path != "." {
			continue
		}
		if it := effect.InEcho(c, c.Args[i]).Next; it != (keyspace.Item{}) && it.Expiry() != 0 {
			return true
		}
	}
	return false
}

// repeatable reports whether an edit has exactly the same result in both modules.
func repeatable(c *command.Call, path *jsonpath.Path) bool {
	switch name := c.Spec.Name; {
	case name == "json.numincrby", name == "json.set" && path.IsRoot():
		return false
	case name == "json.arrinsert" && c.FromValkey && bytes.HasPrefix(c.Args[3], []byte("-")):
		return false
	}
	return valkeyjson.Agree(c.Args)
}

// recordDocuments records each document of JSON.MSET once, because its edits may overlap.
func recordDocuments(c *command.Call) {
	seen := map[string]bool{}
	for i := 1; i < len(c.Args) && c.Going(); i += 3 {
		if key := c.Args[i]; !seen[string(key)] {
			seen[string(key)] = true
			recordEffect(c, effect.InEcho(c, key), new(jsonpath.Path))
		}
	}
}

// recordEffect records the value at the longest beginning of a path that still names the same value.
func recordEffect(c *command.Call, to *effect.Change, path *jsonpath.Path) {
	if to.Next == (keyspace.Item{}) {
		to.Command("DEL", to.Key)
		return
	}
	// These may delete the value of the longest beginning, and another element then has its index.
	mayBeGone := c.FromValkey && !path.IsPortable() || c.Spec.Name == "json.merge" && string(bytes.TrimSpace(c.Args[3])) == "null"
	root := jsondoc.Root(to.Next.Entries(), feedBudget{to})
	for prefix := range path.PortablePrefixes() {
		if mayBeGone && !prefix.IsRoot() {
			mayBeGone = false
			continue
		}
		text := jsondoc.NewPrinter(jsondoc.Style{}, feedBudget{to})
		prefix.Each(root, func(n jsondoc.Node) bool {
			text.Value(n)
			return false
		})
		if text.Len() == 0 {
			continue
		}
		recordSet(to, prefix.PortableText(), text)
		switch expiry := to.Next.Expiry(); {
		case !prefix.IsRoot():
		case expiry != 0: // Valkey has dropped it
			to.Command("PEXPIREAT", to.Key, effect.Decimal(to.Date(expiry)))
		case c.FromValkey: // Redis has kept it
			to.Command("PERSIST", to.Key)
		}
		return
	}
}

func recordSet(to *effect.Change, path []byte, text *jsondoc.Printer) {
	to.Begin("JSON.SET", 3)
	to.Word(to.Key)
	to.Text(string(path))
	to.BeginWord(text.Len())
	for part := range text.Parts() {
		to.Part(part)
	}
	to.EndWord()
}

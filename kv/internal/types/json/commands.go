package json

import (
	"diskv/internal/data/jsonpath"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
)

const (
	reads   = command.ReadOnly
	shrinks = command.Write
	grows   = command.Write | command.DenyOOM

	perMatch = "O(log(N)) for each match, where N is the size of the document"
	perValue = "O(M) for each match, where M is the size of the value"
)

var (
	readKey = command.OneKey("RO access")
	editKey = command.OneKey("RW access update")
)

var commands = specs([]command.Entry{
	{Name: "json.arrappend", Arity: -4, Flags: grows, Keys: editKey, Run: arrayAppend, Reply: command.OneValue,
		Syntax: "@key path value...", Since: "1.0.0", Complexity: perMatch, Summary: "Append values to arrays"},
	{Name: "json.arrindex", Arity: -4, Flags: reads, Keys: readKey, Run: arrayIndex, Reply: command.OneValue,
		Syntax: "@key path value [#start [#stop]]", Since: "1.0.0", Complexity: perValue, Summary: "Find the first index of a value in arrays"},
	{Name: "json.arrinsert", Arity: -5, Flags: grows, Keys: editKey, Run: arrayInsert, Reply: command.OneValue,
		Syntax: "@key path #index value...", Since: "1.0.0", Complexity: perMatch, Summary: "Insert values into arrays before an index"},
	{Name: "json.arrlen", Arity: -2, Flags: reads, Keys: readKey, Run: arrayLength, Reply: command.OneValue,
		Syntax: "@key [path]", Since: "1.0.0", Complexity: perMatch, Summary: "Return the lengths of arrays"},
	{Name: "json.arrpop", Arity: -2, Flags: shrinks | command.Pops, Keys: command.OneKey("RW access delete"), Run: arrayPop, Reply: command.OneValue,
		Syntax: "@key [path [#index]]", Since: "1.0.0", Complexity: perMatch, Summary: "Remove and return an element of arrays"},
	{Name: "json.arrtrim", Arity: 5, Flags: shrinks, Keys: command.OneKey("RW access delete"), Run: arrayTrim, Reply: command.OneValue,
		Syntax: "@key path #start #stop", Since: "1.0.0", Complexity: perValue, Summary: "Keep only a range of arrays"},
	{Name: "json.clear", Arity: -2, Flags: shrinks, Keys: editKey, Run: clearValues,
		Syntax: "@key [path]", Since: "2.0.0", Complexity: perValue, Summary: "Empty arrays and objects, and set numbers to 0"},
	{Name: "json.debug", Arity: -2, Since: "1.0.0", Complexity: "Depends on subcommand.", Summary: "Inspect documents", Subcommands: specs([]command.Entry{
		{Name: "help", Arity: 2, Flags: reads | command.ArityOnly, Run: debugHelp, Reply: command.OneValue,
			Since: "1.0.0", Complexity: "O(1)", Summary: "Describe the subcommands"},
		{Name: "memory", Arity: -3, Flags: reads, Keys: command.Keys{First: 2, Last: 2, Step: 1, Use: "RO"}, Run: debugMemory, Reply: command.OneValue,
			Syntax: "@key [path]", Since: "1.0.0", Complexity: perValue, Summary: "Return the bytes that values take"},
	})},
	{Name: "json.del", Arity: -2, Flags: shrinks, Keys: command.OneKey("RW delete"), Run: deleteValues,
		Syntax: "@key [path]", Since: "1.0.0", Complexity: perValue, Summary: "Delete values"},
	{Name: "json.forget", Arity: -2, Flags: shrinks, Keys: command.OneKey("RW delete"), Run: deleteValues,
		Syntax: "@key [path]", Since: "1.0.0", Complexity: perValue, Summary: "Delete values, like JSON.DEL"},
	{Name: "json.get", Arity: -2, Flags: reads, Keys: readKey, Run: get, Reply: command.OneValue,
		Syntax: "@key [INDENT:indent] [NEWLINE:newline] [SPACE:space] [path...]", Since: "1.0.0", Complexity: perValue, Summary: "Return values as JSON text"},
	{Name: "json.merge", Arity: 4, Flags: grows, Keys: command.OneKey("RW update"), Run: merge,
		Syntax: "@key path value", Since: "2.6.0", Complexity: perValue, Summary: "Apply a merge patch of RFC 7396 to values"},
	{Name: "json.mget", Arity: -3, Flags: reads | command.ArityOnly, Keys: command.Keys{First: 1, Last: -2, Step: 1, Use: "RO access"}, Run: getMany, Reply: command.ValuePerKey,
		Syntax: "@key... path", Since: "1.0.0", Complexity: perValue, Summary: "Return the values at a path of several documents"},
	{Name: "json.mset", Arity: -4, Flags: grows, Keys: command.Keys{First: 1, Last: -1, Step: 3, Use: "RW update"}, Run: setMany,
		Syntax: "(@key path value)...", Since: "2.6.0", Complexity: perValue, Summary: "Set values of several documents"},
	{Name: "json.numincrby", Arity: 4, Flags: grows, Keys: editKey, Run: increment, Reply: command.OneValue, ShapeOf: numbersShape,
		Syntax: "@key path %value", Since: "1.0.0", Complexity: perMatch, Summary: "Add to numbers"},
	{Name: "json.nummultby", Arity: 4, Flags: grows, Keys: editKey, Run: multiply, Reply: command.OneValue, ShapeOf: numbersShape,
		Syntax: "@key path %value", Since: "1.0.0", Complexity: perMatch, Summary: "Multiply numbers"},
	{Name: "json.numpowby", Arity: 4, Flags: grows, Keys: editKey, Run: raise, Reply: command.OneValue, ShapeOf: numbersShape,
		Syntax: "@key path %value", Since: "1.0.0", Complexity: perMatch, Summary: "Raise numbers to a power"},
	{Name: "json.objkeys", Arity: -2, Flags: reads, Keys: readKey, Run: objectKeys, Reply: command.ManyValues,
		Syntax: "@key [path]", Since: "1.0.0", Complexity: perValue, Summary: "Return the names in objects"},
	{Name: "json.objlen", Arity: -2, Flags: reads, Keys: readKey, Run: objectLength, Reply: command.OneValue,
		Syntax: "@key [path]", Since: "1.0.0", Complexity: perMatch, Summary: "Count the members of objects"},
	{Name: "json.resp", Arity: -2, Flags: reads, Keys: readKey, Run: asRESP, Reply: command.ManyValues,
		Syntax: "@key [path]", Since: "1.0.0", Complexity: perValue, Summary: "Return values as nested replies"},
	{Name: "json.set", Arity: -4, Flags: grows, Keys: command.OneKey("RW update"), Run: set,
		Syntax: "@key path value [NX|XX]", Since: "1.0.0", Complexity: perValue, Summary: "Create a document, or set values"},
	{Name: "json.strappend", Arity: -3, Flags: grows, Keys: editKey, Run: stringAppend, Reply: command.OneValue,
		Syntax: "@key [path] value", Since: "1.0.0", Complexity: perMatch, Summary: "Append to strings"},
	{Name: "json.strlen", Arity: -2, Flags: reads, Keys: readKey, Run: stringLength, Reply: command.OneValue,
		Syntax: "@key [path]", Since: "1.0.0", Complexity: perMatch, Summary: "Return the bytes of strings"},
	{Name: "json.toggle", Arity: 3, Flags: shrinks, Keys: editKey, Run: toggle, Reply: command.OneValue,
		Syntax: "@key path", Since: "2.0.0", Complexity: perMatch, Summary: "Invert Booleans"},
	{Name: "json.type", Arity: -2, Flags: reads, Keys: readKey, Run: kinds, Reply: command.OneValue, Shape: command.Unwrapped,
		Syntax: "@key [path]", Since: "1.0.0", Complexity: perMatch, Summary: "Return the types of values"},
})

// specs gives all commands their level. Each write gets the echo.
func specs(entries []command.Entry) []*command.Spec {
	for i := range entries {
		e := &entries[i]
		e.Level = release.Documents
		if e.Flags&command.Write != 0 {
			e.Echo = echo
		}
	}
	return command.Group("json", entries)
}

func numbersShape(args [][]byte) resp.Shape {
	if len(args) > 2 && jsonpath.IsLegacy(args[2]) {
		return resp.LastNumberAsText
	}
	return resp.NumbersAsText
}

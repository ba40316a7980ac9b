package handlers

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/kv"
)

func mapField(v resp.Value, name string) resp.Value {
	for i := 0; i < len(v.Elems); i += 2 {
		if string(v.Elems[i].Str) == name {
			return v.Elems[i+1]
		}
	}
	return resp.Value{}
}

// fewestWords returns the number of words that an argument of COMMAND DOCS needs, and whether
// it may have more.
func fewestWords(arg resp.Value) (fewest int, more bool) {
	kind, flags := string(mapField(arg, "type").Str), mapField(arg, "flags").Elems
	var parts []int
	for _, part := range mapField(arg, "arguments").Elems {
		n, open := fewestWords(part)
		parts, more, fewest = append(parts, n), more || open, fewest+n
	}
	switch {
	case kind == "oneof":
		fewest = slices.Min(parts)
		more = more || fewest < slices.Max(parts)
	case parts == nil:
		fewest = 1
	}
	if kind != "pure-token" && mapField(arg, "token").Kind != 0 {
		fewest++
	}
	if len(flags) > 0 && string(flags[0].Str) == "optional" {
		fewest = 0
	}
	return fewest, more || len(flags) > 0
}

// A new command needs its arguments in the Syntax of its kv.Spec.
func TestDocumentedArgumentsFitTheArity(t *testing.T) {
	check := func(name string, words int, spec *kv.Spec, docs resp.Value) {
		assert.NotEmpty(t, mapField(docs, "summary").Str, name)
		fewest, more := words, false
		for _, arg := range mapField(docs, "arguments").Elems {
			n, open := fewestWords(arg)
			fewest, more = fewest+n, more || open
		}
		if spec.Arity > 0 {
			assert.True(t, fewest == spec.Arity && !more, "%s has %d words", name, spec.Arity)
		} else if !slices.Contains(ignoreArguments, name) {
			assert.True(t, fewest >= -spec.Arity && (fewest > words || more), "%s has %d words or more", name, -spec.Arity)
		}
	}
	for _, spec := range slices.Concat(keyValueCommands.All(), shardmasterCommands.All()) {
		v, err := resp.NewReplyReader(bytes.NewReader(spec.AppendDocs(resp.AppendMap(nil, 1))), resp.ReplyOptions{}).ReadReply()
		require.NoError(t, err)
		docs := v.Elems[1]
		if len(spec.Subcommands) == 0 {
			check(spec.Name, 1, spec, docs)
		}
		for _, sub := range spec.Subcommands {
			name := spec.Name + "|" + sub.Name
			check(name, 2, sub, mapField(mapField(docs, "subcommands"), name))
		}
	}
}

// ignoreArguments lists the commands that take any arguments and use none.
var ignoreArguments = []string{"quit", "cluster|bumpepoch", "cluster|flushslots", "cluster|saveconfig"}

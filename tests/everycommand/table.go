package everycommand

import (
	"slices"
	"strings"

	"diskv/internal/redis/resp"
)

// command is an entry of a server's command table. Each subcommand is one.
type command struct {
	name       string // such as "get" or "xinfo stream"
	group      string
	flags      []string
	parameters []parameter
}

func (c *command) readOnly() bool { return slices.Contains(c.flags, "readonly") }
func (c *command) blocking() bool { return slices.Contains(c.flags, "blocking") }

// parameter is an entry of "arguments" in COMMAND DOCS.
type parameter struct {
	name, kind, token string
	flags             []string
	parts             []parameter
}

func (p *parameter) has(flag string) bool { return slices.Contains(p.flags, flag) }

// readTable returns the commands of a server, by name.
func readTable(c *client) []*command {
	flags := map[string][]string{}
	readFlags(c.must("COMMAND"), flags)
	all := readDocs(c.must("COMMAND", "DOCS"), flags)
	slices.SortFunc(all, func(a, b *command) int { return strings.Compare(a.name, b.name) })
	return all
}

func readFlags(infos resp.Value, flags map[string][]string) {
	const name, words, subcommands = 0, 2, 9
	for _, info := range infos.Elems {
		flags[string(info.Elems[name].Str)] = texts(info.Elems[words])
		readFlags(info.Elems[subcommands], flags)
	}
}

func readDocs(docs resp.Value, flags map[string][]string) (all []*command) {
	for name, doc := range fields(docs) {
		f := fields(doc)
		if subcommands, container := f["subcommands"]; container {
			all = append(all, readDocs(subcommands, flags)...)
			continue
		}
		all = append(all, &command{
			name: strings.ReplaceAll(name, "|", " "), group: string(f["group"].Str), flags: flags[name], parameters: readParameters(f["arguments"]),
		})
	}
	return all
}

func readParameters(list resp.Value) (all []parameter) {
	for _, v := range list.Elems {
		f := fields(v)
		all = append(all, parameter{
			name: string(f["name"].Str), kind: string(f["type"].Str), token: string(f["token"].Str),
			flags: texts(f["flags"]), parts: readParameters(f["arguments"]),
		})
	}
	return all
}

func fields(pairs resp.Value) map[string]resp.Value {
	all := map[string]resp.Value{}
	for pair := range slices.Chunk(pairs.Elems, 2) {
		all[string(pair[0].Str)] = pair[1]
	}
	return all
}

func texts(list resp.Value) (all []string) {
	for _, v := range list.Elems {
		all = append(all, string(v.Str))
	}
	return all
}

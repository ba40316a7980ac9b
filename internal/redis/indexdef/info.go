package indexdef

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"diskv/internal/redis/resp"
)

// The entries that diskv adds to FT.INFO, so that another diskv gets the exact definition.
const (
	WordsEntry   = "create_arguments"
	AliasesEntry = "aliases"
	TuningEntry  = "graph_tuning" // EF_RUNTIME and EPSILON of each HNSW field, which its attribute lacks as in Redis
)

// Info is a definition as a running server describes it. Its words keep the options that diskv is known to lack, so that FT.CREATE
// refuses them by name.
type Info struct {
	Definition
	// Obstacle is the reason why the reply does not determine an index. It is empty if it does.
	Obstacle string
	// Lost names the details that the words lack.
	Lost []string
	// HidesAliases means that the server may have further aliases.
	HidesAliases bool

	outline    []string // the words that every server reports alike
	details    []string // all options in one spelling; nil unless the server is a diskv
	ofDatabase bool     // the server has indexes in each database
}

// Resembles reports whether two definitions are equal in all that the FT.INFO of both servers shows. It ignores aliases.
func (i *Info) Resembles(other *Info) bool {
	if i.details != nil && other.details != nil {
		return slices.Equal(i.details, other.details)
	}
	return slices.Equal(i.Words, other.Words) || len(i.outline) > 0 && slices.Equal(i.outline, other.outline)
}

// Find returns the index with a name in a database, or nil.
func Find(all []Info, db int, name string) *Info {
	if at := slices.IndexFunc(all, func(i Info) bool { return i.DB == db && i.Name == name }); at >= 0 {
		return &all[at]
	}
	return nil
}

// ParseInfo reads the reply to FT.INFO of Redis, valkey-search or diskv, in RESP2.
func ParseInfo(db int, name string, reply resp.Value) Info {
	i, top := Info{Definition: Definition{DB: db, Name: name}}, entries(reply)
	if len(top["index_definition"].Elems) == 0 || len(top["attributes"].Elems) == 0 {
		i.Obstacle = "its FT.INFO has an unknown layout"
		return i
	}
	i.readKeys(entries(top["index_definition"]), text(top["language"]))
	i.readOptions(top)
	i.add("SCHEMA")
	for _, attribute := range top["attributes"].Elems {
		i.readField(attribute)
	}
	_, i.ofDatabase = top["backfill_in_progress"]
	if words, exact := top[WordsEntry]; exact {
		i.details = slices.Concat(i.Words, texts(top[TuningEntry]))
		i.Words, i.Aliases, i.Lost, i.ofDatabase = texts(words), sortedTexts(top[AliasesEntry]), nil, true
	}
	return i
}

func (i *Info) add(words ...string) {
	i.outline = append(i.outline, words...)
	i.addDetail(words...)
}

// addDetail adds words that some servers do not report, or report without having been given them.
func (i *Info) addDetail(words ...string) { i.Words = append(i.Words, words...) }

// addOption adds an option unless its value is empty or the usual one.
func (i *Info) addOption(option, value, usual string) {
	if value != "" && value != usual {
		i.add(option, value)
	}
}

func counted(option string, list []string) []string {
	return append([]string{option, strconv.Itoa(len(list))}, list...)
}

func (i *Info) readKeys(d table, language string) {
	kind := strings.ToUpper(d.take("key_type"))
	i.add("ON", kind)
	if prefixes := texts(d["prefixes"]); len(prefixes) > 0 && !slices.Contains(prefixes, "") {
		i.add(counted("PREFIX", prefixes)...)
	}
	i.addOption("FILTER", d.take("filter"), "")
	i.addOption("LANGUAGE", strings.ToLower(cmp.Or(d.take("default_language"), language)), "english")
	i.addOption("SCORE", number(d.take("default_score")), "1")
	for _, subject := range []string{"language", "score", "payload"} {
		option, field, usual := strings.ToUpper(subject)+"_FIELD", d.take(subject+"_field"), "__"+subject
		i.addOption(option, field, usual)
		if field == usual && kind == "HASH" {
			i.addDetail(option, field)
		}
	}
	if d.take("indexes_all") == "true" {
		i.add("INDEXALL", "ENABLE")
	}
	i.loseRest(d, "", "prefixes")
}

// The defaults that valkey-search reports like options. Its releases differ in the optional punctuation.
const (
	usualStopWords      = "a an and are as at be but by for if in into is it no not of on or such that the their then there these they this to was will with"
	usualPunctuation    = `,.<>{}[]"':;!@#$%^&*()-+=~`
	optionalPunctuation = `/\|?`
	usualStemSize       = "4"
)

func isUsualPunctuation(marks string) bool {
	return strings.Trim(marks, usualPunctuation+optionalPunctuation)+strings.Trim(usualPunctuation, marks) == ""
}

func (i *Info) readOptions(top table) {
	for _, option := range sortedTexts(top["index_options"]) {
		switch option {
		case "SKIPINITIALSCAN": // a copy cannot tell the older keys from the newer ones
		case "NOHL", "MAXTEXTFIELDS":
			i.addDetail(option)
		default:
			i.add(option)
		}
	}
	if top.take("with_offsets") == "0" {
		i.add("NOOFFSETS")
	}
	for _, entry := range []string{"stopwords_list", "stop_words"} {
		list, own := top[entry]
		words := texts(list)
		for at := range words {
			words[at] = strings.ToLower(words[at])
		}
		slices.Sort(words)
		if own && strings.Join(words, " ") != usualStopWords {
			i.add(counted("STOPWORDS", slices.Compact(words))...)
		}
	}
	if marks := top.take("punctuation"); !isUsualPunctuation(marks) {
		i.addOption("PUNCTUATION", marks, "")
	}
	i.addOption("MINSTEMSIZE", top.take("min_stem_size"), usualStemSize)
}

// fieldFlags are the options of a field without a value, in an order that FT.CREATE accepts.
var fieldFlags = strings.Fields("nostem casesensitive withsuffixtrie indexempty indexmissing sortable unf noindex")

// fieldEntries are the other known entries of an attribute.
var fieldEntries = strings.Fields("identifier attribute type weight separator phonetic coord_system index algorithm name data_type dim dimensions " +
	"distance_metric m ef_construction ef_runtime epsilon size capacity block_size user_indexed_memory")

func isFlag(name string) bool { return slices.Contains(fieldFlags, strings.ReplaceAll(name, "_", "")) }

// flatten adds the entries of an attribute. Redis has its flags as single words. valkey-search gives them the value 0 or 1, and nests
// the parameters of a vector.
func (t table) flatten(rest []resp.Value) {
	known := func(name string) bool { return isFlag(name) || slices.Contains(fieldEntries, name) }
	for len(rest) > 0 {
		name, value := strings.ToLower(text(rest[0])), resp.Value{Str: []byte("1")}
		rest = rest[1:]
		if len(rest) > 0 {
			next := strings.ToLower(text(rest[0]))
			if next == "0" || next == "1" || !isFlag(name) && (known(name) || !known(next)) {
				value, rest = rest[0], rest[1:]
			}
		}
		switch {
		case isFlag(name):
			t[strings.ReplaceAll(name, "_", "")] = value
		case value.Kind == resp.KindArray:
			t.flatten(value.Elems)
		default:
			t[name] = value
		}
	}
}

func (i *Info) readField(attribute resp.Value) {
	f := table{}
	f.flatten(attribute.Elems)
	path, kind := f.take("identifier"), strings.ToUpper(f.take("type"))
	name := cmp.Or(f.take("attribute"), path)
	i.add(path)
	if name != path {
		i.add("AS", name)
	}
	i.add(kind)
	if kind == "VECTOR" {
		i.readVector(name, f)
	}
	i.addOption("WEIGHT", number(f.take("weight")), "1")
	i.addOption("SEPARATOR", f.take("separator"), "\x00")
	i.addOption("PHONETIC", f.take("phonetic"), "")
	for _, flag := range fieldFlags {
		switch value := f.take(flag); {
		case value != "1":
		case flag == "unf":
			i.addDetail("UNF")
		default:
			i.add(strings.ToUpper(flag))
		}
	}
	i.loseRest(f, fmt.Sprintf(" of the field %.64q", name), fieldEntries...)
}

func (i *Info) readVector(name string, f table) {
	algorithm := strings.ToUpper(cmp.Or(f.take("algorithm"), f.take("name")))
	words := []string{
		"TYPE", strings.ToUpper(f.take("data_type")), "DIM", cmp.Or(f.take("dim"), f.take("dimensions")),
		"DISTANCE_METRIC", strings.ToUpper(f.take("distance_metric")),
	}
	if algorithm == "" || slices.Contains(words, "") {
		i.Obstacle = fmt.Sprintf("its FT.INFO lacks the parameters of the vector field %.64q, as before RediSearch 2.8", name)
	}
	optional := func(entries ...string) {
		for _, entry := range entries {
			if value := f.take(entry); value != "" && algorithm == "HNSW" {
				words = append(words, strings.ToUpper(entry), value)
			}
		}
	}
	optional("m", "ef_construction")
	i.outline = append(i.outline, counted(algorithm, words)...)
	optional("ef_runtime", "epsilon")
	i.addDetail(counted(algorithm, words)...)
}

// loseRest names the entries that nobody has taken. They may be options of a later release, or mere statistics.
func (i *Info) loseRest(t table, owner string, except ...string) {
	for _, name := range slices.Sorted(maps.Keys(t)) {
		if !slices.Contains(except, name) {
			i.Lost = append(i.Lost, fmt.Sprintf("the unknown property %.64q%s is left out", name, owner))
		}
	}
}

// table has the entries of a reply, by their names in lower case.
type table map[string]resp.Value

func entries(v resp.Value) table {
	t := table{}
	for i := 0; i+1 < len(v.Elems); i += 2 {
		t[strings.ToLower(text(v.Elems[i]))] = v.Elems[i+1]
	}
	return t
}

// take removes an entry, and returns its text.
func (t table) take(name string) string {
	defer delete(t, name)
	return text(t[name])
}

func text(v resp.Value) string {
	if v.Kind == resp.KindInt {
		return strconv.FormatInt(v.Int, 10)
	}
	return string(v.Str)
}

func texts(v resp.Value) (all []string) {
	for _, e := range v.Elems {
		all = append(all, text(e))
	}
	return all
}

func sortedTexts(v resp.Value) []string { return slices.Sorted(slices.Values(texts(v))) }

// number gives a weight or a score the same digits, whatever precision the server has.
func number(s string) string {
	x, err := strconv.ParseFloat(s, 32)
	if err != nil {
		return s
	}
	return strconv.FormatFloat(x, 'f', -1, 32)
}

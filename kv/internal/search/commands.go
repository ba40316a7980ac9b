package search

import (
	"slices"
	"strings"

	"diskv/internal/quoted"
	"diskv/internal/redis/indexdef"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/search/schema"
	"diskv/kv/internal/work"
)

// Reader is the [command.Env] of a command that reads indexes, also on a view.
type Reader interface{ Indexes() Snapshot }

// Owner is the [command.Env] of a command that changes indexes.
type Owner interface {
	IndexSet() *Set
	// InTransaction reports whether the present command is one of several in a transaction.
	InTransaction() bool
}

// Each command of this package may depend on keys that it does not name.
const (
	reads   = command.ReadOnly | command.AllKeys
	changes = command.Write | command.AllKeys

	createSyntax = "index [ON:(HASH|JSON)] [PREFIX:(#count prefix...)] [FILTER:filter] [LANGUAGE:language] [LANGUAGE_FIELD:field] [SCORE:%score] " +
		"[SCORE_FIELD:field] [PAYLOAD_FIELD:field] [STOPWORDS:(#count [word...])] [SKIPINITIALSCAN] SCHEMA:(field [AS:attribute] (TEXT|TAG|NUMERIC|GEO|VECTOR) [option...])..."
	alterSyntax = "index SCHEMA ADD (field [AS:attribute] (TEXT|TAG|NUMERIC|GEO|VECTOR) [option...])..."
	querySyntax = " [VERBATIM] [TIMEOUT:#timeout] [SCORER:scorer] [PAYLOAD:payload] [PARAMS:(#count (name value)...)] [DIALECT:#dialect]"
)

// Commands are the commands of search. Those with IF in their names are the forms that Redis sends to its replicas, and succeed
// if their work is done already.
var Commands = command.Group("search", complete([]command.Entry{
	{Name: "ft.search", Arity: -3, Flags: reads, Run: search, Reply: command.ManyValues, Shape: command.Results,
		Syntax: "index query [NOCONTENT] [WITHSCORES] [WITHSORTKEYS] [INKEYS:(#count name...)] [INFIELDS:(#count attribute...)] " +
			"[RETURN:(#count attribute...)] [SUMMARIZE:([FIELDS:(#count attribute...)] [FRAGS:#num] [LEN:#words] [SEPARATOR:separator])] " +
			"[HIGHLIGHT:([FIELDS:(#count attribute...)] [TAGS:(open close)])] [SLOP:#slop] [INORDER] [SORTBY:(attribute [ASC|DESC])] [LIMIT:(#offset #num)]" + querySyntax,
		Complexity: "O(N) where N is the number of matches.", Summary: "Find the keys of an index that match a query"},
	{Name: "ft.aggregate", Arity: -3, Flags: reads, Run: aggregation, Reply: command.ManyValues, Shape: command.Results,
		Syntax: "index query [LOAD:(#count attribute...)] [GROUPBY:(#count property... [REDUCE:(function #count arg... [AS:name])+])+] " +
			"[SORTBY:(#count property... [MAX:#num])] [APPLY:(expression AS:name)+] [FILTER:filter+] [LIMIT:(#offset #num)] [ADDSCORES] " +
			"[WITHCURSOR:([COUNT:#count] [MAXIDLE:#time])]" + querySyntax,
		Complexity: "O(N) where N is the number of matches.", Summary: "Group, compute and sort the matches of a query"},
	{Name: "ft.cursor", Arity: -4, Flags: reads, Run: useCursor, Reply: command.ManyValues, ShapeOf: cursorShape, Syntax: "(READ|DEL|GC) index #cursor [COUNT:#count]",
		Summary: "Read the next rows of an aggregation, or end it"},
	{Name: "ft.explain", Arity: -3, Flags: reads, Run: explain, Reply: command.ManyValues, Syntax: "index query" + querySyntax, Summary: "Show the tree of a query"},
	{Name: "ft.explaincli", Arity: -3, Flags: reads, Run: explainInLines, Reply: command.ManyValues, Syntax: "index query" + querySyntax,
		Summary: "Show the tree of a query as a list of lines"},
	{Name: "ft.info", Arity: 2, Flags: reads, Run: info, Reply: command.OneValue, Shape: command.InlineFlags, Syntax: "index", Summary: "Describe an index"},
	{Name: "ft._list", Arity: 1, Flags: reads, Run: list, Reply: command.OneValue, Summary: "List the indexes of the selected database"},
	{Name: "ft.tagvals", Arity: 3, Flags: reads | command.InDangerous, Run: tagValues, Reply: command.ManyValues, Syntax: "index attribute",
		Complexity: "O(N) where N is the number of tags.", Summary: "List the different tags of a field"},
	{Name: "ft.get", Arity: 3, Flags: reads, Keys: command.Keys{First: 2, Last: 2, Step: 1, Use: "RO access"}, Run: getKeys, Reply: command.ManyValues,
		Syntax: "index key", Complexity: "O(N) where N is the number of fields.", Summary: "Return a hash of an index"},
	{Name: "ft.mget", Arity: -3, Flags: reads, Keys: command.Keys{First: 2, Last: -1, Step: 1, Use: "RO access"}, Run: getKeys, Reply: command.ManyValues,
		Syntax: "index key...", Complexity: "O(N) where N is the number of fields.", Summary: "Return hashes of an index"},
	{Name: "ft.config", Arity: -3, Flags: reads, Run: config, Reply: command.OneValue, Shape: command.StreamPairs, Syntax: "(GET|SET) option [value]",
		Summary: "Read the fixed options of search"},

	{Name: "ft.create", Arity: -2, Flags: changes | command.DenyOOM, Run: create, Syntax: createSyntax, Summary: "Create an index"},
	{Name: "ft._createifnx", Arity: -2, Flags: changes | command.DenyOOM, Run: create, Syntax: createSyntax, Summary: "Create an index unless it exists"},
	{Name: "ft.alter", Arity: -5, Flags: changes | command.DenyOOM, Run: alter, Syntax: alterSyntax, Summary: "Add fields to an index"},
	{Name: "ft._alterifnx", Arity: -5, Flags: changes | command.DenyOOM, Run: alter, Syntax: alterSyntax, Summary: "Add fields to an index unless it has them"},
	{Name: "ft.dropindex", Arity: -2, Flags: changes | command.InDangerous, Run: dropIndex, Syntax: "index [DD]",
		Complexity: "O(1), or O(N) with the keys.", Summary: "Remove an index, and with DD its keys"},
	{Name: "ft._dropindexifx", Arity: -2, Flags: changes | command.InDangerous, Run: dropIndex, Syntax: "index [DD]", Summary: "Remove an index if it exists"},
	{Name: "ft.drop", Arity: -2, Flags: changes | command.InDangerous, Run: dropWithKeys, Syntax: "index [KEEPDOCS]",
		Complexity: "O(N), or O(1) without the keys.", Summary: "Remove an index and its keys"},
	{Name: "ft._dropifx", Arity: -2, Flags: changes | command.InDangerous, Run: dropWithKeys, Syntax: "index [KEEPDOCS]", Summary: "Remove an index and its keys if it exists"},
	{Name: "ft.del", Arity: -3, Flags: changes, Keys: command.Keys{First: 2, Last: 2, Step: 1, Use: "RM delete"}, Run: deleteKey, Syntax: "index key [DD]",
		Summary: "Delete a key, and so take it out of an index"},
	{Name: "ft.aliasadd", Arity: 3, Flags: changes | command.DenyOOM, Run: setAlias, Syntax: "alias index", Summary: "Give an index another name"},
	{Name: "ft._aliasaddifnx", Arity: 3, Flags: changes | command.DenyOOM, Run: setAlias, Syntax: "alias index", Summary: "Add an alias unless it exists"},
	{Name: "ft.aliasupdate", Arity: 3, Flags: changes | command.DenyOOM, Run: setAlias, Syntax: "alias index", Summary: "Add an alias, or move it to another index"},
	{Name: "ft.aliasdel", Arity: 2, Flags: changes, Run: deleteAlias, Syntax: "alias", Summary: "Remove an alias"},
	{Name: "ft._aliasdelifx", Arity: 2, Flags: changes, Run: deleteAlias, Syntax: "alias", Summary: "Remove an alias if it exists"},
}))

// complete adds the properties that all commands share.
func complete(entries []command.Entry) []command.Entry {
	for i := range entries {
		e := &entries[i]
		e.Level, e.Since = release.Indexes, "8.0.0"
		if e.Complexity == "" {
			e.Complexity = "O(1)"
		}
	}
	return entries
}

// The errors that libraries compare, in the words of Redis.
const (
	errUnknownIndex = "Unknown index name"
	errIndexExists  = "Index already exists"
	errAliasExists  = "Alias already exists"
	errUnknownAlias = "Alias does not exist"
)

const errSharded = "ERR search is not supported in a sharded cluster, because an index would see only the keys of one group: keep indexed keys in a plain group"

// parseWork is the price of a byte of a definition, a query or an expression, and parseMemory its working memory.
const parseWork, parseMemory = 64, 64

// begin reports whether a command may go on to the state.
func begin(c *command.Call) bool {
	if !c.Checking() && c.Env.Sharded() {
		c.Fail(errSharded)
	}
	return !c.Checking() && !c.Env.Sharded() && c.Spend(work.Key+work.Step*len(c.Env.(Reader).Indexes())+len(c.Args[min(1, len(c.Args)-1)]))
}

func failed(c *command.Call, err error) bool {
	if err != nil {
		c.Fail("ERR " + quoted.At(c.Level, err))
	}
	return err != nil
}

// already answers a command whose work is done already.
func already(c *command.Call, refusal string) {
	if strings.HasPrefix(c.Spec.Name, "ft._") {
		c.OK()
	} else {
		c.Fail(refusal)
	}
}

// changeSet returns the indexes for a change of a definition.
func changeSet(c *command.Call) *Set {
	s := c.Env.(Owner).IndexSet()
	s.watch(c.Space)
	s.change()
	c.Space.Journal.Changes++
	c.Space.AddEffect(keyspace.Checksum([]byte(c.Spec.Name), c.Args[1]))
	return s
}

func validName(c *command.Call) bool {
	if len(c.Args[1]) > maxName {
		c.Fail("ERR the name of an index has at most 1024 bytes")
	}
	return len(c.Args[1]) <= maxName
}

// create implements FT.CREATE index ... SCHEMA ...
func create(c *command.Call) {
	if !validName(c) || !c.Checking() && !c.Spend(parseWork*min(schema.Size(c.Args), schema.MaxBytes)) {
		return
	}
	if c.Checking() { // no budget would pay for the paths
		_, err := schema.Parse(c.Args[2:])
		failed(c, err)
		return
	}
	e, err := define(c.Level, 0, string(c.Args[1]), c.Args[2:], c.Space.Slot, c.Budget)
	if failed(c, err) || !begin(c) {
		return
	}
	switch all := c.Env.(Reader).Indexes(); {
	case all.find(c.DB.Number, e.name) >= 0:
		already(c, errIndexExists)
	case len(all) == maxIndexes:
		c.Fail("ERR a group has at most 1024 indexes: drop one, or let one index serve several prefixes")
	default:
		e.db, e.owned = c.DB.Number, true
		s := changeSet(c)
		at, _ := s.list.search(e.db, e.name)
		s.list = slices.Insert(s.list, at, e)
		s.record(e, indexdef.Create, e.name, c.Args[2:]...)
		firstScan(c, s, at)
	}
}

// firstScan lets a new definition read a small database at once.
func firstScan(c *command.Call, s *Set, at int) {
	s.own(at).index.DocumentMemory = s.scanLimits().Document
	allowance := firstStep
	if len(s.list[at].stages) > 0 { // an application is using the index
		allowance = firstAlterStep
		s.wrote = true
	}
	s.step(at, c.Budget, min(allowance, c.Budget.Left/4))
	c.OK()
}

// alter implements FT.ALTER index SCHEMA ADD field ...
func alter(c *command.Call) {
	w := schema.NewWords(c.Args[2:])
	if w.Take("SKIPINITIALSCAN") {
		w.Lacks("SKIPINITIALSCAN in FT.ALTER")
	} else if !w.Take("SCHEMA") || !w.Take("ADD") {
		w.Failf("expected SCHEMA ADD after the name of the index")
	}
	if failed(c, w.Err()) || !begin(c) {
		return
	}
	all := c.Env.(Reader).Indexes()
	at := all.find(c.DB.Number, string(c.Args[1]))
	if at < 0 {
		c.Fail(errUnknownIndex)
		return
	}
	old := all[at]
	if !c.Spend(2 * parseWork * (int(old.bytes) + min(schema.Size(c.Args), schema.MaxBytes))) {
		return
	}
	def, err := old.index.Def.Extend(c.Args[4:])
	if err != nil && strings.HasPrefix(err.Error(), "Duplicate") {
		already(c, "ERR "+quoted.At(c.Level, err))
		return
	}
	if failed(c, err) {
		return
	}
	e, err := newEntry(old.db, old.name, def, c.Space.Slot, c.Budget)
	if !failed(c, err) {
		s := changeSet(c)
		if s.incremental() {
			e.inherit(old)
		}
		e.aliases, e.owned, s.list[at] = old.aliases, true, e
		s.record(e, indexdef.Alter, e.name, c.Args[2:]...)
		firstScan(c, s, at)
	}
}

// setAlias implements FT.ALIASADD and FT.ALIASUPDATE alias index.
func setAlias(c *command.Call) {
	if !validName(c) || !begin(c) {
		return
	}
	all, alias := c.Env.(Reader).Indexes(), string(c.Args[1])
	at, found := all.search(c.DB.Number, string(c.Args[2]))
	_, isIndex := all.search(c.DB.Number, alias)
	switch from := all.aliased(c.DB.Number, alias); {
	case !found:
		c.Fail(errUnknownIndex + " (or name is an alias itself)")
	case isIndex:
		c.Fail("ERR an index has that name: choose another alias")
	case from >= 0 && c.Spec.Name != "ft.aliasupdate":
		already(c, errAliasExists)
	case from != at && len(all[at].aliases) == maxAliases:
		c.Fail("ERR an index has at most 64 aliases: remove one with FT.ALIASDEL")
	default:
		s := changeSet(c)
		if from >= 0 {
			s.own(from).removeAlias(alias)
		}
		e := s.own(at)
		e.aliases = slices.Sorted(slices.Values(append(slices.Clone(e.aliases), alias)))
		s.record(e, indexdef.SetAlias, alias, c.Args[2])
		c.OK()
	}
}

func (e *entry) removeAlias(alias string) {
	e.aliases = slices.DeleteFunc(slices.Clone(e.aliases), func(other string) bool { return other == alias })
}

// deleteAlias implements FT.ALIASDEL alias.
func deleteAlias(c *command.Call) {
	if !begin(c) {
		return
	}
	if at := c.Env.(Reader).Indexes().aliased(c.DB.Number, string(c.Args[1])); at < 0 {
		already(c, errUnknownAlias)
	} else {
		s := changeSet(c)
		s.own(at).removeAlias(string(c.Args[1]))
		s.record(s.list[at], indexdef.DeleteAlias, string(c.Args[1]))
		c.OK()
	}
}

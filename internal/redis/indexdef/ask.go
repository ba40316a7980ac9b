package indexdef

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"diskv/internal/redis/resp"
)

// Server sends a command to a database of a running server, in RESP2. A refusal, also that of the database, is a [resp.ErrorReply].
type Server func(db int, words ...string) (resp.Value, error)

// Permissions are the ACL rules for [Server.Indexes].
const Permissions = "+select +ft._list +ft.info ~*"

// AllDatabases selects the databases up to the first one that the server refuses.
const AllDatabases = -1

const maxDatabases = 256

// ErrNoSearch means that a server has no search.
var ErrNoSearch = errors.New("the server lacks FT._LIST")

var (
	noSearch = regexp.MustCompile(`(?i)unknown (sub)?command|unsupported|not (supported|implemented)|feature level`)
	noIndex  = regexp.MustCompile(`(?i)unknown index|no such index|not found`)
)

// HasModule reports whether the text of INFO lists the search module.
func HasModule(info string) bool { return strings.Contains(info, "module:name=search,") }

// refusal returns the text of an error reply, and is empty for any other error.
func refusal(err error) resp.ErrorReply {
	reply, _ := errors.AsType[resp.ErrorReply](err)
	return reply
}

// Indexes returns the indexes of one database or of all, by database and name.
func (ask Server) Indexes(only int) (all []Info, _ error) {
	first := max(only, 0)
	for db := first; db == first || only == AllDatabases && db < maxDatabases; db++ {
		names, err := ask(db, "FT._LIST")
		switch {
		case db > 0 && refusal(err).Code() == "ERR":
			return all, nil
		case noSearch.MatchString(string(refusal(err))):
			return nil, ErrNoSearch
		case err != nil:
			return nil, fmt.Errorf("FT._LIST: %w", err)
		}
		some, err := ask.describe(db, sortedTexts(names))
		switch {
		case err != nil:
			return nil, err
		case len(some) == 0 || some[0].ofDatabase:
			all = append(all, some...)
		case db == 0: // Redis has indexes only there, but lists them everywhere
			return some, nil
		default:
			return all, nil
		}
	}
	return all, nil
}

func (ask Server) describe(db int, names []string) (all []Info, _ error) {
	for _, name := range names {
		reply, err := ask(db, "FT.INFO", name)
		if noIndex.MatchString(string(refusal(err))) {
			continue // it has just been dropped
		}
		i := ParseInfo(db, name, reply)
		if err == nil && !i.ofDatabase {
			err = ask.complete(&i)
		}
		if err != nil {
			return nil, fmt.Errorf("FT.INFO of %v: %w", i, err)
		}
		all = append(all, i)
	}
	return all, nil
}

// complete adds the parts that Redis tells by other commands, if at all. It lists aliases from 8.10 on.
func (ask Server) complete(i *Info) error {
	aliases, err := ask(i.DB, "FT.ALIASLIST", i.Name)
	if err != nil && refusal(err) == "" {
		return err
	}
	i.Aliases, i.HidesAliases = sortedTexts(aliases), err != nil
	synonyms, err := ask(i.DB, "FT.SYNDUMP", i.Name)
	if err != nil && refusal(err) == "" {
		return err
	}
	if len(synonyms.Elems) > 0 {
		i.Lost = append(i.Lost, "its synonyms are left out, because diskv has none")
	}
	return nil
}

// HiddenAliases is the note for a source that has an index with [Info.HidesAliases].
const HiddenAliases = "the source does not list the aliases of its indexes: if you use any, repeat FT.ALIASUPDATE at the side that takes writes, after the copy"

// FindAliases gives the indexes that hide their aliases those of some known definitions, as far as the server confirms them.
func (ask Server) FindAliases(all []Info, known []Definition) error {
	for _, d := range known {
		hides := func(i Info) bool { return i.HidesAliases && i.DB == d.DB }
		if !slices.ContainsFunc(all, hides) {
			continue
		}
		for _, alias := range d.Aliases {
			reply, err := ask(d.DB, "FT.INFO", alias)
			if noIndex.MatchString(string(refusal(err))) {
				continue
			} else if err != nil {
				return fmt.Errorf("FT.INFO of the alias %.100q: %w", alias, err)
			}
			name := text(entries(reply)["index_name"])
			if at := slices.IndexFunc(all, func(i Info) bool { return hides(i) && i.Name == name }); at >= 0 && name != alias {
				all[at].Aliases = append(all[at].Aliases, alias)
				slices.Sort(all[at].Aliases)
			}
		}
	}
	return nil
}

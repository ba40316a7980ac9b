package command

import (
	"slices"

	"diskv/internal/redis/acl"
	"diskv/internal/redis/resp"
)

// OtherDatabases tells which databases a command uses beside the selected one. A user needs the
// permission for each.
type OtherDatabases uint8

// The kinds of such commands.
const (
	SelectsDatabase  OtherDatabases = 1 + iota // SELECT db
	SwapsDatabases                             // SWAPDB db db
	DatabaseAfterKey                           // MOVE key db ...
	DatabaseOption                             // COPY key key [DB db] ...
	AllDatabases
)

// Place is the selected database of a call, and the number of databases.
type Place struct{ DB, Databases int }

// parse returns the database that an argument names. The command itself refuses any other argument.
func (p Place) parse(arg []byte) (db int, ok bool) {
	n, ok := resp.ParseInt(arg)
	return int(n), ok && n >= 0 && n < int64(p.Databases)
}

// After returns the place of the command that follows a call of s.
func (p Place) After(s *Spec, args [][]byte) Place {
	if s.databases != SelectsDatabase {
		return p
	}
	if db, ok := p.parse(args[1]); ok {
		p.DB = db
	}
	return p
}

// needDatabases adds the databases of a call with the right number of arguments to its request,
// which already has the keys.
func (s *Spec) needDatabases(r *acl.Request, at Place, args [][]byte) {
	need := func(arg []byte) {
		if db, ok := at.parse(arg); ok && !slices.Contains(r.Databases, db) {
			r.Databases = append(r.Databases, db)
		}
	}
	r.DB, r.UsesDB = at.DB, len(r.Keys) > 0
	switch s.databases {
	case SelectsDatabase:
		need(args[1])
	case DatabaseAfterKey:
		need(args[2])
	case SwapsDatabases:
		need(args[1])
		need(args[2])
	case DatabaseOption:
		for i := 4; i < len(args); i++ {
			if Is(args[i-1], "DB") {
				need(args[i])
			}
		}
	case AllDatabases:
		r.AllDatabases = true
	default:
		r.UsesDB = r.UsesDB || slices.ContainsFunc(r.FormerCategories, func(c string) bool { return c == "@keyspace" || c == "@read" || c == "@write" })
	}
}

// Follower is a watcher of the space that keeps something for each database, even for one without keys.
type Follower interface {
	// Flushing precedes the flush of a database.
	Flushing(db uint8)
	// Swapping precedes the exchange of two databases.
	Swapping(a, b uint8)
}

// Followers yields the watchers that are followers.
func (c *Call) Followers(yield func(Follower) bool) {
	for _, w := range c.Space.Watchers() {
		if f, ok := w.(Follower); ok && !yield(f) {
			return
		}
	}
}

package inspect

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"diskv/datadir"
	"diskv/internal/redis/rdb"
	"diskv/kv"
	"diskv/paxos"
	"diskv/snapshot"
)

// WriteSnapshot writes the state to a snapshot file, which appears complete or not at all.
// Without genesis, the file equals a snapshot of the member. With genesis, it starts a new
// group.
//
// replace allows WriteSnapshot to replace an existing file. Without it, the error for an
// existing file matches fs.ErrExist.
func (r *Replayed) WriteSnapshot(file string, replace, genesis bool) (Snapshot, error) {
	h := snapshot.Header{
		Cluster: uint64(r.id.Cluster), Group: uint64(r.id.Group), Slot: r.Slot, Config: r.image.Config(),
		LogTime: r.logTime, WallOffset: r.wallOffset(), State: paxos.AppendHardState(nil, r.state), Level: uint16(r.level),
	}
	if genesis {
		if r.id.Service != paxos.ServicePlain || h.Config != 0 {
			return Snapshot{}, errors.New("--new-group: the other groups of a sharded cluster cannot go back to that point: use --resp")
		}
		size := r.id.Size
		if m := r.state.Members; m != nil {
			size = m.Voters.Size()
		}
		h.Cluster, h.State = datadir.NewGenesis(size, paxos.Slot(r.Slot))
		h.StateDigest = 1
		if image, ok := r.image.(*kv.Image); ok {
			image.EndFeed()
		}
	}
	info, err := snapshot.CreateAs(file, replace, h, r.image.Records)
	if err != nil {
		return Snapshot{}, err
	}
	return snapshotOf(info), nil
}

// Selection selects the keys to write. The zero Selection selects all of them.
type Selection struct {
	// Keys selects exact keys, and Prefixes the keys that begin with a prefix. If both are
	// empty, all keys, libraries of functions and indexes are selected.
	Keys, Prefixes []string
	// DB selects one database. Without it, each of Keys must exist in only one.
	DB *uint8
	// Missing keeps existing keys, libraries and indexes of the target.
	Missing bool
	// Now excludes keys that have expired by then. It is in milliseconds since the Unix
	// epoch.
	Now int64
}

func (s *Selection) all() bool { return len(s.Keys)+len(s.Prefixes) == 0 && s.DB == nil }

func (s *Selection) has(db uint8, key string) bool {
	if s.DB != nil && *s.DB != db {
		return false
	}
	return len(s.Keys)+len(s.Prefixes) == 0 || slices.Contains(s.Keys, key) ||
		slices.ContainsFunc(s.Prefixes, func(p string) bool { return strings.HasPrefix(key, p) })
}

// Written describes the output of WriteCommands.
type Written struct {
	Keys    int `json:"keys"`
	Expired int `json:"expired"` // alive at the moment, but expired since
	// Inconsistent describes the collections that were skipped for a fault.
	Inconsistent []string `json:"inconsistent,omitempty"`
	Libraries    int      `json:"libraries"`
	Indexes      int      `json:"indexes,omitempty"`
	// Omitted names the parts of the state that the commands lack. They always lack sessions.
	Omitted []string `json:"omitted,omitempty"`
}

var errNoKeys = errors.New("a shardmaster holds no keys: omit --resp to write a snapshot")

// WriteCommands writes the keys that clients could read at the moment. A string becomes one
// SET, and a collection several commands. A SELECT precedes the keys of each database after 0.
// The libraries of functions and the indexes come first, unless s names keys.
//
// Sessions, users, settings and cached scripts are omitted. Keys on their way to another
// group are excluded, because that group has them.
func (r *Replayed) WriteCommands(w io.Writer, s Selection) (Written, error) {
	var out Written
	if r.id.Service == paxos.ServiceShardmaster {
		return out, errNoKeys
	}
	if err := r.checkDatabases(&s); err != nil {
		return out, err
	}
	commands := rebuilder{out: w, missing: s.Missing}
	if image, ok := r.image.(*kv.Image); ok {
		out.Omitted = omitted(image, &s)
		if s.all() {
			out.Libraries = commands.libraries(image.Libraries())
			out.Indexes = commands.indexes(image.Indexes())
		}
	}
	var selected uint8
	err := r.readableKeys(func(db uint8, it *kv.ImageItem) error {
		switch {
		case !s.has(db, string(it.Key)):
			return nil
		case r.expiredBy(it, s.Now):
			if !it.Continued {
				out.Expired++
			}
			return nil
		}
		if db != selected {
			commands.command("SELECT ?", db)
			selected = db
		}
		if it.Collection == nil {
			commands.string(it, it.ExpiryDate(r.wallOffset()))
		} else if err := it.Collection.Check(); err == nil {
			commands.collection(it, r.wallOffset())
		} else if it.Continued || it.Unfinished { // the other parts would make a shorter list
			return fmt.Errorf("list %.200q in database %d: %w", it.Key, db, err)
		} else {
			out.Inconsistent = append(out.Inconsistent, fmt.Sprintf("%v %.200q in database %d: %v", it.Type, it.Key, db, err))
			return commands.err
		}
		if !it.Unfinished {
			out.Keys++
		}
		return commands.err
	})
	return out, cmp.Or(err, commands.err)
}

// checkDatabases refuses a key whose name exists in several databases. Those usually belong to different applications, and
// the commands would overwrite the keys of all.
func (r *Replayed) checkDatabases(s *Selection) error {
	if s.DB != nil || len(s.Keys) == 0 {
		return nil
	}
	databases := make(map[string][]uint8)
	err := r.readableKeys(func(db uint8, it *kv.ImageItem) error {
		if !it.Continued && slices.Contains(s.Keys, string(it.Key)) && !r.expiredBy(it, s.Now) {
			databases[string(it.Key)] = append(databases[string(it.Key)], db)
		}
		return nil
	})
	for _, key := range s.Keys {
		if found := databases[key]; len(found) > 1 && err == nil {
			return fmt.Errorf("at slot %d the key %.200q exists in the databases %v, so nothing was written: choose one with --db", r.Slot, key, found)
		}
	}
	return err
}

// readableKeys visits the keys that clients could read at the moment, by database. A sealed list comes in parts.
func (r *Replayed) readableKeys(visit func(db uint8, it *kv.ImageItem) error) error {
	at := time.Unix(0, r.logTime).UnixMilli()
	own := true // the records so far are the group's own, not shards that move in or out
	reader := kv.ImageReader{SplitSealed: true}
	var db uint8
	return r.image.Records(func(b []byte) error {
		rec, err := reader.Read(b)
		if err != nil {
			return err
		}
		own = own && rec.Kind != "group"
		if !own {
			return nil
		}
		if rec.Kind == "database" {
			db = rec.DB
		}
		for i := range rec.Items {
			it := &rec.Items[i]
			if it.Expiry != 0 && it.Expiry <= at {
				continue
			}
			if err := visit(db, it); err != nil {
				return err
			}
		}
		return nil
	})
}

// expiredBy reports whether a key has expired by a date, in ms.
func (r *Replayed) expiredBy(it *kv.ImageItem, date int64) bool {
	return it.Expiry != 0 && it.ExpiryDate(r.wallOffset()) <= date
}

// WrittenRDB describes the output of WriteRDB.
type WrittenRDB struct {
	Bytes     int64  `json:"bytes"`
	Dialect   string `json:"dialect"`
	Libraries int    `json:"libraries"`
	Indexes   int    `json:"indexes,omitempty"` // only diskv reads them
	// Omitted names the parts of the state that the file lacks. It always lacks sessions.
	Omitted []string `json:"omitted,omitempty"`
}

// WriteRDB writes the keys and the libraries as a file of Redis. It has the same parts as the
// output of [Replayed.WriteCommands], and also the keys that have expired since. dialect is a value
// of the setting rdb-dialect. No other output may follow it.
func (r *Replayed) WriteRDB(w io.Writer, dialect string) (WrittenRDB, error) {
	image, ok := r.image.(*kv.Image)
	if !ok {
		return WrittenRDB{}, errors.New("a shardmaster holds no keys: omit --rdb to write a snapshot")
	}
	d := slices.Index(rdb.DialectNames, dialect)
	if d < 0 {
		return WrittenRDB{}, fmt.Errorf("unknown dialect %q", dialect)
	}
	file, err := image.RDB(kv.RDBOptions{Dialect: rdb.Dialect(d)})
	if err != nil {
		return WrittenRDB{}, fmt.Errorf("%w: omit --dialect, or use %v", err, rdb.Valkey9)
	}
	out := WrittenRDB{Dialect: file.Dialect().String(), Libraries: len(image.Libraries()), Indexes: len(image.Indexes()), Omitted: omitted(image, &Selection{})}
	out.Bytes, err = file.WriteTo(w)
	return out, err
}

// omitted names the parts of a state that WriteCommands does not write, apart from sessions.
func omitted(image *kv.Image, s *Selection) (parts []string) {
	condition := " (only without --key and --prefix)"
	if s.DB != nil {
		condition = " (only without --db, --key and --prefix)"
	}
	if !s.all() && len(image.Libraries()) > 0 {
		parts = append(parts, "function libraries"+condition)
	}
	if !s.all() && len(image.Indexes()) > 0 {
		parts = append(parts, "indexes"+condition)
	}
	if image.Scripts() > 0 {
		parts = append(parts, "cached scripts")
	}
	if image.HasUsers() {
		parts = append(parts, "users")
	}
	if names := image.ChangedSettings(); len(names) > 0 {
		parts = append(parts, "settings ("+strings.Join(names, ", ")+")")
	}
	return parts
}

// ExpiredNote describes the number of expired keys, for the end of a message about the written
// ones. It is empty if there are none.
func (w Written) ExpiredNote() string {
	if w.Expired == 0 {
		return ""
	}
	return fmt.Sprintf(" (%d skipped as expired)", w.Expired)
}

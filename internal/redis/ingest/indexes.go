package ingest

import (
	"fmt"

	"diskv/internal/redis/indexdef"
	"diskv/internal/redis/rdb"
)

// moduleNote describes the data of a module outside of keys. The search modules of Redis and Valkey write some even without
// an index, but then no string.
func moduleNote(r *rdb.Record) Note {
	n := Note{Offset: r.Offset, Text: fmt.Sprintf("the data of module type %s outside of keys is left out", r.Key)}
	if name := string(r.Key); r.HasStrings && (name == "ft_index0" || name == "Vk-Search") {
		n.Omitted, n.UnreadIndexes = true, true
		n.Text = fmt.Sprintf("the file has search indexes in a private format (%s): repeat their FT.CREATE, or import from the running server", name)
	}
	return n
}

// IndexObstacle returns the reason why the target can have no index in a database, or "".
func (o Options) IndexObstacle(db int) string {
	if o.Databases > 0 && db >= o.Databases {
		return fmt.Sprintf("the target has only %d databases (--databases)", o.Databases)
	}
	return ""
}

// addIndex converts an [indexdef.AuxField].
func (c *Converter) addIndex(r *rdb.Record) error {
	d, err := indexdef.Decode(r.Text)
	if err != nil {
		return &rdb.FileError{Offset: r.Offset, Err: err}
	}
	if obstacle := c.filter.IndexObstacle(d.DB); obstacle != "" {
		return c.to.Note(Note{Offset: r.Offset, Text: fmt.Sprintf("%v is left out: %s", d, obstacle)})
	}
	return Define(d, c.to)
}

// Define passes the commands that create an index to a receiver.
func Define(d indexdef.Definition, to Receiver) error {
	for _, args := range d.Commands() {
		if err := to.Command(d.DB, args); err != nil {
			return err
		}
	}
	return nil
}

package importer

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"diskv/cmd/diskvctl/internal/remote"
	"diskv/internal/redis/indexdef"
	"diskv/internal/redis/ingest"
	"diskv/internal/redis/rdb"
	"diskv/kv"
)

// readIndexes passes on the indexes of a running server. They precede the keys, so that a check counts their memory.
func readIndexes(s *remote.Server, to Sink) error {
	all, err := s.Indexes()
	if errors.Is(err, remote.ErrHiddenIndexes) {
		return to.Note(ingest.Note{Omitted: true, Text: err.Error()})
	}
	if slices.ContainsFunc(all, func(i indexdef.Info) bool { return i.HidesAliases }) {
		err = to.Note(ingest.Note{Text: indexdef.HiddenAliases})
	}
	for i := 0; i < len(all) && err == nil; i++ {
		err = to.Index(&all[i])
	}
	return err
}

// storedIndex imports an [indexdef.AuxField].
func (r *run) storedIndex(record *rdb.Record) error {
	d, err := indexdef.Decode(record.Text)
	if err != nil {
		return &rdb.FileError{Offset: record.Offset, Err: err}
	}
	return r.index(&indexdef.Info{Definition: d})
}

// index creates an index with its aliases, unless the target uses one of the names otherwise.
func (r *run) index(i *indexdef.Info) error {
	db, wanted := r.Only.place(i.DB)
	if !wanted {
		return nil
	}
	i = new(*i)
	i.DB = db
	note := func(text string, omitted bool) ingest.Note {
		return ingest.Note{DB: i.DB, Text: fmt.Sprintf("%v: %s", i, text), Omitted: omitted}
	}
	if obstacle := r.indexObstacle(i); obstacle != "" {
		return r.note(note(obstacle, true))
	}
	present, err := r.targetIndexes()
	if err != nil {
		return err
	}
	commands, conflict := planIndex(i, present)
	if conflict != "" && !r.Replace {
		r.found(Finding{Conflict: true, Note: note(conflict, false)})
		return nil
	}
	if err := r.createIndex(i, commands); isRefusal(err) {
		return r.note(note("diskv refuses it: "+err.Error(), true))
	} else if err != nil {
		return err
	}
	for _, detail := range i.Lost {
		r.found(Finding{Note: note(detail, false)})
	}
	r.count(&r.report.Indexes, 1)
	return nil
}

// indexObstacle returns the reason why the target cannot have an index, or "". So no refusal follows the drop of an old one.
func (r *run) indexObstacle(i *indexdef.Info) string {
	switch {
	case r.target != nil && r.target.sharded:
		return "a sharded cluster has no search, because an index would see only the keys of one group: import into a plain group"
	case i.Obstacle != "":
		return i.Obstacle + ": create it yourself with FT.CREATE"
	}
	sandbox := kv.NewSandbox(1)
	for _, args := range i.Commands() {
		if err := sandbox.Do(i.DB, args); err != nil {
			return err.Error()
		}
	}
	return r.filter.IndexObstacle(i.DB)
}

// planIndex returns the commands that create an index among the present ones, and describes what they would overwrite.
func planIndex(i *indexdef.Info, present []indexdef.Info) (commands [][][]byte, conflict string) {
	for _, old := range present {
		switch {
		case old.DB != i.DB:
		case old.Name == i.Name:
			if !old.Resembles(i) {
				commands, conflict = append(commands, indexdef.Command(indexdef.Drop, i.Name)), "the target has another definition"
			}
		case slices.Contains(i.Aliases, old.Name):
			commands = append(commands, indexdef.Command(indexdef.Drop, old.Name))
			conflict = fmt.Sprintf("the target has an index with the name of its alias %.100q", old.Name)
		case slices.Contains(old.Aliases, i.Name):
			commands, conflict = append(commands, indexdef.Command(indexdef.DeleteAlias, i.Name)), "the target has an alias of that name"
		case slices.ContainsFunc(i.Aliases, func(alias string) bool { return slices.Contains(old.Aliases, alias) }):
			conflict = fmt.Sprintf("the target has one of its aliases for the index %.100q", old.Name)
		}
	}
	return append(commands, i.Commands()...), conflict
}

func (r *run) createIndex(i *indexdef.Info, commands [][][]byte) error {
	if r.Check {
		err := r.gauge.add(i.DB, i.Commands()[0], false)
		largeErr := r.largeGauge.add(i.DB, i.Commands()[0], false)
		return cmp.Or(err, largeErr)
	}
	replies, err := r.target.write(r.ctx, i.DB, commands...)
	for _, reply := range replies {
		err = cmp.Or(err, reply.Err())
	}
	return err
}

// indexes returns the indexes of a target, which may be nil.
func (t *Target) indexes() ([]indexdef.Info, error) {
	if t == nil {
		return nil, nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.reader.Indexes()
}

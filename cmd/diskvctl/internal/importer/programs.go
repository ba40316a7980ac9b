package importer

import (
	"strings"

	"diskv/internal/redis/ingest"
	"diskv/internal/redis/rdb"
)

// libraryName returns the name in the first line of a source.
func libraryName(source string) string {
	line, _, _ := strings.Cut(source, "\n")
	for _, word := range strings.Fields(line) {
		if len(word) > len("name=") && strings.EqualFold(word[:len("name=")], "name=") {
			return strings.Trim(word[len("name="):], `"'`)
		}
	}
	return "without a name"
}

// library loads a library, unless the target has another one of that name.
func (r *run) library(source []byte) (err error) {
	if r.libraries == nil && r.target != nil {
		r.libraries, err = r.target.libraries()
		if err != nil {
			return err
		}
	}
	name := libraryName(string(source))
	old, exists := r.libraries[name]
	if exists && old != string(source) && !r.Replace {
		r.found(Finding{Library: name, Conflict: true, Note: ingest.Note{Text: "the target has different code"}})
		return nil
	}
	if old != string(source) {
		load := words("FUNCTION", "LOAD", "REPLACE", string(source))
		if r.Check {
			err = r.gauge.add(0, load, true)
		} else {
			err = r.target.broadcast(r.ctx, load)
			if err != nil && !isRefusal(err) {
				return err
			}
		}
	}
	if err != nil {
		r.found(Finding{Library: name, Note: ingest.Note{Omitted: true, Text: "diskv refuses it: " + err.Error()}})
		return nil
	}
	r.count(&r.report.Libraries, 1)
	return nil
}

// aux loads the cached scripts that Redis 4 to 6 keep in their files. Other facts are no data.
func (r *run) aux(record *rdb.Record) error {
	if string(record.Key) != "lua" || r.Check {
		return nil
	}
	err := r.target.broadcast(r.ctx, words("SCRIPT", "LOAD", string(record.Text)))
	if isRefusal(err) {
		return r.note(ingest.Note{Text: "a cached script is left out: " + err.Error()})
	}
	return err
}

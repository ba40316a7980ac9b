package admin

import (
	"strings"

	"diskv/server/node"
)

// infoSearch sums up the indexes of all databases, under the names of Redis.
func (s *Service) infoSearch(w *strings.Builder, _ node.Status) {
	all := s.Node.Indexes()
	var bytes int64
	var docs, failures, scanning int
	for _, ix := range all {
		bytes, docs, failures = bytes+ix.Bytes, docs+ix.Docs, failures+ix.Failures
		if ix.Progress < 1 {
			scanning++
		}
	}
	field(w, "search_number_of_indexes", len(all))
	field(w, "search_number_of_active_indexes_indexing", scanning)
	field(w, "search_total_num_docs_in_indexes", docs)
	field(w, "search_used_memory_indexes", bytes)
	field(w, "search_errors_indexing_failures", failures)
}

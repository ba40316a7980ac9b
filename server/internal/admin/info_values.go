package admin

import (
	"strings"

	"diskv/server/node"
)

// infoValues describes the setting values-on-disk, and the value files of this member.
func (s *Service) infoValues(w *strings.Builder, st *node.Status) {
	v := &st.Values
	field(w, "values_on_disk", boolInt(v.On))
	field(w, "values_sparable_bytes", v.Sparable)
	if !v.On && v.Files == 0 {
		return
	}
	field(w, "values_files", v.Files)
	field(w, "values_file_bytes", v.FileBytes)
	field(w, "values_garbage_bytes", v.Garbage())
	field(w, "values_cached_bytes", v.CachedBytes)
	field(w, "values_unspilled_bytes", v.Spillable-v.ColdBytes)
	field(w, "values_spilled_bytes", v.Spilled)
	field(w, "values_cleaned_bytes", v.Cleaned)
	field(w, "values_reads", v.Reads)
	field(w, "values_cold_reads", v.ColdReads)
	field(w, "values_damaged_files", v.DamagedFiles)
}

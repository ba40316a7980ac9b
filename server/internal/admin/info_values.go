package admin

import (
	"fmt"
	"strings"

	"diskv/internal/state/upstream"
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
	p50, p99 := s.Metrics.ColdReadLatency()
	field(w, "values_cold_read_p50_usec", p50.Microseconds())
	field(w, "values_cold_read_p99_usec", p99.Microseconds())
	field(w, "values_writes_wait", boolInt(v.WritesWait))
	field(w, "values_hung", boolInt(v.Hung))
	if v.Reloading {
		field(w, "values_reloading", 1)
	}
	if v.AcceptsBacklog {
		field(w, "values_accepts_backlog", 1)
	}
	if v.Salvaging {
		field(w, "values_salvaging", 1)
	}
	field(w, "values_damaged_files", v.DamagedFiles)
	field(w, "values_failed_reads", v.FailedReads)
	field(w, "values_repaired", v.Repaired)
	field(w, "values_failed_spills", v.FailedSpills)
	if st.Files.ValueDamage != "" {
		field(w, "values_damage", upstream.Line(st.Files.ValueDamage))
	}
	if len(v.LostKeys) > 0 {
		field(w, "values_lost_keys", quoteKeys(v.LostKeys, v.LostIn))
	}
	if len(v.MissingKeys) > 0 && st.Files.ValueDamage != "" {
		field(w, "values_missing_keys", quoteKeys(v.MissingKeys, v.MissingIn))
	}
	if v.SpillError != nil {
		field(w, "values_spill_error", upstream.Line(v.SpillError.Error()))
	}
}

// quoteKeys lists some keys. It names each database but the first, because an operator must not delete a sound key of the same name.
func quoteKeys(keys []string, databases []int) string {
	var words []string
	for i, key := range keys {
		words = append(words, fmt.Sprintf("%.200q", key))
		if i < len(databases) && databases[i] != 0 {
			words = append(words, fmt.Sprintf("(in database %d)", databases[i]))
		}
	}
	return strings.Join(words, " ")
}

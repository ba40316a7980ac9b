package admin

import (
	"fmt"
	"strings"

	"diskv/server/node"
)

// infoObstacles writes the fields about the obstacles of a resharding, if there are any, and of an upgrade.
func (s *Service) infoObstacles(w *strings.Builder, st *node.Status) {
	for i, m := range st.Misfits {
		prefix := "misfit_"
		if i > 0 {
			prefix = fmt.Sprintf("misfit%d_", i)
		}
		field(w, prefix+"shard", m.Shard)
		field(w, prefix+"group", m.To)
		field(w, prefix+"lacking_bytes", m.Lacking)
		field(w, prefix+"lacks_disk", boolInt(m.OfDisk))
	}
	if st.Starved {
		field(w, "frozen_shards_lack_memory", 1)
	}
	field(w, "keyspace_scope", scopeText(s.Router.View().ClusterScope))
}

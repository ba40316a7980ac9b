package kv

import (
	"bytes"
	"slices"
	"strings"

	"diskv/internal/data/datatype"
	"diskv/internal/redis/rdb"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
)

// A Redis without a module drops its data for a full copy, and then fails at the first key of that module. In the
// feed it skips the module's commands. Its handshake names no modules, and even Redis 8 may be built without them.
// So a replica gets such keys only if the setting replica-modules names their module.

var modulesSyntax = Syntax{parseModules, formatModules}

func parseModules(text []byte) (bits int64, refusal string) {
	wrong := "argument(s) must be among the modules " + formatModules(-1)
	if len(text) > maxSettingText {
		return 0, wrong
	}
	for name := range bytes.FieldsSeq(text) {
		i := slices.IndexFunc(datatype.Modules, func(m datatype.Module) bool { return strings.EqualFold(m.Name, string(name)) })
		if i < 0 {
			return 0, wrong
		}
		bits |= 1 << i
	}
	return bits, ""
}

func formatModules(bits int64) string {
	var names []string
	for i, m := range datatype.Modules {
		if bits&(1<<i) != 0 {
			names = append(names, m.Name)
		}
	}
	return strings.Join(names, " ")
}

// ReplicaModules returns the features of the modules in the setting replica-modules.
func (s *Store) ReplicaModules() rdb.Features { return replicaModules(&s.setup.settings) }

func replicaModules(s *command.Settings) (all rdb.Features) {
	for i, m := range datatype.Modules {
		if s.ReplicaModules&(1<<i) != 0 {
			all |= rdb.FeatureOfModule(m)
		}
	}
	return all
}

// firstOfModules returns the first key whose type has one of some features.
func (m *Image) firstOfModules(features rdb.Features) (by string, feature rdb.Features) {
	if features&(rdb.Documents|rdb.Filters) == 0 {
		return "", 0
	}
	by = m.firstItem(func(it keyspace.Item) bool {
		feature = rdb.FeatureOfType(uint8(it.Kind())) & features
		return feature != 0
	})
	return by, feature
}

//go:build !allcold

package spill

import "diskv/kv/internal/keyspace"

// AllCold reports a build for tests in which every value is cold; see make test-cold.
const AllCold = false

// Committed follows the changes of each command. Only that build needs it.
func (*Values) Committed(*keyspace.Space) {}

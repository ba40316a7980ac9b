//go:build !allcold

package spill

import "diskv/kv/internal/keyspace"

// Committed follows the changes of each command. Only the tests of make test-cold need it.
func (*Values) Committed(*keyspace.Space) {}

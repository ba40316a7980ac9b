package node

import "diskv/datadir"

// Shardmasters are the addresses that the shardmasters have named; the directory keeps them.
type Shardmasters = datadir.Shardmasters

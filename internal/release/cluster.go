package release

// SharedSetup gives the groups of a cluster one set of users and settings: each group keeps a ledger
// of their changes, and copies those of the others.
const SharedSetup = Third

// KeyspaceScope adds the setting keyspace-scope, which a conversion sets to cluster, and DISKV.SERVED.
const KeyspaceScope = Third

// BoundedChunks lets a source end a chunk after a number of entries. All members must cut a chunk alike, because its parts
// may come from different ones.
const BoundedChunks = Sixth

// NeighbouringShards lets a freeze take shards in the order of their numbers, and only large ones last. By size, the slot map
// of cluster clients had thousands of rows during a move.
const NeighbouringShards = Sixth

// MovingVictims lets a cache use its reserve for writes while all keys that it could evict are in moving shards. It refused
// the writes of its other shards meanwhile.
const MovingVictims = Sixth

// CallOff lets a target skip frozen batches, and their source serve those shards again. It adds the commands call off, thaw
// and seal, and their fields in images.
const CallOff = Sixth

// NoFlushDuringMoves refuses FLUSHALL and FLUSHDB in a script while shards arrive or leave. Their keys survived a flush of each group.
const NoFlushDuringMoves = Sixth

// LeavingAddresses adds DISKV.SHARDS READDRESS, by which a leaving group tells the shardmasters of its new members. Its shards could
// not move any more once the last old member was gone.
const LeavingAddresses = Sixth

// ClusterForward makes the option forward one for all groups of a cluster. The setting keyspace-scope stores it, so the two
// cannot disagree. A cluster rises to this level only when they agree.
const ClusterForward = Eighth

// NoSlotsInClusters refuses DISKV.SLOT in a sharded cluster, where a key that moves gets its slot from another log.
const NoSlotsInClusters = Eighth

// SteadySessionTime keeps the session time of a new group from going back in the middle of a stream of shards.
const SteadySessionTime = Eighth

package release

// GroupOptions is the level from which a group stores the options that its members must share, such as
// the archive. From then on the members tell each other their flags, and whether they can write the archive.
const GroupOptions = Third

// ClusterBackups is the level from which the groups of a cluster replace their archive, retention and backup key by those of
// the shardmasters. Before it, only a group without an archive took them by itself.
const ClusterBackups = Eighth

package release

// The behaviours of level 0.2 around the state: in connections, between members, and in the archive.
const (
	// ImmutableArchive gives an archive only objects that never change. Before, its head was overwritten.
	ImmutableArchive = Second
	// RecordedGaps lets an archive record the slots that it lacks. Before, a gap looks like damage.
	RecordedGaps = Second
)

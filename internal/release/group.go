package release

// The behaviours of a group that began with release 0.2.
const (
	// WorkingMemoryInBatches makes each batch name the memory that its commands may work with.
	WorkingMemoryInBatches = Second
	// MemberChanges allows changes of the members, and lets one of two voters go on alone.
	MemberChanges = Second
)

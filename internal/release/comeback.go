package release

// Standings lets the members tell each other how far their logs reach, and ask for the permission to give up their data.
// A copy gets a window, and a follower may be its source.
// It adds the messages Standing, Permission and SnapshotReferral, the entry Permit, and version 3 of the hard state.
const Standings = Fifth

package release

// Standings lets the members tell each other how far their logs reach, and ask for the permission to give up their data.
// A copy gets a window, and a follower may be its source.
// It adds the messages Standing, Permission and SnapshotReferral, the entry Permit, and version 3 of the hard state.
const Standings = Fifth

// VerifiedHolders lets a Standing name the members for which its sender has verified its files, in a message of its own kind.
// A permit then needs a quorum of such holders. Below this level only the leader's own files must be verified.
const VerifiedHolders = Sixth

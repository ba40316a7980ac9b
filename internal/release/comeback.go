package release

// Standings lets the members tell each other how far their logs reach, and ask for the permission to give up their data.
// It adds the messages Standing and Permission, the entry Permit, and version 3 of the hard state.
const Standings = Fifth

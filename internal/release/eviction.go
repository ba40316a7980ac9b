package release

// LoggedVictims lets the log name every victim of eviction. While keys can be evicted, the limit of a
// batch is the room of the members, and the state refuses writes only well above that.
const LoggedVictims = Third

// EvictionBudget gives an eviction enough work for its victims, however low command-time-limit is.
const EvictionBudget = Fourth

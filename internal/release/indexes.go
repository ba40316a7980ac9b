package release

// Indexes is the level from which the state has the definitions of indexes, and the commands FT.* exist.
const Indexes = Third

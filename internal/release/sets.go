package release

// ListedSets is the level from which a small set of strings keeps the order of insertion, as in Valkey.
// Before, its members are sorted.
const ListedSets = Third

// MergedSmallSets makes an intersection or a difference of a few sorted small sets one pass over them. Before, more than 128 members
// were hashed and sorted first. That changes the price, and the order of a short result with strings.
const MergedSmallSets = Sixth

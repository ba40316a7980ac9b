package release

// Merges adds DISKV.MERGE, with which an undo returns lost elements to a list or a stream that clients go on using.
const Merges = Sixth

// WholeRestores lets a transaction with which an undo restores keys change nothing if one of its commands fails. Otherwise it
// could delete the moved copy of a value whose former key has refused it.
const WholeRestores = Sixth

package release

// Merges adds DISKV.MERGE, with which an undo returns lost elements to a list or a stream that clients go on using.
const Merges = Sixth

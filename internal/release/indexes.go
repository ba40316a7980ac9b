package release

// Indexes is the level from which the state has the definitions of indexes, and the commands FT.* exist.
const Indexes = Third

// BoundedIndexes makes indexes obey the memory limit. A scan pauses at the limit, a document that needs too much
// working memory stays out, and the work of an index never fails a deletion.
const BoundedIndexes = Fourth

// IncrementalIndexes makes the work of an index follow the size of a change. A write updates only the changed fields, and
// its document keeps its place among ties. FT.ALTER keeps the trees, FT.DROPINDEX DD deletes in steps, and steps are short.
const IncrementalIndexes = Fourth

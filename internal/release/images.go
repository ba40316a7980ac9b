package release

// ThirdImages gives images format 5. They may have records that release 0.2 does not know, and would take
// for damage. It refuses the format instead, and leaves the directory alone.
const ThirdImages = Third

// FourthImages gives images format 6, and those of shardmasters format 2, so that release 0.3 refuses them in the same way.
const FourthImages = Fourth

// FifthImages gives images format 7, which release 0.4 refuses. Those of shardmasters keep their records and format.
const FifthImages = Fifth

// SixthImages gives images format 8, which release 0.5 refuses. Those of shardmasters keep their records and format.
const SixthImages = Sixth

// SeventhImages gives images format 9, which release 0.6 refuses. Those of shardmasters keep their records and format.
const SeventhImages = Seventh

// EighthImages gives images format 10, which release 0.7 refuses. Those of shardmasters keep their records and format.
const EighthImages = Eighth

// FastDigests gives snapshot files version 2, whose digest is xxh3-128.
const FastDigests = Fifth

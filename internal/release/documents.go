package release

// Documents adds the types and commands of Redis' modules for JSON and Bloom filters.
const Documents = Third

// BitsInPlace gives an addition to a Bloom filter of several pages a price for each bit, instead of one for each copied page.
const BitsInPlace = Fourth

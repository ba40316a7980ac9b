package release

// Documents adds the types and commands of Redis' modules for JSON and Bloom filters.
const Documents = Third

// BitsInPlace gives an addition to a Bloom filter of several pages a price for each bit, instead of one for each copied page.
const BitsInPlace = Fourth

// EvenFloatDigits gives the float32 2^-12 in a restored document the digits of Go 1.27, which release 0.7 was the first to need.
const EvenFloatDigits = Seventh

package release

// Documents adds the types and commands of Redis' modules for JSON and Bloom filters.
const Documents = Third

package release

// CheapLoops lets a command edit its own copy of a string in place, and prices copies, walks over shards,
// flushes and HyperLogLogs by their work.
const CheapLoops = Third

// PaidFeed makes a command pay for its effects in the feed.
const PaidFeed = Third

// OwnPenalties penalizes a script only for its own overruns. The penalties of the previous level end.
const OwnPenalties = Third

// TruerScriptPrices raises the prices of nearly empty blocks, of subnormal numbers, of comparisons of long strings,
// of errors in a reply, and of redis.sha1hex.
const TruerScriptPrices = Fourth

// PaidSearches makes KEYS pay for the cache misses and the comparisons of its search in each shard, and RANDOMKEY for
// its searches in a large shard.
const PaidSearches = Fifth

// DearerPatterns doubles the price of a step of a glob pattern, as in KEYS, in the MATCH of a scan and in an ACL rule.
const DearerPatterns = Fifth

// DearerIntersections doubles the price of each member of the smallest source in a large intersection.
const DearerIntersections = Fifth

// BalancedScriptPrices raises the price of assignments to several variables. It lowers those of compiling, of nearly
// empty blocks, of the arguments of a command, of the start of a match, and of copies of long strings.
const BalancedScriptPrices = Fifth

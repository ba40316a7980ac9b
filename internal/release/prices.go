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

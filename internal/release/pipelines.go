package release

// OrderedPipelines lets a logged command say that it follows another one of its pipeline. It is then refused if that one
// has missed its shard.
const OrderedPipelines = Fourth

// FramedPipelines lets the small commands of a pipeline share the head of their origin, in a batch of version 3.
const FramedPipelines = Fourth

// CountedReplies lets the state count the replies to the writes of a pipeline, and send back the writes beyond a logged bound. So
// any number of writes that return values can share a slot.
const CountedReplies = Sixth

// BoundedMemberReplies lets the sessions of members keep a large reply only within the share of all replies, unless it may have a popped element.
const BoundedMemberReplies = Sixth

// BoundedLoggedReads lets the store send a costly read of a pipeline back, with the commands behind it. It also holds the reply to
// a proxy's read like that to a write.
const BoundedLoggedReads = Seventh

// SharedSessions lets the operations of a proxy's round share one session, which keeps all their replies.
const SharedSessions = Seventh

// Runs lets the writes of a pipeline share one number, one outcome and their terms. They then need no marks of their own.
const Runs = Eighth

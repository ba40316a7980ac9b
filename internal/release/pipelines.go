package release

// OrderedPipelines lets a logged command say that it follows another one of its pipeline. It is then refused if that one
// has missed its shard.
const OrderedPipelines = Fourth

// FramedPipelines lets the small commands of a pipeline share the head of their origin, in a batch of version 3.
const FramedPipelines = Fourth

// CountedReplies lets the state count the replies to the writes of a pipeline, and send back the writes beyond a logged bound. So
// any number of writes that return values can share a slot.
const CountedReplies = Sixth

// OrderedMessages adds DISKV.MEMBER AFTER, with which a PUBLISH waits at each member for the earlier writes of its connection.
const OrderedMessages = Sixth

// ReportedShortage adds the note with which a leader tells the other members that min-replicas-to-write is not met.
const ReportedShortage = Sixth

// SharedEvalScripts adds DISKV.MEMBER SOURCE and FORGET, with which a member that forwards finds a script of EVAL in any group.
const SharedEvalScripts = Sixth

// BoundedMemberReplies lets the sessions of members keep a large reply only within the share of all replies, unless it may have a popped element.
const BoundedMemberReplies = Sixth

// BoundedLoggedReads lets the store send a costly read of a pipeline back, with the commands behind it. It also holds the reply to
// a proxy's read like that to a write.
const BoundedLoggedReads = Seventh

// ResumedSubscribers lets the members name their messages to each other, and keep them for the subscribers of proxies.
const ResumedSubscribers = Seventh

// VitalSelects adds the prefix DISKV.VITAL, with which a proxy sends a SELECT between two writes of one round.
const VitalSelects = Seventh

// FirstCopies lets a member mark all forwarded writes of a pipeline that have no other copy. Full memory can then refuse them before the log.
const FirstCopies = Seventh

// SharedSessions lets the operations of a proxy's round share one session, which keeps all their replies.
const SharedSessions = Seventh

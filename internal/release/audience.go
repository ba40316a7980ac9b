package release

// CountedAudience is the level from which members tell each other the numbers of their subscribers, and
// stamp them on scripts and transactions. PUBLISH there then returns the true count.
const CountedAudience = Third

// LookingAhead lets a script that is undone for a missing count also name the channels of its next runs.
const LookingAhead = Sixth

// DiscardedCounts lets a script publish without the count of its channel, if it discards the reply.
const DiscardedCounts = Seventh

// ReplicatedMessages adds DISKV.MESSAGES, which brings a plain PUBLISH into the replication stream, and the setting replicate-publish,
// which a new group turns on.
const ReplicatedMessages = Seventh

// MessagesAfterUpgrades turns replicate-publish on when a group rises to it.
const MessagesAfterUpgrades = Eighth

// RecoveredMessages lets a member fetch the plain messages that it lacks from the others, and close its subscribers if nobody has them.
// A member also knows a message that a proxy sends for the second time.
const RecoveredMessages = Eighth

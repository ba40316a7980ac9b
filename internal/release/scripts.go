package release

// ScriptProbes lets scripts call INFO, PUBSUB NUMSUB and PUBSUB SHARDNUMSUB.
const ScriptProbes = Third

// CachedReadScripts lets EVALSHA_RO find a script that EVAL_RO has run at the same member.
const CachedReadScripts = Third

// StampedLowDisk lets a logged command say that a disk of the group is low. The state then refuses only what needs more space.
const StampedLowDisk = Fifth

// ReloadsWhenFull lets SCRIPT LOAD and FUNCTION LOAD pass the memory limit with a source that the group already has.
const ReloadsWhenFull = Fifth

// LongKeyArguments lifts the limit on keys from the KEYS of a script, which need not name keys. Its commands still have that limit.
const LongKeyArguments = Fifth

// DrainingWorkers lets commands that only move an element or renew a lock pass full memory and a low disk, and gives workers a reserve of memory.
// There a script may add something only if it leaves a key smaller. On a low disk, EVAL keeps the source of a call that succeeds.
// XGROUP CREATE and CREATECONSUMER pass if they create nothing.
const DrainingWorkers = Sixth

// EverySecondStep lets more writes of workers pass full memory and a low disk: jobs above 1 MiB, jobs of Sidekiq that were
// scheduled under a second ahead, and the bindings with which a worker of Celery 5.7 starts.
const EverySecondStep = Eighth

// LightScripts counts a stored script with its source, and a library with its memory, instead of the work of their compilation.
// Loaded scripts get a share of the limit, and a transaction pays for each change of its script. The scripts of EVAL have some
// memory outside the limit, so EVAL keeps its script also when memory is full, or the limit is small.
const LightScripts = Sixth

// SmallWorkingMemory lets the leader of small members log less than the 64 MiB of working memory that they do not have.
const SmallWorkingMemory = Sixth

// MicrosecondsInScripts gives TIME in a script the microseconds of the log time, instead of whole milliseconds and a counter.
const MicrosecondsInScripts = Sixth

// PinnedScripts lets a transaction pay for each of its scripts once, instead of for each change of script. Their compiled forms
// take up to half of its working memory.
const PinnedScripts = Seventh

// KeptScripts evicts the scripts that nobody has called for the longest time, instead of the oldest ones. Images note the recent calls.
const KeptScripts = Seventh

package kv

import "slices"

const (
	onceName     = "diskv.once"
	databaseName = "diskv.db"
)

// typeCommands are the parts of the command table that stand in the files of their types.
var typeCommands = slices.Concat(
	bitmapCommands,
	hashCommands,
	listCommands,
	hyperLogLogCommands,
	dumpCommands,
	setCommands,
	streamCommands,
	sortedSetCommands,
	geoCommands,
	sortCommands,
)

// commands is the command table, with one line for each command. The function
// of a command is in the file named after its subject.
//
//	name, arity, flags, first key, last key, step, use of keys, reply bound, group, since, complexity, summary, subcommands, function
var commands = NewTable(typeCommands...).With(
	&Spec{"append", 3, Write | DenyOOM | Fast, 1, 1, 1, "RW insert", short, "string", "2.0.0", "O(1) amortized. O(N) when the value of length N has to be copied.", "Append a value to a key", nil, appendValue},
	&Spec{"copy", -3, Write | DenyOOM, 1, 2, 1, "RO access, OW update", short, "generic", "6.2.0", "O(N) where N is the length of the value.", "Copy a key", nil, copyKey},
	&Spec{"dbsize", 1, ReadOnly | Fast | keyspace, 0, 0, 0, "", short, "server", "1.0.0", "O(N) where N is the number of keys that have expired and are not yet removed.", "Return the number of keys in the selected database", nil, dbsize},
	&Spec{"decr", 2, Write | DenyOOM | Fast, 1, 1, 1, "RW access update", short, "string", "1.0.0", "O(1)", "Decrement the integer value of a key by one", nil, decr},
	&Spec{"decrby", 3, Write | DenyOOM | Fast, 1, 1, 1, "RW access update", short, "string", "1.0.0", "O(1)", "Decrement the integer value of a key by the given number", nil, decrBy},
	&Spec{"del", -2, Write, 1, -1, 1, "RM delete", short, "generic", "1.0.0", "O(N) where N is the number of keys that will be removed.", "Delete a key", nil, del},
	&Spec{"delifeq", 3, Write | Fast, 1, 1, 1, "RW access delete", short, "string", "9.0.0", "O(1)", "Delete a key if it has the given value", nil, delIfEqual},
	&Spec{"exists", -2, ReadOnly | Fast | noTouch, 1, -1, 1, "RO", short, "generic", "1.0.0", "O(N) where N is the number of keys to check.", "Determine if a key exists", nil, exists},
	&Spec{"expire", -3, Write | Fast, 1, 1, 1, "RW update", short, "generic", "1.0.0", "O(1)", "Set a key's time to live in seconds", nil, expire},
	&Spec{"expireat", -3, Write | Fast, 1, 1, 1, "RW update", short, "generic", "1.2.0", "O(1)", "Set the expiration for a key as a UNIX timestamp", nil, expireAt},
	&Spec{"expiretime", 2, ReadOnly | Fast | noTouch, 1, 1, 1, "RO access", short, "generic", "7.0.0", "O(1)", "Get the expiration Unix timestamp for a key", nil, expireTime},
	&Spec{"flushall", -1, Write | keyspace | dangerous, 0, 0, 0, "", short, "server", "1.0.0", "O(1)", "Remove all keys of the group", nil, flushAll},
	&Spec{"flushdb", -1, Write | keyspace | dangerous, 0, 0, 0, "", short, "server", "1.0.0", "O(1)", "Remove all keys of the selected database", nil, flushDatabase},
	&Spec{"get", 2, ReadOnly | Fast, 1, 1, 1, "RO access", oneValue, "string", "1.0.0", "O(1)", "Get the value of a key", nil, get},
	&Spec{"getdel", 2, Write | Fast, 1, 1, 1, "RW access delete", oneValue, "string", "6.2.0", "O(1)", "Get the value of a key and delete the key", nil, getDel},
	&Spec{"getex", -2, Write | Fast, 1, 1, 1, "RW access update", oneValue, "string", "6.2.0", "O(1)", "Get the value of a key and optionally set its expiration", nil, getEX},
	&Spec{"getrange", 4, ReadOnly, 1, 1, 1, "RO access", oneValue, "string", "2.4.0", "O(N) where N is the length of the returned string.", "Get a substring of the string stored at a key", nil, getRange},
	&Spec{"getset", 3, Write | DenyOOM | Fast, 1, 1, 1, "RW access update", oneValue, "string", "1.0.0", "O(1)", "Set the string value of a key and return its old value", nil, getSet},
	&Spec{"incr", 2, Write | DenyOOM | Fast, 1, 1, 1, "RW access update", short, "string", "1.0.0", "O(1)", "Increment the integer value of a key by one", nil, incr},
	&Spec{"incrby", 3, Write | DenyOOM | Fast, 1, 1, 1, "RW access update", short, "string", "1.0.0", "O(1)", "Increment the integer value of a key by the given amount", nil, incrBy},
	&Spec{"incrbyfloat", 3, Write | DenyOOM | Fast, 1, 1, 1, "RW access update", short, "string", "2.6.0", "O(1)", "Increment the float value of a key by the given amount", nil, incrByFloat},
	&Spec{"keys", 2, ReadOnly | dangerous, 0, 0, 0, "", manyValues, "generic", "1.0.0", "O(N) where N is the number of keys with the literal prefix of the pattern.", "Find all keys matching the given pattern", nil, keys},
	&Spec{"lcs", -3, ReadOnly, 1, 2, 1, "RO access", oneValue, "string", "7.0.0", "O(N*M) where N and M are the lengths of the values.", "Find longest common substring", nil, lcs},
	&Spec{"mget", -2, ReadOnly | Fast, 1, -1, 1, "RO access", valuePerKey, "string", "1.0.0", "O(N) where N is the number of keys to retrieve.", "Get the values of all the given keys", nil, mget},
	&Spec{"move", 3, Write | Fast, 1, 1, 1, "RW access update", short, "generic", "1.0.0", "O(N) where N is the length of the value.", "Move a key to another database", nil, move},
	&Spec{"mset", -3, Write | DenyOOM, 1, -1, 2, "OW update", short, "string", "1.0.1", "O(N) where N is the number of keys to set.", "Set multiple keys to multiple values", nil, mset},
	&Spec{"msetex", -4, Write | DenyOOM | MovableKeys | counted, 2, 0, 2, "OW update", short, "string", "8.4.0", "O(N) where N is the number of keys to set.", "Set several keys with one expiry", nil, msetEX},
	&Spec{"msetnx", -3, Write | DenyOOM, 1, -1, 2, "OW insert", short, "string", "1.0.1", "O(N) where N is the number of keys to set.", "Set multiple keys to multiple values, only if none of the keys exist", nil, msetNX},
	&Spec{"persist", 2, Write | Fast, 1, 1, 1, "RW update", short, "generic", "2.2.0", "O(1)", "Remove the expiration from a key", nil, persist},
	&Spec{"pexpire", -3, Write | Fast, 1, 1, 1, "RW update", short, "generic", "2.6.0", "O(1)", "Set a key's time to live in milliseconds", nil, pexpire},
	&Spec{"pexpireat", -3, Write | Fast, 1, 1, 1, "RW update", short, "generic", "2.6.0", "O(1)", "Set the expiration for a key as a UNIX timestamp specified in milliseconds", nil, pexpireAt},
	&Spec{"pexpiretime", 2, ReadOnly | Fast | noTouch, 1, 1, 1, "RO access", short, "generic", "7.0.0", "O(1)", "Get the expiration Unix timestamp for a key in milliseconds", nil, pexpireTime},
	&Spec{"psetex", 4, Write | DenyOOM, 1, 1, 1, "OW update", short, "string", "2.6.0", "O(1)", "Set the value and expiration in milliseconds of a key", nil, pSetEX},
	&Spec{"pttl", 2, ReadOnly | Fast | noTouch, 1, 1, 1, "RO access", short, "generic", "2.6.0", "O(1)", "Get the time to live for a key in milliseconds", nil, pttl},
	&Spec{"randomkey", 1, ReadOnly | queryOnly, 0, 0, 0, "", oneValue, "generic", "1.0.0", "O(1)", "Return a random key from the keyspace", nil, randomKey},
	&Spec{"rename", 3, Write, 1, 2, 1, "RW access delete, OW update", short, "generic", "1.0.0", "O(N) where N is the length of the value.", "Rename a key", nil, rename},
	&Spec{"renamenx", 3, Write | Fast, 1, 2, 1, "RW access delete, OW insert", short, "generic", "1.0.0", "O(N) where N is the length of the value.", "Rename a key, only if the new key does not exist", nil, renameNX},
	&Spec{"scan", -2, ReadOnly | queryOnly | keepsCursors, 0, 0, 0, "", manyValues, "generic", "2.8.0", "O(1) for every call. O(N) for a complete iteration, where N is the number of keys.", "Incrementally iterate the keys space", nil, scan},
	&Spec{"select", 2, Loading | Stale | Fast, 0, 0, 0, "", short, "connection", "1.0.0", "O(1)", "Change the selected database", nil, selectDatabase},
	&Spec{"set", -3, Write | DenyOOM, 1, 1, 1, "OW update", valueIfGet, "string", "1.0.0", "O(1)", "Set the string value of a key", nil, set},
	&Spec{"setex", 4, Write | DenyOOM, 1, 1, 1, "OW update", short, "string", "2.0.0", "O(1)", "Set the value and expiration of a key", nil, setEX},
	&Spec{"setnx", 3, Write | DenyOOM | Fast, 1, 1, 1, "OW insert", short, "string", "1.0.0", "O(1)", "Set the value of a key, only if the key does not exist", nil, setNX},
	&Spec{"setrange", 4, Write | DenyOOM, 1, 1, 1, "RW update", short, "string", "2.2.0", "O(M) where M is the length of the new value.", "Overwrite part of a string at key starting at the specified offset", nil, setRange},
	&Spec{"strlen", 2, ReadOnly | Fast, 1, 1, 1, "RO", short, "string", "2.2.0", "O(1)", "Get the length of the value stored in a key", nil, strlen},
	&Spec{"substr", 4, ReadOnly, 1, 1, 1, "RO access", oneValue, "string", "1.0.0", "O(N) where N is the length of the returned string.", "Get a substring of the string stored at a key", nil, getRange},
	&Spec{"swapdb", 3, Write | Fast | keyspace | dangerous, 0, 0, 0, "", short, "server", "4.0.0", "O(1)", "Exchange the keys of two databases", nil, swapDatabases},
	&Spec{"touch", -2, ReadOnly | Fast, 1, -1, 1, "RO", short, "generic", "3.2.1", "O(N) where N is the number of keys to check.", "Set the access time of keys, and count them", nil, touch},
	&Spec{"ttl", 2, ReadOnly | Fast | noTouch, 1, 1, 1, "RO access", short, "generic", "1.0.0", "O(1)", "Get the time to live for a key in seconds", nil, ttl},
	&Spec{"type", 2, ReadOnly | Fast | noTouch, 1, 1, 1, "RO", short, "generic", "1.0.0", "O(1)", "Determine the type stored at key", nil, typeOf},
	&Spec{"unlink", -2, Write | Fast, 1, -1, 1, "RM delete", short, "generic", "4.0.0", "O(N) where N is the number of keys that will be removed.", "Delete a key", nil, del},

	&Spec{"diskv.watch", -2, ReadOnly | Fast | NoMulti | queryOnly, 1, -1, 1, "RO access", short, "transactions", "0.1.0", "O(1)", "Return a token of the state of keys for DISKV.EXEC", nil, watch},

	// DISKV.EXEC key numwatched [token key ...] and for each command numargs name
	// [arg ...]: see admitTransaction.
	&Spec{"diskv.exec", -3, Write | DenyOOM | NoMulti | MovableKeys, 1, 1, 1, "RW access update", short, "transactions", "0.1.0", "Depends on the commands.", "Execute commands atomically if watched keys have not changed", nil, nil},

	&Spec{"diskv.range", -3, ReadOnly | ranges, 1, 2, 1, "RO access", manyValues, "generic", "0.1.0", "O(log(N)+M) where N is the number of keys and M the number returned", "Return an ordered range of keys with one hash tag, and their values", nil, rangeKeys},
	&Spec{"diskv.evict", -4, Write | noData | Admin | NoScript | NoMulti, 0, 0, 0, "", short, "server", "0.1.0", "O(N)", "Evict the keys that the leader has chosen", nil, evictChosen},
	&Spec{"diskv.slot", 2, ReadOnly | Fast | noTouch, 1, 1, 1, "RO", short, "generic", "0.1.0", "O(1)", "Return the log slot of the last change of a key", nil, lastChange},

	&Spec{"eval", -3, Write | scripted, 3, 0, 1, "RW access update", oneValue, "scripting", "2.6.0", "Depends on the script.", "Run a Lua script", nil, eval},
	&Spec{"eval_ro", -3, ReadOnly | scripted, 3, 0, 1, "RO access", oneValue, "scripting", "7.0.0", "Depends on the script.", "Run a Lua script that only reads", nil, eval},
	&Spec{"evalsha", -3, Write | scripted | storedPrograms, 3, 0, 1, "RW access update", oneValue, "scripting", "2.6.0", "Depends on the script.", "Run a stored script", nil, evalSHA},
	&Spec{"evalsha_ro", -3, ReadOnly | scripted | storedPrograms, 3, 0, 1, "RO access", oneValue, "scripting", "7.0.0", "Depends on the script.", "Run a stored script that only reads", nil, evalSHA},
	&Spec{"fcall", -3, Write | scripted | storedPrograms, 3, 0, 1, "RW access update", oneValue, "scripting", "7.0.0", "Depends on the script.", "Run a function of a library", nil, fcall},
	&Spec{"fcall_ro", -3, ReadOnly | scripted | storedPrograms, 3, 0, 1, "RO access", oneValue, "scripting", "7.0.0", "Depends on the script.", "Run a function that only reads", nil, fcall},

	&Spec{"publish", 3, PubSub | Loading | Stale | Fast, 0, 0, 0, "", short, "pubsub", "2.0.0", "O(N+M) for N receivers and M patterns.", "Send a message to the subscribers of a channel", nil, publish},
	&Spec{"spublish", 3, PubSub | Loading | Stale | Fast, 1, 1, 1, "not_key", short, "pubsub", "7.0.0", "O(N) for N receivers.", "Send a message to the subscribers of a shard channel", nil, publish},
	&Spec{"diskv.acl", -3, Write | noData | Admin | NoScript | NoMulti, 0, 0, 0, "", short, "server", "0.1.0", "O(N) where N is the number of users.", "Change the users of the group; only members send it", nil, editUsers},
	&Spec{"diskv.settings", -3, Write | noData | Admin | NoScript | NoMulti, 0, 0, 0, "", short, "server", "0.1.0", "O(1)", "Change settings of the group", nil, changeSettings},

	// Containers.
	&Spec{"cluster", -2, 0, 0, 0, 0, "", short, "cluster", "3.0.0", "Depends on subcommand.", "A container for cluster commands", clusterSubcommands, nil},
	&Spec{"function", -2, 0, 0, 0, 0, "", short, "scripting", "7.0.0", "Depends on subcommand.", "A container for commands on libraries", functionSubcommands, nil},
	&Spec{"memory", -2, 0, 0, 0, 0, "", short, "server", "4.0.0", "Depends on subcommand.", "A container for memory diagnostics commands", memorySubcommands, nil},
	&Spec{"object", -2, 0, 0, 0, 0, "", short, "generic", "2.2.3", "Depends on subcommand.", "A container for object introspection commands", objectSubcommands, nil},
	&Spec{"script", -2, 0, 0, 0, 0, "", short, "scripting", "2.6.0", "Depends on subcommand.", "A container for commands on stored scripts", scriptSubcommands, nil},

	// Prepare unwraps DISKV.ONCE key session number command ..., and DISKV.DB index command ...
	&Spec{databaseName, -3, Write | NoMulti, 0, 0, 0, "", short, "generic", "0.1.0", "That of the command.", "Execute a command in a database", nil, nil},
	&Spec{onceName, -5, Write | DenyOOM | NoMulti, 1, 1, 1, "RW access update", short, "generic", "0.1.0", "Depends on the command.", "Execute a command exactly once, however often it is sent", nil, nil},
)

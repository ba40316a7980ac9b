package release

// ModuleCategories gives the commands of modules the ACL categories of Redis 8, in the rules that a user gets from then on.
const ModuleCategories = Fourth

// VersionSetting adds the setting redis-version, which is 8.0.0 in a new group.
const VersionSetting = Fourth

// StrictQueries adds quoted patterns and escapes in parameters to dialect 2, and refuses forms that were misread.
const StrictQueries = Fourth

// ChineseText adds LANGUAGE chinese. An index that is built from then on splits Chinese text, and treats the Russian ё as е.
// It is the level of [BoundedIndexes], because only the cap on its documents tells the age of an index.
const ChineseText = BoundedIndexes

// EmptyGroups makes MIN, MAX and SUM of a group without numbers inf, -inf and nan instead of 0.
const EmptyGroups = Fourth

// StreamedQueries lets FT.AGGREGATE find its matches a window at a time, and SORTBY on a number stop at its LIMIT. That changes
// their prices, and the total under WITHOUTCOUNT.
const StreamedQueries = Fourth

// SearchCursors adds the COUNT of WITHCURSOR. Members then keep cursors open, and ask each other for their pages.
const SearchCursors = Fourth

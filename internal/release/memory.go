package release

// RoomForData gives the data about four fifths of --max-memory instead of half. Evicting writes, scripts, arriving
// shards and full copies may then pass the limit by less, and the working memory shrinks as the data grows.
const RoomForData = Third

// CopyFromDisk lets a group drop its keys for a full copy that waits on the leader's disk.
const CopyFromDisk = Third

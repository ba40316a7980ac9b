package release

// Floor is the level of the previous release, and the lowest at which this one serves. A group below it
// only replays its log and rises. So only code that reads stored data asks for a behaviour up to the floor.
const Floor = Seventh

package release

// WaitersFirst lets the state send back the rest of a pipeline whose write has left elements for a blocked client. An attempt
// may then say that others wait for its keys.
const WaitersFirst = Seventh

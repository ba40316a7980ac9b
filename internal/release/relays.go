package release

// Revocations adds DISKV.REVOKE, with which a proxy settles the commands that a failed member has not answered. A session
// also notes the kind of its last operation: the reply to a read is dropped first, and the elements of a pop can return.
// The reply to a proxy's write is held until the proxy acknowledges it.
const Revocations = Sixth

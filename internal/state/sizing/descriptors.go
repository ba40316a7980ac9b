package sizing

// A process may open only so many files. Clients and value files must leave enough of them to the log and to the peers.

const (
	// Crowd is the number of connections accepted above the limit. A peer must be able
	// to connect despite any number of clients.
	Crowd = 64
	// ownFiles is the number of files that a member may open beside its clients' connections.
	ownFiles = 256
	// ownValueFiles is the part of them for value files.
	ownValueFiles = 64
)

// Clients returns want, or less if a process with this limit of open files cannot serve so many.
func Clients(files, want int64) int64 {
	return min(want, max(files-ownFiles-Crowd, files/4))
}

// ValueFiles returns the number of value files that stay open beside so many clients. It takes half of the descriptors that those leave,
// so that maxclients can still rise.
func ValueFiles(files, clients int64) int64 {
	return ownValueFiles + max(files-ownFiles-Crowd-clients, 0)/2
}

// ClientsBeside is [Clients] for a member with value files, which has started with a number of clients.
func ClientsBeside(files, atStart, want int64) int64 {
	return Clients(files-(ValueFiles(files, atStart)-ownValueFiles), want)
}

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
	// ProxyVisitors is the number of HTTP connections of a proxy.
	ProxyVisitors = 32
	// proxyFiles is the number of files that a proxy may open beside those for its clients.
	proxyFiles = ProxyVisitors + 64
)

// FewFiles is the warning of a member or a proxy that has lowered its limit of clients.
const FewFiles = "the limit of open files allows fewer clients than --max-clients: raise it with ulimit -n"

// Clients returns want, or less if a process with this limit of open files cannot serve so many.
func Clients(files, want int64) int64 {
	return min(want, max(files-ownFiles-Crowd, files/4))
}

// ProxyClients is [Clients] for a proxy, where each client needs a second file for its connection to a member.
func ProxyClients(files, want int64) int64 {
	return min(want, max((files-proxyFiles)/2, files/4, 1))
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

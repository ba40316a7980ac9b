package release

// LoggedClients lets a logged command begin with the address and the name of its client, and a frame of a pipeline have them
// once for all its commands. It adds the setting log-clients, and a prefix for forwarded commands.
const LoggedClients = Fifth

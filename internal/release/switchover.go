package release

// Switchover is the level from which a group stores the phase of diskvctl migrate, takes over the history of
// its source, and can freeze its data for the way back.
const Switchover = Third

// BackupsWithoutPasswords makes no logged result depend on the password of a source, so that backups can omit it.
const BackupsWithoutPasswords = Eighth

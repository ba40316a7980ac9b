package release

// EncryptedBackups lets a group store public keys among its options, and encrypt its backups for them.
const EncryptedBackups = Fourth

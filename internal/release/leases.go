package release

// LocalReads adds the setting local-reads, which a new group turns on. With it the members exchange read leases.
const LocalReads = Third

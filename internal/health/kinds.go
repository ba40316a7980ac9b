package health

// Kind is a class of findings.
type Kind struct {
	Name      string // in JSON and as a label of the metric diskv_finding, so it never changes
	Check     string // the line of diskvctl doctor that shows it
	Severity  Severity
	Condition Condition
}

// The checks of diskvctl doctor.
const (
	CheckMembers     = "members"
	CheckSyncs       = "disk sync"
	CheckSpace       = "free space"
	CheckMemory      = "memory"
	CheckLimits      = "limits"
	CheckLosses      = "lost disks"
	CheckCertificate = "certificate"
	CheckClock       = "clock"
	CheckVersions    = "versions"
	CheckArchive     = "archive"
	CheckSource      = "source"
)

var (
	groupDown           = Kind{"group_down", CheckMembers, Fault, Unavailable}
	memberMissing       = Kind{"member_missing", CheckMembers, Fault, Degraded}
	memberUnknown       = Kind{"member_unknown", CheckMembers, Fault, Degraded}
	memberBehind        = Kind{"member_behind", CheckMembers, Fault, Degraded}
	copyFails           = Kind{"copy_fails", CheckMembers, Fault, Degraded}
	joinFails           = Kind{"join_fails", CheckMembers, Fault, Degraded}
	membersChange       = Kind{"members_change", CheckMembers, Note, Changing}
	memberDrained       = Kind{"member_drained", CheckMembers, Note, Maintenance}
	stateDiffers        = Kind{"state_differs", CheckMembers, Fault, Degraded}
	oldCopy             = Kind{"old_copy", CheckMembers, Fault, AtRisk}
	optionsDiffer       = Kind{"options_differ", CheckMembers, Note, Healthy}
	passwordFileIgnored = Kind{"password_file_ignored", CheckMembers, Warning, Healthy}
	librariesDropped    = Kind{"libraries_dropped", CheckMembers, Warning, Healthy}
	diskLost            = Kind{"disk_lost", CheckLosses, Warning, Healthy}
	clocksDiffer        = Kind{"clocks_differ", CheckClock, Advice, Healthy}
	belowFloor          = Kind{"below_floor", CheckVersions, Fault, Degraded}
	versionsDiffer      = Kind{"versions_differ", CheckVersions, Advice, Healthy}

	filesDamaged    = Kind{"files_damaged", CheckMembers, Fault, AtRisk}
	filesUnverified = Kind{"files_unverified", CheckMembers, Fault, Degraded}
	filesRepaired   = Kind{"files_repaired", CheckMembers, Warning, Healthy}
	filesForeign    = Kind{"files_foreign", CheckMembers, Note, Healthy}
	scrubOverdue    = Kind{"scrub_overdue", CheckMembers, Warning, Healthy}

	diskFull      = Kind{"disk_full", CheckSpace, Fault, Degraded}
	snapshotFails = Kind{"snapshot_fails", CheckSpace, Fault, Degraded}
	fewInodes     = Kind{"few_inodes", CheckSpace, Warning, Degraded}
	diskSmall     = Kind{"disk_small", CheckSpace, Advice, Healthy}
	diskHangs     = Kind{"disk_hangs", CheckSyncs, Fault, Degraded}
	diskSlow      = Kind{"disk_slow", CheckSyncs, Warning, Degraded}
	diskUnfit     = Kind{"disk_unfit", CheckSyncs, Advice, Healthy}

	valuesLost     = Kind{"values_lost", CheckMembers, Fault, Degraded}
	valuesDamaged  = Kind{"values_damaged", CheckMembers, Fault, Degraded}
	valuesHang     = Kind{"values_hang", CheckSyncs, Fault, Degraded}
	spillFails     = Kind{"spill_fails", CheckSpace, Fault, Degraded}
	valuesInMemory = Kind{"values_in_memory", CheckMemory, Warning, Healthy}

	memoryFull       = Kind{"memory_full", CheckMemory, Fault, Refusing}
	memoryNearlyFull = Kind{"memory_nearly_full", CheckMemory, Warning, Healthy}
	memberTooSmall   = Kind{"member_too_small", CheckMemory, Fault, Degraded}
	memberLimitsData = Kind{"member_limits_data", CheckMemory, Note, Healthy}
	maxMemoryLow     = Kind{"max_memory_low", CheckMemory, Warning, Healthy}
	scriptsLarge     = Kind{"scripts_large", CheckMemory, Note, Healthy}
	repliesStuck     = Kind{"replies_stuck", CheckMemory, Warning, Healthy}
	indexesPaused    = Kind{"indexes_paused", CheckMemory, Fault, Degraded}

	commandsOverLimit  = Kind{"commands_over_limit", CheckLimits, Warning, Degraded}
	connectionsFull    = Kind{"connections_full", CheckLimits, Fault, Degraded}
	clientsNearLimit   = Kind{"clients_near_limit", CheckLimits, Warning, Healthy}
	fewOpenFiles       = Kind{"few_open_files", CheckLimits, Advice, Healthy}
	certificateExpires = Kind{"certificate_expires", CheckCertificate, Warning, Degraded}
	certificateExpired = Kind{"certificate_expired", CheckCertificate, Fault, Degraded}

	archiveMissing   = Kind{"archive_missing", CheckArchive, Fault, Degraded}
	archiveLags      = Kind{"archive_lags", CheckArchive, Fault, Degraded}
	archiveFails     = Kind{"archive_fails", CheckArchive, Fault, Degraded}
	archiveErased    = Kind{"archive_lost_files", CheckArchive, Warning, Healthy}
	archiveUnmarked  = Kind{"archive_unmarked", CheckArchive, Warning, Degraded}
	backupKeyDiffers = Kind{"backup_key_differs", CheckArchive, Warning, Degraded}

	sourceStopped  = Kind{"source_stopped", CheckSource, Fault, Degraded}
	sourceLinkDown = Kind{"source_link_down", CheckSource, Fault, Degraded}
	sourceFollowed = Kind{"source_followed", CheckSource, Note, Following}
	moveUnfinished = Kind{"move_unfinished", CheckSource, Fault, Degraded}
	replicaRefused = Kind{"replica_refused", CheckSource, Fault, Degraded}
	wayBackClosed  = Kind{"way_back_closed", CheckSource, Fault, Degraded}
	oldPrimaryGone = Kind{"old_primary_gone", CheckSource, Warning, Healthy}

	clusterEmpty  = Kind{"cluster_empty", CheckMembers, Note, Unavailable}
	groupOutside  = Kind{"group_outside", CheckMembers, Warning, Degraded}
	groupDetached = Kind{"group_detached", CheckMembers, Fault, Unavailable}
	configsLost   = Kind{"configs_lost", CheckMembers, Fault, AtRisk}
	shardsMove    = Kind{"shards_move", CheckMembers, Note, Migrating}
	shardMisfits  = Kind{"shard_misfits", CheckMemory, Fault, Degraded}
	setupsDiffer  = Kind{"setups_differ", CheckMembers, Note, Healthy}
	setupUnknown  = Kind{"setup_unknown", CheckMembers, Warning, Healthy}
)

// MassDeletion has a deadline, so observers show its command also behind a more urgent finding. It has no line in doctor,
// which checks the setup.
var MassDeletion = Kind{"mass_deletion", "", Warning, Deleted}

// worseIf returns the kind with another condition, if a circumstance holds.
func (k Kind) worseIf(holds bool, c Condition) Kind {
	if holds {
		k.Condition = c
	}
	return k
}

// ScopeDisagrees lasts until an option changes, so status shows that command also behind a more urgent finding.
var ScopeDisagrees = Kind{"scope_disagrees", CheckMembers, Warning, Healthy}

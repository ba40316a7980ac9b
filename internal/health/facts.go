package health

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"diskv/internal/state/groupopt"
)

// Facts are what a member says about itself. A zero value is no fault, because older releases lack fields.
type Facts struct {
	Version       string
	Level         string    // of the group
	Now           time.Time // by the member's clock
	Uptime        time.Duration
	Applied, Last int64 // slots
	HasLeader     bool
	Detached      bool // the shardmasters have yet to confirm the group's shards

	Standing Standing

	Shardmaster         bool
	PasswordFileIgnored bool // the default user lacks its password

	StateDiffers   bool
	Contradictions map[int]string // what this member knows against others, by their ids

	Files       Files
	Disk        Disk
	Progress    Progress
	Memory      Memory
	Values      Values
	Clients     Clients
	Certificate Certificate
	Archive     Archive
	Source      Source
	Move        Move
	Shards      Shards
	Deletions   []Deletion // the oldest first

	Options    groupopt.Values // in force, as [groupopt.Show] spells them
	Overridden groupopt.Values // the flags that the group overrides
	// IgnoredLines names the lines of the config file that a start with an empty disk has not applied, and that differ from the group.
	IgnoredLines string
	// DroppedLibraries counts the saved sources of function libraries that a rise of the level has removed.
	DroppedLibraries int64
}

// Files describes the checks and repairs of a member's files.
type Files struct {
	Damaged             bool
	Finding             string // the last damage
	FoundAt, ScrubbedAt time.Time
	RepairError         string
	CheckError          string
	Foreign             int64
}

// Disk describes the disk of a member. Sizes are in bytes.
type Disk struct {
	Free, MinFree    int64
	Low              bool // growing writes are refused, perhaps for the disks of others
	LacksInodes      bool
	InMemory         bool
	SnapshotFailed   bool
	SlowSyncs        bool // by the member's --slow-sync
	SyncP50, SyncP99 time.Duration
}

// Memory describes the data of a group and the memory of a member, in bytes.
type Memory struct {
	Used, Dataset int64
	Scripts       int64 // the part of Used for scripts and function libraries
	Limit         int64 // of the data
	Room, Cap     int64 // the limits that the members and maxmemory set
	Own           int64 // --max-memory
	Needed        int64 // the --max-memory of a new member
	OwnTooLow     bool  // the process may exceed its --max-memory
	Evicts        bool
	Full          bool // growing writes are refused
	PausedIndexes int64
	HeldReplies   int64 // for proxies, beside Used
	RepliesStuck  bool  // old ones make writes wait
}

// Clients describes the connections and commands at a member.
type Clients struct {
	Connected, Max int64
	Fitting        int64 // into the memory that the data leaves, up to Max
	LackingFiles   int64 // by which the limit of open files lowers --max-clients
	Full           bool  // it refuses the next connection
	OverLimit      bool  // a command was refused for its size within OverrunMemory
}

// Certificate is the next end of a certificate on which a member depends.
type Certificate struct {
	Expires int64 // s since the Unix epoch
	Soon    bool
	Flag    string // names its file
}

// Archive describes a member's part in the continuous backup.
type Archive struct {
	Enabled    bool
	Lag        time.Duration
	Failing    bool
	Unwritable bool
	Error      string
	ErasedAt   time.Time // at which the member found, within the last day, that the archive has lost files
}

// Source describes the server that a group follows.
type Source struct {
	Address   string
	State     string // empty: none
	Problem   string
	CopyCause string // of the last full copy, unless it is the first
}

// Move describes a move by diskvctl migrate, and the servers that read from a member.
type Move struct {
	Phase, Source    string
	WayBackClosed    string // the cause and the next step
	Replicas         int
	Refused, Refusal string // the address of a replica that gets no copy, and the reason
}

// Sections are the sections of INFO that [ReadInfo] needs. Plain INFO has them all.
var Sections = []string{"server", "clients", "memory", "persistence", "replication", "diskv"}

// ReadInfo returns the facts in the fields of INFO, of any release.
func ReadInfo(fields map[string]string) *Facts {
	f := (&reader{fields: fields}).facts()
	f.Standing = ReadStanding(fields)
	return f
}

// Relevant returns the fields of INFO that [ReadInfo] reads, apart from the standing. Members send them to each other for the status page.
func Relevant(fields map[string]string) map[string]string {
	r := reader{fields, make(map[string]string)}
	r.facts()
	return r.read
}

// reader reads fields of INFO. A missing or malformed one is zero.
type reader struct {
	fields map[string]string
	read   map[string]string // collects the fields that were used; may be nil
}

// text returns a field, and notes its use.
//
//go:noinline
func (r *reader) text(name string) string {
	value := r.fields[name]
	if r.read != nil && value != "" {
		r.read[name] = value
	}
	return value
}

func (r *reader) flag(name string) bool { return r.text(name) == "1" }

func (r *reader) number(name string) int64 {
	n, _ := strconv.ParseInt(r.text(name), 10, 64)
	return n
}

func (r *reader) duration(name string, unit time.Duration) time.Duration {
	return time.Duration(r.number(name)) * unit
}

func (r *reader) date(name string) time.Time {
	if seconds := r.number(name); seconds > 0 {
		return time.Unix(seconds, 0)
	}
	return time.Time{}
}

func (r *reader) facts() *Facts {
	f := &Facts{
		Version: r.text("diskv_version"), Level: r.text("feature_level"),
		Now: time.UnixMicro(r.number("server_time_usec")), Uptime: r.duration("uptime_in_seconds", time.Second),
		Applied: r.number("slot_applied"), Last: r.number("slot_last"), HasLeader: r.text("leader") != "", Detached: r.flag("shards_detached"),
		Shardmaster: r.text("service") == "shardmaster", PasswordFileIgnored: r.flag("password_file_ignored"),
		StateDiffers: r.flag("state_differs"), Contradictions: r.ofPlaces("_contradiction"),
		Files: Files{
			Damaged: r.flag("files_damaged"), Finding: r.text("files_last_finding"), FoundAt: r.date("files_last_finding_time"),
			ScrubbedAt: r.date("scrub_last_time"), RepairError: r.text("files_repair_error"),
			CheckError: cmp.Or(r.text("files_check_error"), r.text("scrub_error")), Foreign: r.number("files_foreign"),
		},
		Disk: Disk{
			Free: r.number("disk_free_bytes"), MinFree: r.number("disk_min_free_bytes"), Low: r.flag("disk_low"), InMemory: r.flag("disk_in_memory"),
			LacksInodes:    r.flag("disk_lacks_inodes"),
			SnapshotFailed: cmp.Or(r.text("snapshot_status"), r.text("rdb_last_bgsave_status")) == "err", // release 0.7 has only the second
			SlowSyncs:      r.flag("wal_syncs_slow"),
			SyncP50:        r.duration("wal_recent_sync_p50_usec", time.Microsecond), SyncP99: r.duration("wal_recent_sync_p99_usec", time.Microsecond),
		},
		Clients: Clients{
			Connected: r.number("connected_clients"), Max: r.number("maxclients"), Fitting: r.number("maxclients_by_memory"),
			LackingFiles: r.number("maxclients_lacking_files"), Full: r.flag("maxclients_reached"), OverLimit: r.flag("recent_command_over_limit"),
		},
		Certificate: Certificate{Expires: r.number("certificate_expires"), Soon: r.flag("certificate_expires_soon"), Flag: r.text("certificate_flag")},
		Archive: Archive{
			Enabled: r.flag("archive_enabled"), Lag: r.duration("archive_lag_ms", time.Millisecond),
			Failing: r.text("archive_error") != "", Unwritable: r.text("archive_writable") == "0", Error: r.text("archive_error"),
			ErasedAt: r.date("archive_lost_files_at"),
		},
		Progress: r.progress(), Memory: r.memory(), Values: r.values(), Source: r.source(), Move: r.move(), Shards: r.shards(), Deletions: r.deletions(),
	}
	f.IgnoredLines = r.text("config_lines_ignored")
	f.DroppedLibraries = r.number("dropped_libraries")
	for o := range groupopt.Count {
		name := strings.ReplaceAll(o.String(), "-", "_")
		f.Options[o] = r.text("option_" + name)
		f.Overridden[o] = r.text("overridden_" + name)
	}
	return f
}

// ofPlaces returns the fields such as place2_behind, by the ids in their names.
func (r *reader) ofPlaces(suffix string) map[int]string {
	all := make(map[int]string)
	for name := range r.fields {
		place, ok := strings.CutSuffix(name, suffix)
		if !ok {
			continue
		}
		if id, err := strconv.Atoi(strings.TrimPrefix(place, "place")); err == nil {
			all[id] = r.text(name)
		}
	}
	return all
}

func (r *reader) memory() Memory {
	return Memory{
		Used: r.number("used_memory"), Dataset: r.number("used_memory_dataset"), Limit: r.number("maxmemory"),
		Scripts: r.number("used_memory_scripts"), Room: r.number("data_room"), Cap: r.number("data_cap"), Needed: r.number("member_max_memory_needed"),
		Own:       r.number("member_max_memory"),
		OwnTooLow: r.flag("member_max_memory_too_low"),
		Evicts:    r.text("maxmemory_policy") != "noeviction", Full: r.flag("memory_full"), PausedIndexes: r.number("search_indexes_paused"),
		HeldReplies: r.number("mem_held_replies"), RepliesStuck: r.flag("held_replies_stuck"),
	}
}

func (r *reader) source() Source {
	host := r.text("master_host")
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	return Source{Address: host + ":" + r.text("master_port"), State: r.text("source_state"), Problem: r.text("source_problem"), CopyCause: r.text("source_copy_cause")}
}

func (r *reader) move() Move {
	m := Move{
		Phase: r.text("migration_phase"), Source: r.text("migration_source"), WayBackClosed: r.text("way_back_closed"),
		Refused: r.text("feed_refused_replica"), Refusal: r.text("feed_refusal"),
	}
	for i := 0; ; i++ {
		replica := r.text(fmt.Sprint("feed_replica", i))
		if replica == "" {
			return m
		}
		if !strings.Contains(replica, ",port=0,") { // other readers of the stream name no port
			m.Replicas++
		}
	}
}

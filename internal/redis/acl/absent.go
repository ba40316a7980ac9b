package acl

import (
	"slices"
	"strings"
)

// A rule may name what Redis 7, Redis 8 or Valkey 9 has, although diskv lacks it. The user keeps
// the rule, so it applies when a later release has the command.
var (
	absentCommands = catalogOf(`
		acl|delrole acl|digest acl|getrole acl|roles acl|setrole arcount ardel ardelrange arget argetrange argrep arinfo arinsert
		arlastitems arlen armget armset arnext arop arring arscan arseek arset backup backup|abort backup|cleanup backup|help
		backup|list backup|seal backup|start backup|status bitconvert bitrangeintarray bitroarop bless bless|clear bless|get
		bless|scan bless|set client|capa client|import-source clusterscan cluster|cancelslotmigrations cluster|flushslot
		cluster|getslotmigrations cluster|migrateslots cluster|migration cluster|myshardid cluster|slot-stats cluster|syncslots
		commandlog commandlog|get commandlog|help commandlog|len commandlog|reset delex digest failover gcra hexpire hexpireat
		hexpiretime hgetdel hgetex himport himport|discard himport|discardall himport|prepare himport|set hotkeys hotkeys|get
		hotkeys|help hotkeys|reset hotkeys|start hotkeys|stop hpersist hpexpire hpexpireat hpexpiretime hpttl hsetex httl increx
		lolwut module module|help module|list module|load module|loadex module|unload phdel phget phgetall phmget phmset phpathcount
		phpathdel phpathexists phpathscan phprefixes phscan phset psync replconf replicaof saddex script|debug script|show sexpire
		sexpireat sexpiretime sflush slaveof spersist spexpire spexpireat spexpiretime spttl sttl sync trimslots vadd vcard vdim
		vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim xcfgset xidmprecord xnack`)
	absentCategories = strings.Fields("array cms cuckoo pathhash tdigest timeseries topk")
	// openCommands have subcommands in diskv, but take any first argument in these servers.
	openCommands = strings.Fields("debug pfdebug")
	// modulePrefixes begin the commands of the modules that come with these servers.
	modulePrefixes = strings.Fields("_ft bf cf cms ft json search tdigest timeseries topk ts")
)

func catalogOf(names string) (all Catalog) {
	for full := range strings.FieldsSeq(names) {
		name, sub, _ := strings.Cut(full, "|")
		all = append(all, Command{Name: name, Sub: sub})
	}
	return all
}

func ofModule(command string) bool {
	prefix, rest, _ := strings.Cut(command, ".")
	return rest != "" && !strings.Contains(rest, "|") && slices.Contains(modulePrefixes, prefix)
}

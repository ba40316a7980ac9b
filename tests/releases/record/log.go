package main

import (
	"bytes"
	"log"
	"os"
	"path/filepath"
	"slices"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/tests/releases/goldenlog"
)

// workload writes one chapter of the log.
type workload struct {
	name  string
	write func(*recorder)
}

var chapters = []workload{
	{"replies", recordReplies},
	{"commands", recordCommands},
	{"collections", recordCollections},
	{"scripts", recordScripts},
	{"functions", recordFunctions},
	{"users", recordUsers},
	{"sessions", recordSessions},
	{"expiry", recordExpiry},
	{"memory", recordMemory},
	{"reserves", recordReserves},
	{"migration", recordMigration},
	{"conversion", recordConversion},
	{"budget", recordBudget},
	{"working-memory", recordWorkingMemory},
	{"stalls", recordStalls},
	{"origins", recordOrigins},
	{"bulk", recordBulk},
	{"feed", recordFeed},
	{"dialects", recordDialects},
	{"json", recordJSON},
	{"filters", recordFilters},
	{"indexes", recordIndexes},
	{"options", recordOptions},
	{"switchover", recordSwitchover},
	{"values", recordValues},
	{"queries", recordQueries},
	{"payloads", recordPayloads},
	{"module-stream", recordModuleStream},
	{"pipelines", recordPipelines},
	{"merges", recordMerges},
	{"counted-pipelines", recordCountedPipelines},
	{"revocations", recordRevocations},
	{"low-disk", recordLowDisk},
	{"full-queues", recordFullQueues},
	{"habits", recordHabits},
	{"job-libraries", recordJobLibraries},
	{"drain-reserve", recordDrainReserve},
	{"renewals", recordRenewals},
	{"held-replies", recordHeldReplies},
	{"member-replies", recordMemberReplies},
	{"script-memory", recordScriptMemory},
	{"attempts", recordAttempts},
	{"small-sets", recordSmallSets},
	{"call-off", recordCallOff},
	{"moving-cache", recordMovingCache},
	{"rounds", recordRounds},
	{"logged-reads", recordLoggedReads},
	{"owed-keys", recordOwedKeys},
	{"scripts-in-use", recordScriptsInUse},
	{"discarded-counts", recordDiscardedCounts},
	{"runs", recordRuns},
	{"backlogs", recordBacklogs},
}

// unlogged names the wrappers, which the log stores as fields, the pure queries, and FT.CURSOR, which always fails.
var unlogged = []string{"diskv.db", "diskv.once", "diskv.served", "diskv.watch", "ft.cursor", "randomkey", "scan"}

// recordLog writes the golden log, and checks that it has every command.
func recordLog(dir string) {
	seen := map[*kv.Spec]bool{}
	for _, c := range chapters {
		chapter := c.record(seen)
		var b bytes.Buffer
		check(goldenlog.Write(&b, chapter))
		check(os.WriteFile(filepath.Join(dir, c.name+".gz"), b.Bytes(), 0o644))
		log.Printf("%s: %d slots, %d bytes", c.name, len(chapter.Slots), b.Len())
	}
	if missing := missingCommands(seen); len(missing) > 0 {
		log.Panicf("these commands never succeed in the log; add them to a chapter: %q", missing)
	}
}

// record runs a workload at the newest level, and adds the commands that have succeeded to seen.
func (w workload) record(seen map[*kv.Spec]bool) *goldenlog.Chapter {
	r := newRecorder(&goldenlog.Chapter{Name: w.name, Level: release.Current}, seen, 0)
	w.write(r)
	r.image()
	return r.chapter
}

// missingCommands returns the names of the logged commands that are not in seen.
func missingCommands(seen map[*kv.Spec]bool) (missing []string) {
	for _, spec := range kv.Commands().All() {
		if len(spec.Subcommands) == 0 && !seen[spec] && !slices.Contains(unlogged, spec.Name) {
			missing = append(missing, spec.Name)
		}
		for _, sub := range spec.Subcommands {
			if !seen[sub] && sub.Name != "kill" { // KILL always fails
				missing = append(missing, spec.Name+" "+sub.Name)
			}
		}
	}
	return missing
}

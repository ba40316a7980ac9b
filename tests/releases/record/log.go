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

var chapters = []struct {
	name  string
	write func(*recorder)
}{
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
}

// unlogged names the wrappers, which the log stores as fields, the pure queries, and FT.CURSOR, which always fails.
var unlogged = []string{"diskv.db", "diskv.once", "diskv.served", "diskv.watch", "ft.cursor", "randomkey", "scan"}

// recordLog writes the golden log, and checks that it has every command.
func recordLog(dir string) {
	seen := map[*kv.Spec]bool{}
	for _, c := range chapters {
		r := newRecorder(&goldenlog.Chapter{Name: c.name, Level: release.Current}, seen, 0)
		c.write(r)
		r.image()
		var b bytes.Buffer
		check(goldenlog.Write(&b, r.chapter))
		check(os.WriteFile(filepath.Join(dir, c.name+".gz"), b.Bytes(), 0o644))
		log.Printf("%s: %d slots, %d bytes", c.name, len(r.chapter.Slots), b.Len())
	}
	var missing []string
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
	if len(missing) > 0 {
		log.Panicf("these commands never succeed in the log; add them to a chapter: %q", missing)
	}
}

package monitor

import (
	"diskv/internal/state/switchover"
	"diskv/server/node"
)

// reportMigration describes a move by diskvctl migrate.
type reportMigration struct {
	Phase  string `json:"phase"`
	Source string `json:"source"` // the primary of Redis, or the last one
	// Unfinished means that a command is under way, or has to be repeated.
	Unfinished bool `json:"unfinished"`
}

func migrationOf(s *node.Status) *reportMigration {
	if s.Migration == switchover.None {
		return nil
	}
	return &reportMigration{s.Migration.String(), s.MigrationSource, s.Migration.Unfinished()}
}

// compareMigration notes the phase of a move. A status may skip the short ones.
func (j *journal) compareMigration(s *node.Status) {
	if s.Migration == j.last.Migration || s.Migration.Unfinished() {
		return
	}
	switch s.Migration {
	case switchover.None:
		j.note("move", "The move has ended.")
	case switchover.Switched:
		j.note("move", "The group is the primary, and %s its replica.", s.MigrationSource)
	case switchover.Returned:
		j.note("move", "The move was reversed: %s is the primary again.", s.MigrationSource)
	default:
		j.note("move", "A move from %s has begun.", s.MigrationSource)
	}
}

package config

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"diskv/internal/state/groupopt"
	"diskv/internal/sys/blob"
	"diskv/internal/sys/envelope"
	"diskv/paxos"
)

// nameShared completes Named for a program that has left it nil. It precedes the defaults.
func (o *Options) nameShared() {
	if o.Named != nil {
		return
	}
	o.Named = []string{}
	for option, set := range [groupopt.Count]bool{
		groupopt.Retention: o.ArchiveRetention != 0, groupopt.Databases: o.Databases != 0,
		groupopt.Forward: o.Forward, groupopt.SentinelName: o.SentinelName != "", groupopt.SentinelOpen: o.SentinelOpen,
	} {
		if set {
			o.Named = append(o.Named, groupopt.Option(option).String())
		}
	}
}

// SharedFlags returns this member's values of the options that a group shares. formed is the service
// with which the group has formed. The options must be complete.
func (o *Options) SharedFlags(formed paxos.Service) groupopt.Flags {
	f := groupopt.Flags{Values: groupopt.Values{
		groupopt.Archive: ArchiveLocation(o.Archive), groupopt.Retention: o.ArchiveRetention.String(),
		groupopt.Databases: strconv.Itoa(o.Databases), groupopt.Forward: "no", groupopt.SentinelName: o.SentinelName, groupopt.SentinelOpen: "no",
	}}
	keys, _ := envelope.ParsePublicKeys(o.BackupPublicKey) // checkShared reports the error
	f.Values[groupopt.BackupKey] = string(keys)
	if o.SentinelOpen {
		f.Values[groupopt.SentinelOpen] = "yes"
	}
	if o.Forward || o.ForwardIfConverted && formed == paxos.ServicePlain {
		f.Values[groupopt.Forward] = "yes"
	}
	for _, name := range o.Named {
		if option, ok := groupopt.Find(name); ok && option != groupopt.Archive && option != groupopt.BackupKey {
			f.Named = f.Named.With(option)
		}
	}
	if o.Archive != "" { // an empty variable is no order to end the backups
		f.Named = f.Named.With(groupopt.Archive)
	}
	return f
}

// ArchiveLocation returns the spelling of a location that means the same in every process.
func ArchiveLocation(location string) string {
	if scheme, rest, isURL := strings.Cut(location, "://"); isURL {
		return scheme + "://" + strings.TrimRight(rest, "/")
	}
	if location == "" {
		return ""
	}
	if absolute, err := filepath.Abs(location); err == nil {
		return absolute
	}
	return location
}

// CheckArchive returns the reason why a member cannot open the location of its archive. It does not contact the store.
func (o *Options) CheckArchive() error {
	if o.Archive == "" {
		return nil
	}
	if _, err := blob.Open(o.Archive); err != nil {
		return fmt.Errorf("--archive: %w", err)
	}
	return nil
}

// checkShared reports a value that a group could not store.
func (o *Options) checkShared() error {
	if _, err := envelope.ParsePublicKeys(o.BackupPublicKey); err != nil {
		return fmt.Errorf("--%v: %w", groupopt.BackupKey, err)
	}
	for option, value := range o.SharedFlags(o.Service).Values {
		if option := groupopt.Option(option); option.Check(value) != nil {
			return fmt.Errorf("--%v: a value of %d bytes is too long", option, len(value))
		}
	}
	return nil
}

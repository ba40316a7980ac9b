package health

import (
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	flushed  = "mass_deletion0:keys=5000,time=60,first=7.2,last=7.2,one_connection=1"
	looped   = "mass_deletion0:keys=300,time=60,first=7.2,last=90.1"
	kept     = ",kept_from=7.2,kept_until=3900"
	culprit  = " mass_deletion0_user:ops mass_deletion0_client:[::1]:5123 mass_deletion0_command:DEL"
	patterns = ` mass_deletion0_pattern0:"order:*" mass_deletion0_pattern1:"\x1b*"`
	pointer  = "UTC. diskvctl status prints the command for a user with the permissions +client|list and +slowlog|get."
	archived = " archive_enabled:1 option_archive:s3://b option_archive_retention:168h0m0s"
)

// withAddresses gives the members the addresses a:1, b:1 and so on.
func withAddresses(g *Group) *Group {
	for i, m := range g.Members {
		m.Address = string(rune('a'+i)) + ":1"
	}
	return g
}

func TestMassDeletionIsAnnouncedWithItsUndo(t *testing.T) {
	found := judged(withAddresses(serving(flushed + kept + culprit + " mass_deletion0_client_name:cleanup")))
	require.Len(t, found, 1)
	require.Less(t, found[0].Severity, Fault, "an upgrade may go on")
	require.Equal(t, "user ops at [::1]:5123 (cleanup) deleted 5000 keys of the group with DEL on 1970-01-01 at 00:01:00 UTC. "+
		"If that was a mistake, it can be undone until 1970-01-01 at 01:05 UTC. This shows the plan, and --yes applies it: "+
		"diskvctl --addr a:1 undo --from diskv://a:1 --kind deletion --slot 7.2", found[0].String())

	for info, want := range map[string]string{
		flushed + kept:              "a client deleted 5000 keys of the group on 1970",
		flushed + kept + ",group=2": "--from diskv://a:1 --group 2 --kind deletion --slot 7.2",
		flushed + kept + " option_backup_public_key:age1a": "--from diskv://a:1 --private-key FILE --kind deletion --slot 7.2",
		flushed + kept + archived:                          "undo all of it until 1970-01-08 at 00:01 UTC",
		flushed + archived:                                 pointer,
		flushed + culprit + " archive_enabled:1 option_archive:s3://b option_archive_retention:0s": "the archive can undo it at any time. This",
		flushed + archived + culprit: "until 1970-01-08 at 00:01 UTC. This shows the plan, and --yes applies it: diskvctl --addr a:1 undo --from s3://b --kind deletion --slot",
		flushed:                      "restore a backup",
		looped + ",kept_from=9.1,kept_until=3900" + archived + culprit:                  "--from s3://b --kind deletion --since 7.2",
		looped + kept + ",removal=1" + culprit:                                          "--kind removal",
		looped + kept:                                                                   pointer,
		looped + kept + archived + culprit:                                              "cannot tell the mistake from rightful deletions of any keys by that user and host",
		looped + kept + ",patterns=1" + culprit:                                         pointer,
		looped + kept + ",patterns=2" + culprit + patterns:                              `--client ::1/ --deleted 'order:*' --deleted $'\x1b\x2a'`,
		looped + kept + ",patterns=2,one_connection=1" + culprit + patterns:             "rightful deletions of keys with such names by that connection",
		looped + kept + culprit:                                                         "--since 7.2 --until 90.1 --by ops --client ::1/",
		looped + kept + ",one_connection=1" + culprit:                                   "--by ops --client '[::1]:5123'",
		looped + kept + culprit + " mass_deletion0_client_name:$(x)":                    "--by ops --client '::1/$(x)'",
		looped + ",one_connection=1,deleters=1,kept_from=9.1,kept_until=3900" + culprit: "except for its first keys. This shows the plan, and --yes applies it: diskvctl --addr a:1 undo --from diskv://a:1 --kind deletion --since 9.1",
	} {
		require.Contains(t, judged(withAddresses(serving(info)))[0].String(), want, info)
	}
}

func TestMassDeletionComesFromTheMemberThatKnowsMost(t *testing.T) {
	const lagging = "mass_deletion0:keys=200,time=59,first=7.2,last=50.1" + kept
	for source, infos := range map[string][]string{
		"a:1": {looped + kept, looped + kept, lagging},
		"b:1": {"", looped + kept, looped},
		"c:1": {looped, lagging, looped + kept},
	} {
		for i := range infos {
			infos[i] += culprit
		}
		found := judged(withAddresses(serving(infos...)))
		require.Len(t, found, 1)
		require.Contains(t, found[0].Command, "diskv://"+source+" --kind deletion --since 7.2 --until 90.1")
	}
	found := Deletions(serving(looped + " mass_deletion1:keys=1,time=60,first=95.1,last=95.1"))
	require.Len(t, found, 2)
	require.Contains(t, found[0].Text, "deleted 1 key of")
}

func TestCulpritSendsNoControlCharacters(t *testing.T) {
	found := judged(serving(looped + kept + ` mass_deletion0_user:"a\x1b[2J"`))
	require.NotContains(t, found[0].String(), "\x1b")
	require.Contains(t, found[0].Command, `--by $'\x61\x1b\x5b\x32\x4a'`)
}

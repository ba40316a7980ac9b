package main

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/internal/release"
	"diskv/paxos"
	"diskv/replica"
)

func TestCheckListsAllProblemsAndWritesNothing(t *testing.T) {
	t.Chdir(t.TempDir())
	faulty := []string{`requirepass "sesame`, "include none", "maxmemroy 1", "databases 1000", "max-memory lots", "slow-sync -1s",
		"timeout soon", "loadmodule x", "user ada +gte", "user bob sesame", "cluster-enabled yes", "port many"}
	got := runNow(t, noEnv, "--check", "--config", writeFile(t, "conf", strings.Join(faulty, "\n")+"\nhz 5\ndir new\nlogfile log"))
	require.Equal(t, cli.ExitUsage, got.status)
	for i, line := range faulty {
		require.Contains(t, got.stdout, fmt.Sprintf("conf:%d: ", i+1), line)
	}
	require.Contains(t, got.stderr, fmt.Sprint(len(faulty), " problems"), got.stdout)
	require.NotContains(t, got.stdout, "sesame")
	require.Contains(t, runNow(t, noEnv, "--config", writeFile(t, "conf", "timeout soon\nhz fast")).stderr, "diskvd --check lists")

	got = runNow(t, noEnv, "--check", "--listen", "127.0.0.1:0", "--config", writeFile(t, "conf", "hz 5\ndir new\nlogfile log\nrename-command FLUSHDB \"\""))
	require.Zero(t, got.status, got.stderr)
	require.Equal(t, "note: these directives have no effect in diskv: hz\nthe configuration is valid\n", got.stdout)
	entries, err := os.ReadDir(".")
	require.NoError(t, err)
	require.Len(t, entries, 1)
}

func TestCheckSeesPathsThatAStartCannotCreate(t *testing.T) {
	t.Chdir(t.TempDir())
	writeFile(t, "file", "")
	require.NoError(t, os.Symlink("unmounted/data", "link"))
	require.NoError(t, os.Mkdir("empty", 0o750))
	for content, want := range map[string]string{
		"hz 5\nunixsocket run/redis/s":           "conf:2: unixsocket run/redis/s: the directory run/redis does not exist",
		"port 0\nunixsocket run/s":               "conf:2: unixsocket run/s: the directory run does not exist",
		"dir new\nunixsocket run/s":              "the directory new/run does not exist",
		"unixsocket file/s":                      "file is no directory",
		"unixsocket file":                        "is no socket",
		"unixsocket " + strings.Repeat("s", 108): "give a shorter one",
		"listen unix:run/s":                      "conf:1: --listen unix:run/s: the directory run",
		"sentinel-listen unix:run/s":             "conf:1: --sentinel-listen unix:run/s: the directory run",
		"log-file logs/log":                      "conf:1: --log-file logs/log: the directory logs",
		"log-file .":                             "conf:1: --log-file .: this is a directory",
		"dir link":                               "link is a link to unmounted/data, which does not exist",
		"dir link/data":                          "link is a link to unmounted/data",
		"log-file link":                          "the directory unmounted does not exist",
		"dir empty\nlog-file empty/x.txt":        "must end with .log",
		"http localhost:7379":                    "give another port",
		"http :7379":                             "give another port",
		"sentinel-listen localhost:7379":         "other than that of --listen",
		"dir file/data":                          "file is no directory",
		"http unix:/run/s":                       "give HOST:PORT",
		"listen 127.0.0.1:837o":                  "conf:1: --listen 127.0.0.1:837o: a port is",
		"http 8379":                              "conf:1: --http 8379: give HOST:PORT",
		"http 127.0.0.1:99999":                   "at most 65535",
		"http 127.0.0.1:7379":                    "give another port",
	} {
		got := runNow(t, noEnv, "--check", "--config", writeFile(t, "conf", content))
		require.Contains(t, got.stdout, want)
		if strings.Contains(got.stdout, "does not exist") { // the start may be on another machine
			require.Regexp(t, `(?s)^note: conf:\d: .*\nthe configuration is valid\n$`, got.stdout)
			require.Zero(t, got.status, content)
		} else {
			require.Contains(t, got.stderr, "1 problem would stop the start", content)
		}
	}
	for _, content := range []string{"unixsocket s", "dir new\nunixsocket s", "dir new/data\nlisten unix:new/s", "logfile logs/log", "http 127.0.0.2:7379"} {
		got := runNow(t, noEnv, "--check", "--config", writeFile(t, "conf", content))
		require.Zero(t, got.status, "%s: %s", content, got.stdout)
	}
}

func TestCheckGivesTheErrorOfTheStartForAWrongPlace(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.Mkdir("used", 0o750))
	id := replica.Identity{Group: 1, Index: 1, Size: 3, Phase: replica.PhaseForming, Incarnation: paxos.Incarnation{Nonce: 1}, Release: release.Current}
	writeFile(t, "used/IDENTITY", string(replica.AppendIdentity(nil, id)))
	const a, b, c = "127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"
	const peers = " --peers " + a + "," + b + "," + c
	for line, want := range map[string]string{
		"--dir used --listen " + a + peers:                     "belongs to member 1, not to member 0",
		"--dir used --group 2 --listen " + b + peers:           "not to group 2",
		"--dir used --listen " + b + peers + ",[::1]:4":        "belongs to a group of 3 members",
		"--dir new --listen " + a + peers + " --join " + b:     "give only one of them",
		"--dir new --listen " + a + " --join " + a:             "own address",
		"--dir new --listen " + a + " --archive s3://":         "--archive: ",
		"--dir new --listen " + a + " --archive used/IDENTITY": "is a file",
	} {
		require.Contains(t, runNow(t, noEnv, strings.Fields(line+" --check")...).stdout, want)
	}
	for _, line := range []string{"--dir used --listen " + b + peers, "--dir new --listen " + a + " --join " + b} {
		got := runNow(t, noEnv, strings.Fields(line+" --check")...)
		require.Zero(t, got.status, got.stdout)
	}
}

func TestCheckNotesAnAddressOfAnotherMachine(t *testing.T) {
	t.Chdir(t.TempDir())
	got := runNow(t, noEnv, "--check", "--config", writeFile(t, "conf", "bind 127.0.0.2 192.0.2.201 -192.0.2.202\nrequirepass sesame"))
	require.Equal(t, 1, strings.Count(got.stdout, "this machine lacks"), got.stdout)
	require.Contains(t, got.stdout, "note: this machine lacks the address 192.0.2.201")
}

func TestCheckFindsAddressesThatOverlapOrAreTaken(t *testing.T) {
	t.Chdir(t.TempDir())
	for lines, overlap := range map[string]bool{
		"bind 127.0.0.1 localhost": true, "bind 0.0.0.0 127.0.0.1": true,
		"bind 127.0.0.1 -::1": false, "bind 0.0.0.0 -::": false, "port 7001\nhttp :7002": false,
	} {
		got := runNow(t, noEnv, "--check", "--config", writeFile(t, "conf", lines+"\nrequirepass sesame"))
		require.Equal(t, overlap, strings.Contains(got.stdout, "overlap: leave one out"), lines)
		require.Equal(t, overlap, got.status != 0, lines)
	}
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer taken.Close()
	got := runNow(t, noEnv, "--check", "--listen", taken.Addr().String())
	require.Zero(t, got.status)
	require.Contains(t, got.stdout, "note: a process listens on "+taken.Addr().String())
}

func TestNoFileOrSecretHidesAnotherProblem(t *testing.T) {
	t.Chdir(t.TempDir())
	got := runNow(t, noEnv, strings.Fields("--check --tls-cert-file no.crt --tls-key-file no.key --tls-ca-file no.ca --source-ca-file no.source")...)
	for _, file := range []string{"no.crt", "no.key", "no.ca", "--source-ca-file: open no.source"} {
		require.Contains(t, got.stdout, file)
	}
	got = runNow(t, noEnv, "--check", "--listen", "127.0.0.1:1", "--peers", "127.0.0.1:1,127.0.0.2", "--password-file", writeFile(t, "password", "sesame"))
	require.Contains(t, got.stdout, "--peers, member 1")
	require.Contains(t, got.stdout, "a password needs a cluster secret")
}

func TestAConfigLineThatOverridesThePasswordVariableIsNoted(t *testing.T) {
	t.Chdir(t.TempDir())
	file := writeFile(t, "conf", "password-file "+writeFile(t, "password", "sesame"))
	got := runNow(t, envOf(map[string]string{"DISKV_PASSWORD": "other"}), "--check", "--config", file)
	require.Contains(t, got.stdout, "conf:1: password-file overrides DISKV_PASSWORD")
}

func TestCheckNotesTheFilesThatAStartWouldDoWithout(t *testing.T) {
	t.Chdir(t.TempDir())
	got := runNow(t, noEnv, "--check", "--config", writeFile(t, "conf", "logfile none/log\npidfile none/pid"))
	require.Zero(t, got.status)
	require.Regexp(t, `note: logfile \S*none/log would have no effect: .*\nnote: pidfile \S*none/pid would have no effect`, got.stdout)
}

func TestALogMayLieInAnEmptyDataDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.Mkdir("empty", 0o750))
	require.Zero(t, runNow(t, noEnv, "--check", "--dir", "empty", "--log-file", "empty/diskv.log").status)
	require.Contains(t, runNow(t, noEnv, "--dir", "empty", "--log-file", "empty/messages").stderr, "must end with .log")
	require.NoFileExists(t, "empty/messages")
}

func TestCheckGoesOnAfterEachWrongFlag(t *testing.T) {
	t.Chdir(t.TempDir())
	lines := []string{"password-file nope", "max-value-bytes 1", "databases 100", "election-timeout 1ms", "http x", "max-memory 1", "slow-sync -1s"}
	got := runNow(t, noEnv, "--check", "--config", writeFile(t, "conf", strings.Join(lines, "\n")))
	for i := range lines {
		require.Contains(t, got.stdout, fmt.Sprintf("conf:%d: ", i+1), lines[i])
	}
}

func TestCommandLinesOfRedisNameTheRightFlag(t *testing.T) {
	for line, want := range map[string]string{
		"redis.conf": "diskvd --config redis.conf", "--port 6379": "--listen HOST:PORT", "--requirepass=sesame": "--password-file", "--hz 5": "--config",
	} {
		got := runNow(t, noEnv, strings.Fields(line)...)
		require.Equal(t, cli.ExitUsage, got.status)
		require.Contains(t, got.stderr, want)
		require.NotContains(t, got.stderr, "sesame")
	}
}

func TestNoWayToNameADirectoryHidesItsData(t *testing.T) {
	root := t.TempDir()
	t.Chdir(root)
	require.NoError(t, os.Mkdir("redis", 0o750))
	writeFile(t, "redis/dump.rdb", "REDIS0011")
	refuses := func(want string) {
		t.Helper()
		require.Contains(t, runNow(t, noEnv, "--check", "--dir", "redis").stdout, want)
		require.Contains(t, runNow(t, noEnv, "--listen", "127.0.0.1:0", "--dir", "redis").stderr, want)
	}
	refuses("import " + filepath.Join(root, "redis/from-redis/dump.rdb"))
	require.Contains(t, runNow(t, noEnv, "--listen", "127.0.0.1:0", "--dir", "redis/diskv-data").stderr, "holds data of Redis")
	require.NoError(t, os.Remove("redis/dump.rdb"))
	require.NoError(t, os.Mkdir("redis/diskv-data", 0o750))
	refuses("puts the data: give --dir redis/diskv-data")

	require.NoError(t, os.MkdirAll("damaged/snapshot", 0o750))
	writeFile(t, "damaged/snapshot/00000000000000000009.snap", "")
	require.Contains(t, runNow(t, noEnv, "--check", "--dir", "damaged").stdout, "has lost its IDENTITY")
	got := runNow(t, noEnv, "--listen", "127.0.0.1:0", "--config", writeFile(t, "conf", "dir damaged"))
	require.Contains(t, got.stderr, "has lost its IDENTITY")
	require.NoDirExists(t, "damaged/diskv-data")
}

func TestCheckGoesOnAfterWhatItCannotParse(t *testing.T) {
	t.Chdir(t.TempDir())
	file := writeFile(t, "conf", "timeout \"5\nnonsense 1")
	env := envOf(map[string]string{"DISKV_MAX_CLIENTS": "many", "DISKV_UPGRADE_DELAY": "3"})
	line := "--max-memory 2gigs --requirepass -sesame --slow-sync=5 stray --check --peers a:1,a:1 --archive s3:// --config " + file + " --http"
	wanted := []string{
		`--max-memory "2gigs"`, "unknown flag: --requirepass", `--slow-sync "5"`, "needs an argument: --http",
		"DISKV_MAX_CLIENTS", "DISKV_UPGRADE_DELAY", "conf:1: ", "conf:2: ", "--peers", "--archive: ",
	}
	for _, command := range []string{"", "shardmaster "} {
		got := runNow(t, env, strings.Fields(command+line)...)
		require.Equal(t, cli.ExitUsage, got.status)
		for _, want := range wanted {
			require.Contains(t, got.stdout, want)
		}
		require.Contains(t, got.stderr, fmt.Sprint(len(wanted)+1, " problems"), "with the stray word: %s", got.stdout)
		require.NotContains(t, got.stdout, "sesame")
	}
	got := runNow(t, envOf(map[string]string{"DISKV_CHECK": "yes"}), "--max-memory", "2gigs", "--slow-sync", "5")
	require.Contains(t, got.stderr, "2 problems")

	got = runNow(t, noEnv, "--check=no", "--max-memory", "2gigs")
	require.Equal(t, cli.ExitUsage, got.status, "a start still refuses")
	require.Contains(t, got.stderr, `--max-memory "2gigs"`)
	require.Contains(t, runNow(t, noEnv, "--check", "--help").stdout, "Common flags")
}

func TestCheckListsEachWrongLineAboutSockets(t *testing.T) {
	t.Chdir(t.TempDir())
	lines := "port x\ntls-port y\nunixsocketperm z\nunixsocketgroup no-such-group\nunixsocket s"
	require.Contains(t, runNow(t, noEnv, "--check", "--config", writeFile(t, "conf", lines)).stderr, "4 problems")
}

func TestARelativeArchiveGetsAWarning(t *testing.T) {
	t.Chdir(t.TempDir())
	got := runNow(t, noEnv, "--check", "--archive", "backups")
	require.Zero(t, got.status)
	require.Contains(t, got.stdout, "a start in another directory moves the archive")
	for _, location := range []string{"/backups", "s3://bucket/backups"} {
		require.NotContains(t, runNow(t, noEnv, "--check", "--archive", location).stdout, "moves the archive")
	}
}

package main

import (
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/internal/sys/certs"
	"diskv/internal/sys/sockets"
	"diskv/server"
	"diskv/server/config"
	"diskv/tests/support/bubble"
	"diskv/tests/support/process"
)

func writeFile(t *testing.T, path, content string) string {
	t.Helper()
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

// configured returns the options for a config file, an environment and a command line.
func configured(t *testing.T, content string, env map[string]string, args ...string) server.Options {
	t.Helper()
	o := newOptions(envOf(env))
	cmd := serveCommand(o)
	require.NoError(t, cmd.ParseFlags(append(args, "--config", writeFile(t, filepath.Join(t.TempDir(), "conf"), content))))
	require.NoError(t, cli.Environment(cmd.Flags(), o.env))
	require.NoError(t, o.readConfig(cmd.Flags()))
	opts, err := o.options(cmd)
	require.NoError(t, err)
	return opts
}

func TestFlagsAndVariablesOverrideTheFile(t *testing.T) {
	opts := configured(t, "MaxClients 1\ndatabases 2\ngroup 3\ngroup 4\nport 1\nbootstrap\npeers a:1 b:2\npeers c:3\nrequirepass x\nhz 5",
		map[string]string{"DISKV_MAX_CLIENTS": "8", "DISKV_DATABASES": "9", "DISKV_PASSWORD": "y"}, "--max-clients", "7", "--listen", "b:2")
	require.Equal(t, []any{7, 9, uint64(4), "b:2", true}, []any{opts.MaxClients, opts.Databases, opts.Group, opts.Listen, opts.Bootstrap})
	require.Equal(t, []string{"a:1", "b:2", "c:3"}, opts.Peers)
	require.Empty(t, opts.Sockets)
	require.Len(t, opts.Directives, 1, "only hz")
}

func TestAddressesOfRedis(t *testing.T) {
	for content, listen := range map[string]string{
		"":                                    "127.0.0.1:7379",
		"port 6379":                           "127.0.0.1:6379",
		"bind 127.0.0.1 10.0.0.1 -::1":        "10.0.0.1:7379",
		"bind * -::*":                         "0.0.0.0:7379",
		"port 0\nunixsocket /s":               "unix:/s",
		"bind a b\nport 1\npeers c:1,b:1,d:1": "b:1",
	} {
		require.Equal(t, listen, configured(t, content, nil).Listen, content)
	}
	opts := configured(t, "port 0\ntls-port 2\nbind ::1 -a\ntls-cert-file c\ntls-ca-cert-file ca\nunixsocket /s\nunixsocketperm 770", nil)
	require.Equal(t, []config.Socket{{Address: "[::1]:2"}, {Address: "a:2", Optional: true}, {Address: "unix:/s", Mode: 0o770}}, opts.Sockets)
	require.True(t, opts.TLSAuthClients, "as in Redis")
	require.Equal(t, "ca", opts.TLS.CA)
}

func TestFaultsInTheFileNameTheirLine(t *testing.T) {
	t.Chdir(t.TempDir())
	writeFile(t, "users", "user ada on >sesame\nuser bob on sesame")
	writeFile(t, "roles", "role reader ~a +get")
	for content, want := range map[string]string{
		"maxmemroy 1gb":                                "conf:2: unknown directive maxmemroy: did you mean maxmemory?",
		"requirepass=sesame":                           "conf:2: write a space between requirepass and its value",
		"sesame":                                       "conf:2: this is no directive",
		"requirepass open sesame":                      "conf:2: requirepass takes one value, not 2",
		"timeout soon":                                 "conf:2: timeout: argument couldn't be parsed into an integer",
		"maxmemory-policy any":                         "conf:2: maxmemory-policy: argument(s) must be one of",
		"databases 1000":                               "conf:2: --databases 1000: must be between 1 and 64",
		"max-memory lots":                              `conf:2: max-memory "lots": must be a size`,
		"port 0":                                       "conf:2: port leaves the member without an address",
		"port 1\ntls-port 2\ntls-cert-file c":          "conf:2: a member with TLS has no port without it",
		"tls-port 2":                                   "conf:2: tls-port needs tls-cert-file",
		"tls-key-file-pass sesame":                     "conf:2: tls-key-file-pass: diskv reads no encrypted keys",
		"rename-command CONFIG sesame":                 "conf:2: rename-command: diskv cannot rename",
		`rename-command FLUSHAL ""`:                    `conf:2: rename-command: there is no command "FLUSHAL"`,
		"loadmodule /json.so":                          "conf:2: loadmodule: diskv loads no modules",
		"slaveof 127.0.0.1 1":                          "conf:2: slaveof: each start would replace the data",
		"cluster-enabled yes":                          "conf:2: cluster-enabled: this would be a separate store",
		"user ada +gte >sesame":                        `conf:2: user: rule "+gte": Unknown command`,
		"user ada (+get >sesame)":                      "conf:2: user: rule 1: Syntax error",
		"user ada\nuser ada":                           "conf:3: Duplicate user 'ada' found: join this line with conf:2",
		"aclfile users":                                "users:2: user: rule 2: Syntax error",
		"aclfile roles":                                "roles:1: role: diskv has no roles",
		"role reader ~a +get":                          "conf:2: role: diskv has no roles",
		"user ada >sesame role=reader":                 "conf:2: user: diskv has no roles",
		"preload-file rdb:/dump.rdb":                   "conf:2: preload-file: diskv loads no file of Redis at its start",
		"tls-alt-key-file-pass sesame":                 "conf:2: tls-alt-key-file-pass: a member presents only",
		"tls-expected-peer-name a.example":             "conf:2: tls-expected-peer-name: diskv checks",
		"tls-groups prime256v1":                        "conf:2: tls-groups: diskv cannot restrict",
		"repl-compression gzip":                        "conf:2: repl-compression: argument(s) must be one of",
		"aclfile none":                                 "aclfile: open none: no such file",
		"requirepass sesame\npeers 127.0.0.1:7379 b:2": "needs a cluster secret",
	} {
		got := runNow(t, noEnv, "--config", writeFile(t, "conf", "# first\n"+content))
		require.Equal(t, cli.ExitUsage, got.status, content)
		require.Contains(t, got.stderr, want)
		require.NotContains(t, got.stderr, "sesame")
	}
	require.NoDirExists(t, "diskv-data")
}

func TestPIDFileReplacesNoOtherFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pid")
	for _, content := range []string{"REDIS0011", fmt.Sprint(os.Getppid())} {
		writePID(writeFile(t, path, content), slog.New(slog.DiscardHandler))()
		kept, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Equal(t, content, string(kept))
	}
	remove := writePID(writeFile(t, path, ""), slog.New(slog.DiscardHandler))
	writeFile(t, path, "1")
	remove()
	require.FileExists(t, path)
}

func TestNodeMovesIntoTheDirectoryOfRedis(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir, err := os.MkdirTemp("", "diskvd") // socket paths have a low length limit
		require.NoError(t, err)
		t.Cleanup(func() { _ = os.RemoveAll(dir) })
		permissions := ""
		if bubble.Real { // only a real socket has a file
			permissions = "unixsocketperm 700"
		}
		dump := writeFile(t, filepath.Join(dir, "dump.rdb"), "REDIS0011")
		file := writeFile(t, filepath.Join(dir, "redis.conf"), strings.ReplaceAll("\ufeffdir "+dir+`
		port 0
		unixsocket s
		`+permissions+`
		logfile log
		pidfile pid
		daemonize yes
		save 900 1
		save 60 10000
		min-free-bytes 1
		REQUIREPASS "open sesame"
		maxmemory-policy allkeys-lru
		timeout 300`, "\n", "\r\n"))
		socket := filepath.Join(dir, "s")
		session := func(commands ...string) (replies string) {
			await(t, "unix:"+socket, "OK", "AUTH", "open sesame")
			c, err := process.Dial("unix:" + socket)
			require.NoError(t, err)
			defer c.Close()
			_, err = c.Do("GET", "k")
			require.ErrorContains(t, err, "NOAUTH")
			_, err = c.Do("AUTH", "open sesame")
			require.NoError(t, err)
			for _, command := range commands {
				v, err := c.Do(strings.Fields(command)...)
				require.NoError(t, err)
				if len(v.Elems) > 0 {
					v = v.Elems[1]
				}
				replies += string(v.Str) + ";"
			}
			return replies
		}

		aside := filepath.Join(dir, "from-redis")
		refused := runNow(t, noEnv, "--config", file)
		require.Equal(t, cli.ExitFailure, refused.status)
		require.Contains(t, refused.stderr, fmt.Sprintf("mkdir %s && mv %s %[1]s ;", aside, dump))
		require.Contains(t, refused.stderr, fmt.Sprintf("diskvctl --addr unix:%s import %s/dump.rdb", socket, aside))
		require.NoDirExists(t, filepath.Join(dir, "diskv-data"))
		require.NoError(t, os.Mkdir(aside, 0o750))
		require.NoError(t, os.Rename(dump, filepath.Join(aside, "dump.rdb")))

		p := start(t, "--config", file)
		require.Equal(t, "OK;allkeys-lru;900 1 60 10000;OK;OK;",
			session("SET k v", "CONFIG GET maxmemory-policy", "CONFIG GET save", "CONFIG SET timeout 400 lfu-log-factor 7", "CONFIG REWRITE"))
		if bubble.Real {
			info, err := os.Stat(socket)
			require.NoError(t, err)
			require.EqualValues(t, 0o700, info.Mode().Perm())
		}
		for path, want := range map[string]string{
			"pid": fmt.Sprintln(os.Getpid()), "log": `directives="daemonize save"`, "from-redis/dump.rdb": "REDIS0011", "redis.conf": "timeout 400\r\nlfu-log-factor 7\r\n",
		} {
			content, err := os.ReadFile(filepath.Join(dir, path))
			require.NoError(t, err)
			require.Contains(t, string(content), want)
			require.NotContains(t, string(content), "standalone-replies", "Redis could not read the file")
		}
		require.Equal(t, cli.ExitOK, p.end())
		require.NoFileExists(t, filepath.Join(dir, "pid"))
		require.FileExists(t, filepath.Join(dir, "diskv-data", "IDENTITY"))

		writeFile(t, dump, "REDIS0011") // a store that exists starts beside it
		p = start(t, "--config", file)
		require.Equal(t, "v;400;", session("GET k", "CONFIG GET timeout"))
		require.Empty(t, p.stderr.String())
	})
}

func TestLogLevelOfTheFileAndOfConfigSet(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir, port := t.TempDir(), freePort(t, 1)
		addr := fmt.Sprint("127.0.0.1:", port)
		file := writeFile(t, filepath.Join(t.TempDir(), "conf"), fmt.Sprintf("dir %q\nport %d\nmin-free-bytes 1\nloglevel warning", dir, port))
		p := start(t, "--config", file)
		logged := func(level string) string {
			before := p.stderr.String()
			await(t, addr, "OK", "REPLICAOF", "NO", "ONE")                     // a notice
			await(t, addr, "OK", "CONFIG", "SET", "proto-max-bulk-len", "4gb") // a warning
			lines := strings.TrimPrefix(p.stderr.String(), before)
			await(t, addr, "OK", "CONFIG", "SET", "loglevel", level)
			return fmt.Sprint(strings.Contains(lines, "level=INFO"), strings.Contains(lines, "level=WARN"))
		}
		await(t, addr, "OK", "SET", "k", "v")
		require.NotContains(t, p.stderr.String(), "msg=serving")
		require.Equal(t, []string{"false true", "false false", "true true"}, []string{logged("nothing"), logged("notice"), logged("notice")})
	})
}

func TestTLSFromAFile(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir, port := t.TempDir(), freePort(t, 1)
		authority := filepath.Join(dir, "tls")
		require.NoError(t, certs.Generate(authority))
		member := certs.In("tls", "member") // relative to dir, as in Redis
		start(t, "--config", writeFile(t, filepath.Join(dir, "conf"), fmt.Sprintf(
			"dir %q\nmin-free-bytes 1\nport 0\ntls-port %d\ntls-cert-file %s\ntls-key-file %s\ntls-ca-cert-file %s", dir, port, member.Cert, member.Key, member.CA)))
		addr := fmt.Sprint("127.0.0.1:", port)
		answers := func(files certs.Files) bool {
			settings, err := files.Load()
			require.NoError(t, err)
			socket, err := sockets.Dial("tcp", addr)
			if err != nil {
				return false
			}
			c := tls.Client(socket, certs.For(settings, addr))
			defer c.Close()
			_, _ = io.WriteString(c, "PING\r\nQUIT\r\n")
			replies, _ := io.ReadAll(c)
			return strings.HasPrefix(string(replies), "+PONG")
		}
		client := certs.In(authority, "client")
		require.Eventually(t, func() bool { return answers(client) }, patience, 5*time.Millisecond)
		require.False(t, answers(certs.Files{CA: client.CA}), "clients need a certificate")
	})
}

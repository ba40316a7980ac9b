package compat

import (
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
	"github.com/valkey-io/valkey-go"

	"diskv/internal/sys/certs"
	"diskv/tests/support/process"
)

func TestClientsLogInOverTLS(t *testing.T) {
	t.Parallel()
	dir, ctx := filepath.Join(t.TempDir(), "tls"), patiently(t)
	require.NoError(t, certs.Generate(dir))
	files, m := certs.In(dir, "member"), process.StartGroup(t, process.Options{Size: 1}).Members[0]
	tool(t, m, "redis-cli", "acl", "setuser", "app", "on", ">sesame", "~n", "+@all", "-@admin")
	tool(t, m, "redis-cli", "acl", "setuser", "default", "off")
	m.Kill()
	require.NoError(t, m.Start("--tls-cert-file", files.Cert, "--tls-key-file", files.Key))
	url := "rediss://app:sesame@" + m.Addr
	require.Eventually(t, func() bool {
		return exec.Command("redis-cli", "-e", "--tls", "--cacert", files.CA, "-u", url, "set", "n", "1").Run() == nil
	}, patience, 20*time.Millisecond)

	program(t, python, "-c", "import redis, sys; redis.from_url(sys.argv[1], ssl_ca_certs=sys.argv[2]).incr('n')", url, files.CA)
	program(t, "node", "node/tls.mjs", url, files.CA)
	program(t, "ruby", "-r", "redis", "-e", "Redis.new(url: ARGV[0], timeout: 60, ssl_params: {ca_file: ARGV[1]}).incr('n')", url, files.CA)
	config, err := certs.Files{CA: files.CA}.Load()
	require.NoError(t, err)
	goRedis := redis.NewClient(&redis.Options{Addr: m.Addr, Username: "app", Password: "sesame", TLSConfig: config, ReadTimeout: patience})
	defer goRedis.Close()
	require.NoError(t, goRedis.Incr(ctx, "n").Err())
	c, err := valkey.NewClient(valkey.ClientOption{InitAddress: []string{m.Addr}, Username: "app", Password: "sesame", TLSConfig: config})
	require.NoError(t, err)
	defer c.Close()
	n, err := valkeyGo{c}.Incr(ctx, "n")
	require.NoError(t, err)
	require.EqualValues(t, 7, n)
}

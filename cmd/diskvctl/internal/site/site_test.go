package site

import (
	"crypto/x509"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/certs"
)

const year = 365 * 24 * time.Hour

func threeMachines() Plan {
	return Plan{Hosts: []string{"10.0.0.1", "fd00::2", "db3.example"}, Port: 7379, HTTPPort: 8379, Archive: "/backups/a b"}
}

func created(t *testing.T) (dir string) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "site")
	_, err := Create(dir, threeMachines())
	require.NoError(t, err)
	return dir
}

func open(t *testing.T, dir string) *Site {
	t.Helper()
	s, err := Open(dir)
	require.NoError(t, err)
	return s
}

// contents returns all files by their names, and requires that they are private.
func contents(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := make(map[string]string)
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		require.NoError(t, err)
		info, err := e.Info()
		require.NoError(t, err)
		require.Zero(t, info.Mode()&0o077, name)
		if e.IsDir() {
			return nil
		}
		content, err := os.ReadFile(filepath.Join(dir, name))
		all[name] = string(content)
		return err
	}))
	return all
}

// verify checks the certificate of a host as a client that has dialed name.
func verify(t *testing.T, dir, host, name string) error {
	t.Helper()
	pair := certs.In(filepath.Join(dir, "members", host), "member")
	pair.CA = filepath.Join(dir, caCertFile)
	config, err := pair.Load()
	require.NoError(t, err)
	leaf := config.Certificates[0].Leaf
	require.Contains(t, leaf.ExtKeyUsage, x509.ExtKeyUsageClientAuth, "for --tls-auth-clients")
	_, err = leaf.Verify(x509.VerifyOptions{Roots: config.RootCAs, DNSName: name})
	return err
}

func TestEachMachineGetsItsOwnCertificateAndAddresses(t *testing.T) {
	dir := created(t)
	for _, host := range threeMachines().Hosts {
		require.NoError(t, verify(t, dir, host, host))
	}
	require.Error(t, verify(t, dir, "10.0.0.1", "db3.example"))
	all := contents(t, dir)
	require.NotEqual(t, all[passwordFile], all[secretFile])
	require.Contains(t, all["members/10.0.0.1/diskv.env"], "DISKV_LISTEN=10.0.0.1:7379\n")
	require.Equal(t, commonSettings+`DISKV_ARCHIVE='/backups/a b'
DISKV_LISTEN=0.0.0.0:7379
DISKV_HTTP=0.0.0.0:8379
DISKV_ADVERTISE=db3.example:7379
DISKV_PEERS='10.0.0.1:7379,[fd00::2]:7379,db3.example:7379'
`, all["members/db3.example/diskv.env"])
	require.JSONEq(t, `{"hosts": ["10.0.0.1", "fd00::2", "db3.example"], "port": 7379, "http_port": 8379, "archive": "/backups/a b"}`, all[planFile])
}

func TestChangesKeepSecretsAndOwnSettings(t *testing.T) {
	dir := created(t)
	before := contents(t, dir)
	const first, own = "members/10.0.0.1/diskv.env", "DISKV_MAX_MEMORY=2gb"
	require.NoError(t, os.WriteFile(filepath.Join(dir, first), []byte(before[first]+own), 0o600))
	require.NoError(t, open(t, dir).Add("10.0.0.4"))
	require.NoError(t, open(t, dir).Replace("FD00:0::2", "10.0.0.5"))
	require.NoError(t, open(t, dir).Remove("db3.example"))
	require.NoError(t, open(t, dir).Renew())

	after := contents(t, dir)
	for name, content := range before {
		if strings.HasSuffix(name, ".key") || name == passwordFile || name == secretFile || name == caCertFile {
			require.Equal(t, content, after[name], name)
		}
	}
	const peers = "10.0.0.1:7379,10.0.0.5:7379,10.0.0.4:7379"
	for host, inherits := range map[string]bool{"10.0.0.1": true, "10.0.0.4": true, "10.0.0.5": false} {
		env := after[memberFile(host, settingsFile)]
		require.Contains(t, env, "DISKV_PEERS="+peers)
		require.Equal(t, host != "10.0.0.1", strings.Contains(env, "DISKV_JOIN="+peers), host)
		require.Contains(t, env, "DISKV_LISTEN="+host)
		require.Equal(t, inherits, strings.Contains(env, own), host)
		require.NoError(t, verify(t, dir, host, host))
	}
	require.Contains(t, after["admin.env"], peers)
	require.JSONEq(t, `[{"targets": ["10.0.0.1:8379", "10.0.0.5:8379", "10.0.0.4:8379"]}]`, after["targets.json"])
}

func TestRenewalsLastUntilTheCAExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := created(t)
		require.NoError(t, open(t, dir).Renew("balancer"))
		time.Sleep(9 * year)
		require.ErrorContains(t, verify(t, dir, "10.0.0.1", "balancer"), "expired")
		s := open(t, dir)
		require.NoError(t, s.Renew())
		require.True(t, s.CAEnds)
		require.NoError(t, verify(t, dir, "10.0.0.1", "balancer"))
		time.Sleep(2 * year)
		require.ErrorContains(t, open(t, dir).Renew(), "the CA expired on")
	})
}

func TestCreateContinuesAfterEachFile(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "site")
	s, err := Create(dir, threeMachines())
	require.NoError(t, err)
	for i := range s.Written() {
		for _, name := range s.Written()[i:] {
			require.NoError(t, os.Remove(filepath.Join(dir, name)))
		}
		before := contents(t, dir)
		_, err := Create(dir, threeMachines())
		require.NoError(t, err)
		after := contents(t, dir)
		require.Len(t, after, len(s.Written()))
		for name, content := range before {
			if filepath.Base(name) != certFile {
				require.Equal(t, content, after[name], name)
			}
		}
	}
}

func TestRepeatedCreateFollowsItsNewPlan(t *testing.T) {
	dir, p := created(t), threeMachines()
	require.NoError(t, os.Remove(filepath.Join(dir, planFile)))
	p.Port = 7000
	p.Archive = "s3://backups/diskv"
	_, err := Create(dir, p)
	require.NoError(t, err)
	env := contents(t, dir)["members/10.0.0.1/diskv.env"]
	require.Contains(t, env, "DISKV_ARCHIVE=s3://backups/diskv\n")
	require.NotContains(t, env, ":7379")
}

func TestFounderThatReturnsAsksForItsPlace(t *testing.T) {
	dir := created(t)
	require.NoError(t, open(t, dir).Remove("10.0.0.1"))
	require.NoError(t, open(t, dir).Add("10.0.0.1"))
	require.Contains(t, contents(t, dir)["members/10.0.0.1/diskv.env"], "DISKV_JOIN=")
}

func TestRefusalsChangeNothing(t *testing.T) {
	dir := created(t)
	require.NoError(t, os.Remove(filepath.Join(dir, caKeyFile)))
	before := contents(t, dir)
	_, err := Create(dir, threeMachines())
	require.ErrorContains(t, err, "is set up already")
	for _, host := range []string{"", "..", "../x", "a b", "a:7379", "10.0.0.256", "0.0.0.0", "-a", "a\n"} {
		require.ErrorContains(t, open(t, dir).Add(host), "give the name or IP address", host)
	}
	require.ErrorContains(t, open(t, dir).Add("DB3.example"), "twice")
	require.ErrorContains(t, open(t, dir).Replace("x", "y"), "has no machine x")
	require.ErrorContains(t, open(t, dir).Remove("x"), "has no machine x")
	require.ErrorContains(t, open(t, dir).Add("x"), "put that file back")
	require.ErrorContains(t, open(t, dir).Renew(), "put that file back")
	require.Equal(t, before, contents(t, dir))
}

func TestMistakesInAPlan(t *testing.T) {
	for want, edit := range map[string]func(*Plan){
		"0 machines":     func(p *Plan) { p.Hosts = nil },
		"8 machines":     func(p *Plan) { p.Hosts = strings.Fields("a b c d e f g h") },
		"two different":  func(p *Plan) { p.Port = p.HTTPPort },
		"absolute path":  func(p *Plan) { p.Archive = "backups" },
		"s3://BUCKET":    func(p *Plan) { p.Archive = "s3://" },
		"credentials":    func(p *Plan) { p.Archive = "s3://id:secret@bucket/a" },
		"without quotes": func(p *Plan) { p.Archive = "/a\nb" },
	} {
		p := threeMachines()
		edit(&p)
		require.ErrorContains(t, p.Check(), want)
	}
}

func TestNewMachineGetsOnlyItsOwnAddresses(t *testing.T) {
	for _, c := range []struct{ model, value, host, want string }{
		{"10.0.0.1", "10.0.0.1:26379", "10.0.0.4", "10.0.0.4:26379"},
		{"10.0.0.1", "\"192.168.0.1:26380\"\r", "10.0.0.4", "10.0.0.4:26380"},
		{"10.0.0.1", "10.0.0.1:26379", "db4.example", "0.0.0.0:26379"},
		{"fd00::2", "'[fd00::2]:26379'", "fd00::4", "'[fd00::4]:26379'"},
		{"db3.example", "db3.example:26379", "10.0.0.4", "10.0.0.4:26379"},
		{"127.0.0.3", "127.0.0.3:26379", "127.0.0.4", "127.0.0.4:26379"},
		{"10.0.0.1", "0.0.0.0:26379", "10.0.0.4", "0.0.0.0:26379"},
		{"10.0.0.1", ":26379", "10.0.0.4", ":26379"},
		{"10.0.0.1", "127.0.0.1:26379", "10.0.0.4", "127.0.0.1:26379"},
		{"10.0.0.1", "localhost:26379", "10.0.0.4", "localhost:26379"},
		{"10.0.0.1", "unix:/run/diskv/sentinel", "10.0.0.4", "unix:/run/diskv/sentinel"},
		{"10.0.0.1", "", "10.0.0.4", ""},
	} {
		for _, admit := range []func(*Site) error{
			func(s *Site) error { return s.Add(c.host) },
			func(s *Site) error { return s.Replace(c.model, c.host) },
		} {
			dir, p := filepath.Join(t.TempDir(), "site"), threeMachines()
			p.Hosts = []string{c.model, "10.0.1.2", "10.0.1.3"}
			_, err := Create(dir, p)
			require.NoError(t, err)
			const variable = "DISKV_SENTINEL_LISTEN="
			name := memberFile(c.model, settingsFile)
			require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(contents(t, dir)[name]+variable+c.value+"\n"), 0o600))
			require.NoError(t, admit(open(t, dir)))
			require.Contains(t, contents(t, dir)[memberFile(c.host, settingsFile)], variable+c.want+"\n", c)
		}
	}
}

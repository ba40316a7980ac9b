//go:build e2e

package scenarios

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/client"
	"diskv/tests/support/process"
)

// The drill takes its commands from the manual, and runs them on a nearly full group with TLS, users, rotated passwords and
// encrypted backups. With -v it prints the session.
func TestDrillWithEverythingOn(t *testing.T) {
	t.Parallel()
	reserveProcessor(t)
	d := &drill{site: newSite(t)}
	d.setUp()
	d.fill()
	d.rotate("default", "site/password")
	d.run(`for host in $HOSTS; do scp site/password root@$host:/etc/diskv/; done`)
	d.backUp()
	d.rehearseOnAMachine()
	d.rotate("app", "site/app-password") // after the moment, so no restore may take it back
	d.undoFromTheArchive()
	d.undoAFlush()
	d.rehearseOnTheWorkstation()
	d.restore()
	d.backUp()
}

// drill is a site with the data that every step must preserve.
type drill struct {
	*site
	values []string // of the keys data:0, data:1 and so on
}

// The drill writes and reads its values in batches.
const drillBatch, drillValueBytes = 20, 16_000

const asApp = "diskvctl --user app --password-file site/app-password "

func (d *drill) setUp() {
	ports := fmt.Sprint("setup create --port ", d.port, " --http-port ", d.httpPort)
	d.run(d.edit(d.blocks("production.md", "1. Write the files", 1)[0], "setup create", ports))
	d.run(`touch diskv_0.deb; for host in $HOSTS; do echo DISKV_MAX_MEMORY=56MiB >> site/members/$host/diskv.env; done`)
	d.run(d.blocks("production.md", "2. Install", 1)[0])
	d.run(d.blocks("production.md", "3. Form the group", 1)[0])
	d.run(d.blocks("production.md", "4. Add users", 1)[0])
	d.await("diskvctl status", "backups encrypted")
}

// connect logs in with the password in a file of the workstation.
func (d *drill) connect(user, passwordFile string) *client.Client {
	o := process.ClientOptions
	o.User, o.Password = user, d.read(passwordFile)
	o.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
	require.True(d.t, o.TLS.RootCAs.AppendCertsFromPEM([]byte(d.read("site/ca.crt"))))
	c, err := o.Open(patiently(d.t), "127.0.0.1:"+d.port, "127.0.0.2:"+d.port, "127.0.0.3:"+d.port)
	require.NoError(d.t, err)
	return c
}

// memory returns the size of the data, and its limit.
func (d *drill) memory(c *client.Client) (used, limit int) {
	info, err := c.Do(patiently(d.t), client.Query("INFO", "memory"))
	require.NoError(d.t, err)
	field := func(name string) int {
		n, err := strconv.Atoi(regexp.MustCompile(`(?m)^` + name + `:(\d+)`).FindStringSubmatch(string(info.Str))[1])
		require.NoError(d.t, err)
		return n
	}
	return field("used_memory"), field("maxmemory")
}

// fill writes values that do not compress, up to 95 % of the data limit.
func (d *drill) fill() {
	c, random := d.connect("default", "site/password"), rand.NewChaCha8([32]byte{})
	defer c.Close()
	for {
		used, limit := d.memory(c)
		require.Positive(d.t, limit)
		if used > limit*95/100 {
			d.t.Logf("%d keys take %d of %d bytes", len(d.values), used, limit)
			return
		}
		command := []string{"MSET"}
		for range drillBatch {
			value := make([]byte, drillValueBytes)
			_, _ = random.Read(value)
			command = append(command, fmt.Sprint("data:", len(d.values)), string(value))
			d.values = append(d.values, string(value))
		}
		_, err := c.Do(patiently(d.t), client.Update(command...))
		require.NoError(d.t, err)
	}
}

// requireGreeting reads the greeting with the present password of app.
func (d *drill) requireGreeting(want string) {
	d.t.Helper()
	require.Equal(d.t, want, d.run(asApp+"get greeting"))
}

// requireData checks that the group has exactly the values from fill, and its first greeting.
func (d *drill) requireData() {
	d.t.Helper()
	d.requireGreeting("hello")
	c := d.connect("app", "site/app-password")
	defer c.Close()
	for first := 0; first < len(d.values); first += drillBatch {
		command := []string{"MGET"}
		for i := range drillBatch {
			command = append(command, fmt.Sprint("data:", first+i))
		}
		got, err := c.Do(patiently(d.t), client.Query(command...))
		require.NoError(d.t, err)
		for i := range drillBatch {
			require.Equal(d.t, sha256.Sum256([]byte(d.values[first+i])), sha256.Sum256(got.Elems[i].Str), "data:%d", first+i)
		}
	}
	size, err := c.Do(patiently(d.t), client.Query("DBSIZE"))
	require.NoError(d.t, err)
	require.EqualValues(d.t, len(d.values)+1, size.Int)
}

// rotate changes a password, and keeps the old one in the file old-USER.
func (d *drill) rotate(user, file string) {
	command := regexp.MustCompile("diskvctl user rotate [^`]*").FindString(d.section("runbook.md", "Rotating a password"))
	d.run("cp " + file + " old-" + user)
	d.run(d.edit(command, "app site/app-password --grace 10m", user+" "+file+" --grace 1s"))
	d.await("diskvctl --user "+user+" --password-file old-"+user+" get greeting", "WRONGPASS")
}

func (d *drill) backUp() {
	out := d.run(d.blocks("production.md", "6. Back up", 1)[0])
	require.Contains(d.t, out, "encrypted, checksum verified")
	count := regexp.MustCompile(`encrypted +(\d+) of (\d+) objects\nverified: `).FindStringSubmatch(out)
	require.NotNil(d.t, count)
	require.Equal(d.t, count[2], count[1], "not even the first object may be plain")
}

// rehearseOnAMachine also writes the file moment, and makes the mistake that the next steps deal with.
func (d *drill) rehearseOnAMachine() {
	steps := d.blocks("runbook.md", "Rehearsing a restore", 3)
	d.run(steps[0])
	require.Regexp(d.t, `hello$`, d.run(steps[1]))
	d.run(steps[2])
	d.requireGreeting("mistake")
}

func (d *drill) undoFromTheArchive() {
	steps := d.blocks("runbook.md", "Undoing a mistake", 3)
	slot := d.await(steps[0], `(?m)^(\d+\.\d+) .* default +127\.0\.0\.\d+:\d+.* greeting mistake.*\n +greeting: "hello" -> "mistake"`)
	plan := "slot=" + slot + "\n" + steps[1]
	require.Contains(d.t, d.run(plan), "would restore 1 key")
	d.requireGreeting("mistake")
	require.Contains(d.t, d.run(plan+steps[2]), "restored 1 key")
	d.requireGreeting("hello")
}

// undoAFlush runs the command that status announces, and then the one that its plan prints.
func (d *drill) undoAFlush() {
	c := d.connect("default", "site/password")
	defer c.Close()
	_, err := c.Do(patiently(d.t), client.Update("FLUSHALL", "SYNC"))
	require.NoError(d.t, err)
	command := d.await("diskvctl status", `(diskvctl .*undo --from .*)`)
	plan := d.run(d.edit(command, "--private-key FILE", "--private-key backup.key"))
	_, command, found := strings.Cut(plan, "to do it, run: ")
	require.True(d.t, found)
	require.Contains(d.t, d.run(command), fmt.Sprint("restored ", len(d.values)+1, " keys"))
	d.requireData()
}

// rehearseOnTheWorkstation starts the copy in a shell that has loaded admin.env.
func (d *drill) rehearseOnTheWorkstation() {
	const page, heading = "backups.md", "How do I restore yesterday?"
	restore, start, _ := strings.Cut(d.blocks(page, heading, 1)[0], "\n")
	d.run(d.edit(restore, "LOCATION --at '24h ago'", "$ARCHIVE --at $(cat moment) --private-key backup.key"))
	require.NoError(d.t, d.start("rehearsal", ". site/admin.env; exec"+start))
	reach := regexp.MustCompile("reach it with `([^`]*)`").FindStringSubmatch(d.section(page, heading))
	require.NotNil(d.t, reach)
	d.await(reach[1]+" get greeting", `^hello$`)
	require.NoError(d.t, d.stop("rehearsal"))
}

func (d *drill) restore() {
	steps := d.blocks("runbook.md", "Restoring the group", 3)
	d.run("diskvctl set greeting 'second mistake'; diskvctl set later write")

	d.run("diskvctl backup keygen wrong.key")
	d.refuses(d.edit(steps[0], "backup.key", "wrong.key"), "the private key is wrong")
	d.refuses(d.edit(steps[0], "$(cat moment)", "2001-01-01T00:00:00Z"), "begins at .* choose that moment or a later one")

	out := d.run(steps[0] + "echo still serving $(" + asApp + "get greeting)\n" + steps[1] + steps[2])
	require.Contains(d.t, out, "still serving second mistake")
	require.Contains(d.t, out, `user "app" has got other passwords`)
	d.requireData()
	d.refuses("diskvctl --user app --password-file old-app get greeting", "WRONGPASS")
	d.refuses("diskvctl --password-file old-default get greeting", "WRONGPASS")
	d.await("diskvctl status", "backups encrypted")
}

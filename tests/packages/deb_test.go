//go:build packages

package packages

import (
	"debug/elf"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
)

const debFile = `"$dist"/diskv_` + release.Version + `-1_$(cat "$dist/architecture").deb`

// checkCommonFiles checks the files of every package, in the directory root.
func checkCommonFiles(s shell) {
	s.t.Helper()
	for _, name := range []string{"diskvd", "diskvctl", "diskvlog"} {
		program, err := elf.Open(s.dir + "/root/usr/bin/" + name)
		require.NoError(s.t, err)
		require.Nil(s.t, program.Section(".interp"), "%s is static", name)
		require.NoError(s.t, program.Close())
		require.Equal(s.t, name+" "+release.Version, s.run("root/usr/bin/"+name+" version"))
	}
	s.run(`cmp "$repository/LICENSE" root/usr/share/doc/diskv/LICENSE
		diff -r packaging/monitoring root/usr/share/diskv/monitoring
		for module in Go $(go version -m root/usr/bin | awk '$1 == "dep" {print $2 "@" $3}'); do
			grep -F "== $module: " root/usr/share/doc/diskv/NOTICES
		done`)
}

func TestDebContents(t *testing.T) {
	s := newShell(t)
	s.run("dpkg-deb --extract " + debFile + " root")
	checkCommonFiles(s)
	require.Contains(t, s.run("root/usr/bin/diskvd __complete --jo"), "--join")
	for program, flag := range map[string]string{"diskvd": "--join", "diskvctl": "--dry-run", "diskvlog": "--force-new-group"} {
		s := s.with("cd root/usr/share; p=" + program)
		require.Empty(t, s.run("zcat man/man1/$p.1.gz | groff -man -Tascii -ww -z 2>&1"))
		require.Contains(t, s.run("zcat man/man1/$p.1.gz | groff -man -Tascii -P-cbu"), flag)
		s.run(`. bash-completion/completions/$p; complete -p $p
			test -s zsh/vendor-completions/_$p; test -s fish/vendor_completions.d/$p.fish`)
	}
}

// boot starts three machines with systemd, and more flags for podman. Their shells see the files of s.
func boot(s shell, flags ...string) (machines []shell) {
	s.t.Helper()
	s.run("podman network create --disable-dns --subnet 10.0.0.0/24 --gateway 10.0.0.254 machines")
	for i := 1; i <= 3; i++ {
		machines = append(machines, bootMachine(s, i, flags...))
	}
	return machines
}

// bootMachine starts the machine with the address 10.0.0.i.
func bootMachine(s shell, i int, flags ...string) shell {
	s.t.Helper()
	m := shell{t: s.t, container: fmt.Sprint("machine-", i), prelude: fmt.Sprint("cd /mnt; ADDRESS=10.0.0.", i)}
	// Without SYS_ADMIN, systemd would ignore the unit's protection of the file system.
	s.run(fmt.Sprintf(`podman run -d --name %s --network machines --ip 10.0.0.%d --cap-add SYS_ADMIN \
		-v "$PWD:/mnt:ro" %s --rootfs %s:O /sbin/init`, m.container, i, strings.Join(flags, " "), debianRoot))
	m.onFailure("journalctl -n 30")
	m.await("systemctl is-active multi-user.target", "active")
	return m
}

func TestDebSingleNodeWaitsForInit(t *testing.T) {
	s := newShell(t)
	s.needContainers()
	s.run("cp " + debFile + " .; podman network create --disable-dns --subnet 10.0.0.0/24 --gateway 10.0.0.254 machines")
	m := bootMachine(s, 1)
	m.run(`dpkg -i diskv_*.deb
		for name in password secret; do
			head -c 32 /dev/urandom | base64 | install -g diskv -m 640 /dev/stdin /etc/diskv/$name
		done
		systemctl enable --now diskv`)
	m.await("journalctl -u diskv", "waits for diskvctl init")
	m.run("diskvctl --password-file /etc/diskv/password init 127.0.0.1:7379")
	m.await("diskvctl --password-file /etc/diskv/password set greeting hello", "OK")
}

// The manual sets a group up with diskvctl setup. This test edits diskv.env by hand, as the comments in that file describe.
func TestDebFromInstallationToPurge(t *testing.T) {
	const (
		secrets = "(umask 077; openssl rand -hex 32 > password; openssl rand -hex 32 > secret)\n"
		install = `dpkg -i diskv_*.deb
			install -g diskv -m 640 password secret /etc/diskv/
			echo "DISKV_LISTEN=$ADDRESS:7379" >> /etc/diskv/diskv.env
			echo "DISKV_PEERS=10.0.0.1:7379,10.0.0.2:7379,10.0.0.3:7379" >> /etc/diskv/diskv.env
			systemctl enable --now diskv`
		variables = "export DISKV_PASSWORD_FILE=/etc/diskv/password DISKV_ADDR=10.0.0.1:7379"
		form      = `diskvctl --timeout 1m init 10.0.0.1:7379
			until diskvctl set greeting hello; do sleep 1; done`
		upgrade = `dpkg -i --force-confold diskv_*.deb
			systemctl restart diskv
			until diskvctl status; do sleep 1; done`
		join = `echo "DISKV_LISTEN=$ADDRESS:7379" >> /etc/diskv/diskv.env
			echo "DISKV_JOIN=10.0.0.1:7379,10.0.0.2:7379" >> /etc/diskv/diskv.env
			systemctl enable --now diskv`
	)
	s := newShell(t)
	s.needContainers()
	s.run(secrets + "cp " + debFile + " .")
	machines := boot(s)
	first := machines[0].with(variables).with("pid() { systemctl show -P MainPID diskv; }")

	first.run("dpkg -i diskv_*.deb")
	first.refuses("systemctl is-active diskv", "inactive")
	first.refuses("systemctl start diskv", "control process exited") // without a password
	first.run("systemctl stop diskv")
	for _, m := range machines {
		m.run(install)
	}
	first.run(form)

	t.Log("the service is confined")
	require.Empty(t, first.run("systemd-analyze verify --man=no diskv.service diskv-shardmaster.service diskv-proxy.service 2>&1"))
	t.Log(first.run("systemd-analyze security --offline=yes --threshold=20 /lib/systemd/system/diskv.service | tail -1"))
	require.Equal(t, "diskv", first.run("stat -c %U /var/lib/diskv/IDENTITY"))
	require.Regexp(t, `(?m) / ro,`, first.run("cat /proc/$(pid)/mountinfo"))

	t.Log("a crash restarts it, but a reload or a new package does not")
	first.run("kill -9 $(pid)")
	first.await("systemctl show -P NRestarts diskv | grep -vx 0; diskvctl get greeting; systemctl is-active diskv", "hello")
	pid := first.run("pid; systemctl reload diskv")
	first.await("journalctl -u diskv", "msg=reloaded")
	s.run(`rm *.deb; cp -R "$dist"/{usr,version,architecture} .
		echo '# A new comment.' >> packaging/systemd/diskv.env; REVISION=2 packaging/deb/build.sh .`)
	require.Contains(t, first.run("dpkg -i --force-confold diskv_*.deb"), "still runs the previous release")
	require.Equal(t, pid, first.run("pid"))

	t.Log("rolling upgrade")
	for _, m := range machines {
		m.with(variables).run(upgrade)
		m.with(variables).await("diskvctl set $ADDRESS upgraded", "OK")
		require.Equal(t, "diskv\t"+release.Version+"-2", m.run("dpkg-query -W diskv"))
	}
	first.await("for key in greeting 10.0.0.{1,2,3}; do diskvctl get $key; done", "hello")

	t.Log("a removed member is not restarted, and its machine joins again with an empty directory")
	first.await("diskvctl member remove 2", "is removed")
	machines[2].await("systemctl show -p ActiveState -p ExecMainStatus diskv | sort", "ActiveState=failed\nExecMainStatus=3")
	machines[2].run("find /var/lib/diskv -mindepth 1 -delete; sed -i /^DISKV_PEERS/d /etc/diskv/diskv.env\n" + join)
	first.await("diskvctl member list", "3 voters, and survives 1 failure")

	t.Log("a proxy runs beside the member")
	first.run("echo DISKV_MEMBERS=10.0.0.1:7379,10.0.0.2:7379 >> /etc/diskv/proxy.env; systemctl enable --now diskv-proxy")
	first.await(`exec 3<>/dev/tcp/127.0.0.1/6379; printf 'AUTH %s\r\nGET greeting\r\nQUIT\r\n' $(cat password) >&3; cat <&3`, "hello")

	t.Log("a shardmaster runs beside the member")
	first.run("systemctl enable --now diskv-shardmaster; diskvctl --timeout 1m init 127.0.0.1:7378")

	t.Log("removal stops both, and a purge keeps their data")
	first.run("dpkg --remove diskv; test -e /etc/diskv/diskv.env")
	first.refuses("systemctl is-active diskv diskv-shardmaster", "inactive\ninactive")
	first.run("dpkg --purge diskv; ls /var/lib/diskv{,-shardmaster}/IDENTITY /etc/diskv/{password,secret}")
	require.Equal(t, "/etc/diskv", first.run("find /etc /usr /lib/ -name '*diskv*'"))
	first.run(install)
	first.await("diskvctl status; diskvctl get greeting", "hello")
}

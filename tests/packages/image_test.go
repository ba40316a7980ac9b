//go:build packages

package packages

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
)

const image = "localhost/diskv:" + release.Version

// withImage builds the image, also with the tag "next". In the returned shell, podman is the
// engine behind the command docker.
func withImage(t *testing.T) shell {
	t.Helper()
	s := newShell(t)
	s.needContainers()
	s.run(`podman image exists ` + image + ` || BUILDAH_LAYERS=false make -C "$repository" -o static image ENGINE=podman
		podman tag ` + image + ` localhost/diskv:next`)
	return s.with(`export DOCKER_HOST=unix:///run/podman.sock; unset DOCKER_CONTEXT
		docker() { if [ $1 = compose ]; then docker-compose "${@:2}"; else podman "$@"; fi; }`)
}

func TestImageContents(t *testing.T) {
	s := newShell(t)
	s.run(`cp -R "$dist/usr" .; packaging/image/context.sh .; mv image/root .`)
	checkCommonFiles(s)
	require.Equal(t, "diskvctl\ndiskvd\ndiskvlog", s.run(`find root -type f -perm /111 -printf '%f\n' | sort`))
	require.Empty(t, s.run("find root ! -perm -004 -o -perm /022"), "everybody reads, and only root writes")
	s.run("openssl x509 -noout -in root/etc/ssl/certs/ca-certificates.crt")
	require.Equal(t, "FROM scratch\nUSER 65532:65532", s.run("grep -E '^(FROM|USER|RUN)' image/Containerfile"))
	require.Equal(t, image, s.run("docker-compose -f packaging/compose/compose.yaml config --images | sort -u"))
}

func TestImageRunsASingleNode(t *testing.T) {
	s := withImage(t)
	s.run(blocks(t, "Container image", 1)[0])
	require.Equal(t, "65532", s.run("stat -c %u /proc/$(docker inspect -f {{.State.Pid}} diskv)"))
	require.Contains(t, s.run("redis-cli -p 7379 get greeting"), "NOAUTH")
	require.Equal(t, "0", s.run("docker stop -t 100 diskv >/dev/null; docker wait diskv"))
	s.run("docker run --rm -v diskv:/data " + image + " diskvlog verify /data")
}

func TestComposeRunsAGroup(t *testing.T) {
	s, page := withImage(t), blocks(t, "Compose", 4)
	s.background("podman system service --time 0 $DOCKER_HOST")
	s.await("docker compose ls", "NAME")
	s.run(page[0])
	s = s.with("cd packaging/compose; export REDISCLI_AUTH=$(cat secrets/password)")
	s.await("redis-cli -p 7379 config get max-memory", fmt.Sprint(1<<30/10*9)) // from the cgroup

	t.Log("rolling upgrade")
	s.run("echo DISKV_IMAGE=localhost/diskv:next > .env\n" + page[1])
	require.Equal(t, "localhost/diskv:next", s.run("docker ps --format {{.Image}} | sort -u"))
	for i := range 3 {
		s.await(fmt.Sprintf("redis-cli -p %d get greeting", 7379+i), "hello")
		s.await(fmt.Sprintf("curl -fsS --noproxy '*' 127.0.0.1:%d/readyz", 8379+i), "ready")
	}

	t.Log("five members; the removed ones are not restarted")
	require.Contains(t, s.run(page[2]), "5 voters")
	remove, stop, _ := strings.Cut(page[3], "\n")
	s.await(remove, "3 voters")
	s.await("docker compose logs diskv-4", "so it waits for a new place")
	require.Equal(t, "running 0", s.run("docker inspect -f '{{.State.Status}} {{.RestartCount}}' diskv-diskv-4-1"))
	s.run(stop)

	t.Log("the volumes have the data")
	s.run("docker compose down; docker compose up -d")
	s.await("redis-cli -p 7379 get greeting", "hello")

	t.Log("without them, no empty group forms")
	s.run("docker compose down --volumes; docker compose up -d")
	s.await("redis-cli -p 7379 info", notFormed)
}

const notFormed = "the group has not formed, and all its members are empty"

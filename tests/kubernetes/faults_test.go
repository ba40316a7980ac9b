//go:build packages

package kubernetes

import (
	"strings"
)

// faults defines functions for the shell. The tests see the processes of all nodes, and no others.
const faults = `
	volume() { kubectl get pv $(kubectl get pvc data-$1 -o jsonpath={.spec.volumeName}) -o jsonpath={.spec.local.path}; }
	process() {
		local pid uid=$(kubectl get pod $1 -o jsonpath={.metadata.uid})
		for pid in $(pgrep -x diskvd); do ! grep -qs $uid /proc/$pid/cgroup || echo $pid; done
	}
	# crash COMMAND POD... freezes the members, runs the command for each volume, and kills them.
	crash() {
		local pod dir dirs= pids=
		for pod in "${@:2}"; do
			dirs+=" $(volume $pod)"
			pids+=" $(process $pod)"
		done
		kill -STOP $pids
		for dir in $dirs; do $1 $dir; done
		kill -KILL $pids
	}
	hide() { mkdir $1.hidden; find $1 -mindepth 1 -maxdepth 1 -exec mv -t $1.hidden {} +; }
	show() { find $1 -mindepth 1 -delete; find $1.hidden -mindepth 1 -maxdepth 1 -exec mv -t $1 {} +; rmdir $1.hidden; }
`

// destroyVolumes lets the disks of some pods die. Their members cannot start again.
func (g *group) destroyVolumes(pods ...string) {
	g.t.Helper()
	g.run(faults + "crash 'rm -r' " + strings.Join(pods, " "))
}

// unmountVolumes restarts members with empty directories, as after a boot that has not mounted their disks.
func (g *group) unmountVolumes(pods ...string) {
	g.t.Helper()
	g.run(faults + "crash hide " + strings.Join(pods, " "))
}

// remountVolumes takes unmountVolumes back.
func (g *group) remountVolumes(pods ...string) {
	g.t.Helper()
	g.run(faults + "crash show " + strings.Join(pods, " "))
}

// reachServicesThrough routes the clients through the node of a pod.
func (g *group) reachServicesThrough(pod string) {
	g.t.Helper()
	g.run("ip route replace 10.2.0.0/16 via " + g.field("pod/"+pod, ".status.hostIP"))
}

// killNode lets a node die without a last packet.
func (g *group) killNode(node string) {
	g.t.Helper()
	g.run("ip link set " + node + ` down; kill -KILL $(cat "$RIG/` + node + `/pid")`)
}

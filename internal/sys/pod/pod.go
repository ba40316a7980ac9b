// Package pod recognises the addresses that the Helm chart gives to members.
//
// The advice for a machine is wrong for a pod: nobody starts diskvd there, and the address of a pod never changes.
// Every observer of a member knows its address, so that tells them apart without a setting.
package pod

import "regexp"

// Pod is the pod of a member.
type Pod struct {
	Name      string
	Set       string // the name of its StatefulSet
	Namespace string
}

var address = regexp.MustCompile(`^(([a-z0-9-]+)-\d)\.([a-z0-9-]+)-members\.([a-z0-9-]+)\.svc\.[a-z0-9.-]+:\d+$`)

// At returns the pod with an address, if that has the form SET-N.SET-members.NAMESPACE.svc.DOMAIN:PORT.
func At(addr string) (_ Pod, ok bool) {
	m := address.FindStringSubmatch(addr)
	if m == nil || m[2] != m[3] {
		return Pod{}, false
	}
	return Pod{Name: m[1], Set: m[2], Namespace: m[4]}, true
}

// Command returns the command line of diskvctl kubernetes for the pod's group.
func (p Pod) Command(words string) string {
	line := "diskvctl kubernetes " + words + " -n " + p.Namespace
	if p.Set != "diskv" {
		line += " --name " + p.Set
	}
	return line
}

package health

import "diskv/internal/sys/pod"

// This file has the remedies for members that the Helm chart runs.

const podsPage = "docs/kubernetes.md"

func (m *Member) inPod() bool {
	_, ok := pod.At(m.Address)
	return ok
}

// pod returns the pod of a member that has one.
func (m *Member) pod() pod.Pod {
	p, _ := pod.At(m.Address)
	return p
}

// podDown explains a pod that does not answer, in a group that serves.
func (j *judge) podDown(m *Member, kind Kind) {
	p := m.pod()
	is, _ := absence(m)
	f := j.explain(m, kind, is, "Kubernetes restarts it. If this lasts, see kubectl describe pod -n "+p.Namespace+" "+p.Name+", and its log.\n"+
		"If its node or its volume is gone for good, give it a new volume:")
	f.Command = p.Command("replace " + p.Name)
}

// podsDown returns the remedy for pods that do not answer, in a group that does not serve.
func podsDown(down []*Member) string {
	return "Find out with kubectl describe pod what holds up " + List(down, func(m *Member) string { return m.pod().Name }) +
		".\nIf a majority of the volumes is gone for good, see " + podsPage + "#a-majority-is-lost."
}

// podsUnformed returns the first step for pods that are all empty.
func podsUnformed(m *Member) string {
	p := m.pod()
	return "kubectl logs -n " + p.Namespace + " -l diskv/form=" + p.Set + " tells why the chart has not formed it. " +
		"For lost volumes, see " + podsPage + "#restore.\n"
}

// recoverPods completes the remedy for a lost majority of pods.
func recoverPods(f *Finding, lost *Member, hasSurvivor bool) {
	if !hasSurvivor {
		f.Next += "If a power cut has only damaged their logs, " + lost.pod().Command("recover") + " finds them in quarantine.\n" +
			"Otherwise restore a backup: see " + podsPage + "#restore."
		return
	}
	f.Next += "As the last resort, begin a new group with the data of a survivor. That can lose the newest writes. This shows the plan:"
	f.Command = lost.pod().Command("recover")
}

// secretDiffers returns the remedy for a Secret whose password does not work.
func secretDiffers(m *Member) string {
	return "The Secret differs from the group. To change the password to that of the Secret, run " + m.pod().Command("rotate") +
		". Otherwise put the present password back into the Secret."
}

package health

import (
	"slices"
	"strings"
)

// CertificateFault returns why a connection was refused for the other side's certificate, or "" for any other error.
func CertificateFault(err error) string {
	if err == nil {
		return ""
	}
	_, reason, _ := strings.Cut(err.Error(), "x509: ") // the clients wrap it in several ways
	return reason
}

func (m *Member) untrusted() bool { return m.State == Down && m.CertificateFault != "" }

// wrongCertificates explains the members that run, but that the observer cannot trust. It must not advise to start or replace them.
func (j *judge) wrongCertificates(kind Kind, members []*Member) {
	f := j.find(kind, j.subject(members, "answers with a wrong certificate", "answer with wrong certificates"),
		"Put the right --tls-cert-file and --tls-key-file on "+List(members, func(m *Member) string { return m.Address })+
			". No restart is needed.\nIf those are right, check the CA certificate and the clock of the machine that asks.")
	f.Detail = members[0].CertificateFault
}

// untrustedVoters returns those that run with a wrong certificate.
func (j *judge) untrustedVoters() []*Member {
	return slices.DeleteFunc(j.inState(Down), func(m *Member) bool { return !m.untrusted() })
}

// passwordFiles finds the members whose --password-file has a password that does not work.
func (j *judge) passwordFiles() {
	members := j.having(func(f *Facts) bool { return f.PasswordFileIgnored })
	if len(members) == 0 {
		return
	}
	const what = " a password file without effect, because the default user has another password"
	next := "To change the password to that of the file, run diskvctl user rotate default FILE. Otherwise put the present password into the file."
	if members[0].inPod() {
		next = secretDiffers(members[0])
	}
	if members[0].Facts.Shardmaster {
		next = "Put the present password of the cluster into the file."
	}
	j.findAtAll(members, passwordFileIgnored, "has"+what, "have"+what, next)
}

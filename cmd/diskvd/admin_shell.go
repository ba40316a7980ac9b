package main

import "diskv/internal/sys/certs"

// ignoreAdminShell drops a CA certificate that the environment has for diskvctl, as after loading the admin.env of diskvctl
// setup. A rehearsal of a restore starts in such a shell. Only diskvctl reads DISKV_ADDR, so without that variable a CA
// certificate alone is still an error.
func (o *serveOptions) ignoreAdminShell() {
	ca, _ := o.env("DISKV_TLS_CA_FILE")
	_, forTools := o.env("DISKV_ADDR")
	if !forTools || ca == "" || o.opts.TLS != (certs.Files{CA: ca}) || o.opts.TLSAuthClients {
		return
	}
	o.opts.TLS.CA = ""
	o.warnings.add("this member runs without TLS, because DISKV_TLS_CA_FILE is meant for diskvctl: reach it with DISKV_TLS_CA_FILE= diskvctl --addr ADDRESS, " +
		"or give it --tls-cert-file and --tls-key-file")
}

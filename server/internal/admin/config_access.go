package admin

import (
	"strings"

	"diskv/internal/redis/acl"
	"diskv/kv"
)

// accessSettings are the settings about access. The group keeps only the hash of requirepass.
func accessSettings() []setting {
	return []setting{
		{name: "aclfile", get: func(s *Service) string { return s.opts.ACLFile }},
		{name: "acllog-max-len",
			get: func(s *Service) string { return anyCount.Format(s.Settings.Denials.Load()) },
			set: parsed(anyCount, func(s *Service, v int64) { s.Settings.Denials.Store(min(v, maxDenials, s.mostLogEntries())) })},
		{name: "acl-pubsub-default",
			get:  func(s *Service) string { return defaultChannels.Format(int64(boolInt(!s.Host.AllChannels()))) },
			set:  parsed(defaultChannels, func(*Service, int64) {}),
			edit: func(value string) [][]byte { return arguments("CHANNELS", value) }},
		{name: "cluster-secret-file", get: func(s *Service) string { return s.opts.ClusterSecretFile }},
		{name: "password-file", get: func(s *Service) string { return s.opts.PasswordFile }},
		{name: "protected-mode",
			get: func(s *Service) string { return yesNo(!s.Settings.Unprotected.Load()) },
			set: parsed(noOrYes, func(s *Service, v int64) { s.Settings.Unprotected.Store(v == 0) })},
		{name: "source-ca-file", get: func(s *Service) string { return s.opts.SourceTLS.CA }},
		{name: "source-cert-file", get: func(s *Service) string { return s.opts.SourceTLS.Cert }},
		{name: "source-key-file", get: func(s *Service) string { return s.opts.SourceTLS.Key }},
		{name: "tls-auth-clients", get: func(s *Service) string { return yesNo(s.opts.TLSAuthClients) }},
		{name: "tls-ca-file", get: func(s *Service) string { return s.opts.TLS.CA }},
		{name: "tls-cert-file", get: func(s *Service) string { return s.opts.TLS.Cert }},
		{name: "tls-key-file", get: func(s *Service) string { return s.opts.TLS.Key }},
		{name: "requirepass", secret: true, get: fixed(""), set: anyValue, edit: func(password string) [][]byte {
			if password == "" {
				return arguments("SETUSER", acl.Default, "nopass")
			}
			return arguments("SETUSER", acl.Default, "resetpass", "#"+acl.Hash(password))
		}},
	}
}

var defaultChannels = kv.ChoiceSyntax("allchannels", "resetchannels")

func anyValue(*Service, []byte) (apply func(), wrong string) { return func() {}, "" }

// maxDenials bounds the entries of ACL LOG.
const maxDenials = 10_000

// IsSecret reports whether logs must hide the value of a setting.
func IsSecret(name string) bool {
	p := findSetting(strings.ToLower(name))
	return p != nil && p.secret
}

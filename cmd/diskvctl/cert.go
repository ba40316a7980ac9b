package main

import (
	"fmt"
	"math"

	"github.com/spf13/cobra"

	"diskv/cmd/internal/cli"
	"diskv/internal/sys/certs"
)

func (a *app) cert() *cobra.Command {
	return &cobra.Command{
		Use: "cert DIRECTORY [HOST...]", Short: "Make certificates to try TLS", Args: cli.Arguments(1, math.MaxInt),
		Long: `Create DIRECTORY with a new certificate authority (CA), a certificate for the members, and one for
clients. Each HOST is the name or IP address of a member; localhost is always included.
The certificates are valid for a year, and cannot be renewed. In production, use diskvctl setup.`,
		RunE: func(_ *cobra.Command, args []string) error {
			if err := certs.Generate(args[0], args[1:]...); err != nil {
				return fmt.Errorf("make certificates in a new directory: %w", err)
			}
			m, c := certs.In(args[0], "member"), certs.In(args[0], "client")
			return a.Line(map[string]any{"ca": m.CA, "member_cert": m.Cert, "member_key": m.Key, "client_cert": c.Cert, "client_key": c.Key},
				"diskvd --tls-ca-file %s --tls-cert-file %s --tls-key-file %s\nredis-cli --tls --cacert %s --cert %s --key %s",
				m.CA, m.Cert, m.Key, c.CA, c.Cert, c.Key)
		},
	}
}

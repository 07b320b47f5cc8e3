// Reads certificates as etcd does: each line has a certificate in hex and the hosts to ask about,
// each answer the common name and for which of the hosts the certificate is, or null.
package main

import (
	"bufio"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"os"
	"strings"
)

type answer struct {
	CommonName string `json:"commonName"`
	Hosts      []bool `json:"hosts"`
}

func main() {
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, 1<<20)
	out := json.NewEncoder(os.Stdout)
	for lines.Scan() {
		parts := strings.Split(lines.Text(), " ")
		raw, _ := hex.DecodeString(parts[0])
		certificate, err := x509.ParseCertificate(raw)
		if err != nil {
			_ = out.Encode(nil)
			continue
		}
		found := answer{CommonName: certificate.Subject.CommonName}
		for _, host := range parts[1:] {
			found.Hosts = append(found.Hosts, certificate.VerifyHostname(host) == nil)
		}
		_ = out.Encode(found)
	}
}

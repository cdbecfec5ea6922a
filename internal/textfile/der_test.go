package textfile_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/textfile"
)

func TestAFileInDERGetsTheCommandThatConvertsIt(t *testing.T) {
	must := func(der []byte, err error) []byte {
		if err != nil {
			t.Fatal(err)
		}
		return der
	}
	key := ed25519.NewKeyFromSeed([]byte(strings.Repeat("\xff", ed25519.SeedSize)))
	ca := &x509.Certificate{SerialNumber: big.NewInt(1), KeyUsage: x509.KeyUsageCRLSign, SubjectKeyId: []byte{1}}
	list := &x509.RevocationList{Number: big.NewInt(1)}

	for command, der := range map[string][]byte{
		"openssl x509 -inform DER":        must(x509.CreateCertificate(rand.Reader, ca, ca, key.Public(), key)),
		"openssl crl -inform DER":         must(x509.CreateRevocationList(rand.Reader, list, ca, key)),
		"openssl pkey -inform DER":        must(x509.MarshalPKCS8PrivateKey(key)),
		"openssl pkey -pubin -inform DER": must(x509.MarshalPKIXPublicKey(key.Public())),
	} {
		path := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(path, der, 0o600); err != nil {
			t.Fatal(err)
		}

		for _, read := range []func(string, int) ([]byte, error){textfile.Read, textfile.ReadASCII} {
			if _, err := read(path, 1<<20); err == nil || !strings.Contains(err.Error(), command) {
				t.Errorf("got %v, want %s", err, command)
			}
		}
	}
}

package textfile

import (
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"unicode/utf8"
)

// refuseDER returns an error with the command that converts data to PEM if it is in DER, and nil otherwise.
func refuseDER(data []byte) error {
	// A certificate, a revocation list and a key are each one sequence. A text can look like that by chance, as "0" begins it.
	var members []asn1.RawValue
	if rest, err := asn1.Unmarshal(data, &members); err != nil || len(rest) > 0 || len(members) < 2 || utf8.Valid(data) {
		return nil
	}

	// What is signed has three members: its content, an algorithm and a signature. A private key begins with the number of its version.
	_, notCertificate := x509.ParseCertificate(data)
	what, command := "a private key", "pkey"
	switch first := members[0]; {
	case notCertificate == nil:
		what, command = "a certificate", "x509"
	case first.IsCompound && len(members) == 3:
		what, command = "a revocation list", "crl"
	case first.IsCompound:
		what, command = "a public key", "pkey -pubin"
	case first.Tag == asn1.TagOID:
		what, command = "a bundle of certificates", "pkcs7 -print_certs"
	case len(first.Bytes) == 1 && first.Bytes[0] == pkcs12Version:
		return errors.New(`is a binary PKCS #12 file: convert it to PEM with "openssl pkcs12 -nodes -in FILE"`)
	}
	return fmt.Errorf(`is %s in the binary form DER: convert it to PEM with "openssl %s -inform DER -in FILE"`, what, command)
}

// pkcs12Version is the number with which a file in PKCS #12 begins. Those of private keys are lower.
const pkcs12Version = 3

package naming

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/template"

	"github.com/leasehold/leasehold/internal/lazy"
)

// functions returns the functions of Vault's templates. Those that can make a text longer limit their input or their result, so that nested
// calls cannot blow it up.
func (v Values) functions() template.FuncMap {
	return template.FuncMap{
		"random": func(length int) (string, error) {
			if length < 1 || length > 100 {
				return "", fmt.Errorf("random %d: the length must be from 1 to 100", length)
			}
			return RandomText(v.Random, length)
		},
		"truncate":        truncate,
		"truncate_sha256": truncateHash,
		"replace":         replace,
		"printf":          printf,
		"sha256":          hash,
		"base64":          func(text string) string { return base64.StdEncoding.EncodeToString([]byte(cut(text, maxOutput/2))) },
		"uppercase":       func(text string) string { return strings.ToUpper(cut(text, maxOutput)) },
		"lowercase":       func(text string) string { return strings.ToLower(cut(text, maxOutput)) },
		"uuid": func() (string, error) {
			// The text only has the layout of a UUID: all its bits are random.
			b := make([]byte, 16)
			_, err := io.ReadFull(v.Random, b)
			return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:]), err
		},
		"unix_time":        func() string { return strconv.FormatInt(v.Now.Unix(), 10) },
		"unix_time_millis": func() string { return strconv.FormatInt(v.Now.UnixMilli(), 10) },
		"timestamp":        func(layout string) string { return cut(v.Now.UTC().Format(cut(layout, 64)), maxOutput) },
	}
}

// cut returns at most the first length bytes of text.
func cut(text string, length int) string { return text[:min(length, len(text))] }

// hash returns the SHA-256 of a text, in hex.
func hash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])
}

// truncate returns at most the first length bytes of a text. Unlike cut, it checks the length, which comes from the template.
func truncate(length int, text string) (string, error) {
	if length < 1 {
		return "", fmt.Errorf("truncate %d: keep one character or more", length)
	}
	return cut(text, length), nil
}

// truncateHash shortens a text that is longer than length bytes. It ends the result with a part of the text's hash, so that texts with the
// same beginning are likely to stay different.
func truncateHash(length int, text string) (string, error) {
	const hashLength = 8
	if length <= hashLength {
		return "", fmt.Errorf("truncate_sha256 %d: keep more than %d characters", length, hashLength)
	}

	if len(text) <= length {
		return text, nil
	}
	return text[:length-hashLength] + hash(text)[:hashLength], nil
}

// replace replaces every occurrence of find in a text.
func replace(find, with, text string) (string, error) {
	// The length is estimated from above, before the result is built.
	if find == "" || strings.Count(text, find)*len(with)+len(text) > maxOutput {
		return "", fmt.Errorf("replace: nothing to find, or the result is longer than %d bytes", maxOutput)
	}
	return strings.ReplaceAll(text, find, with), nil
}

// verbs matches the allowed verbs of printf. Widths and argument numbers are not allowed: with them, a short text can produce a
// long one.
var verbs = lazy.Regexp(`%[sdv%]`)

// printf formats its arguments as fmt.Sprintf does, but allows only the plain verbs and a result of maxOutput bytes.
func printf(format string, args ...any) (string, error) {
	// A percent sign that remains once the allowed verbs are removed begins another verb.
	if strings.Contains(verbs().ReplaceAllString(format, ""), "%") {
		return "", fmt.Errorf("printf %q: use %%s, %%d, %%v and %%%% only", cut(format, 32))
	}

	output := fmt.Sprintf(format, args...)
	if len(output) > maxOutput {
		return "", fmt.Errorf("printf: the result is longer than %d bytes", maxOutput)
	}
	return output, nil
}

// Alphabet has the characters of RandomText.
const Alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"

// RandomText returns length letters and digits, uniformly distributed.
func RandomText(random io.Reader, length int) (string, error) {
	// Bytes from fair upwards are skipped, since they would make the first characters of the alphabet more likely.
	const fair = 256 / len(Alphabet) * len(Alphabet)

	// A quarter more bytes than needed are read, so that one read usually makes up for those that are skipped.
	text := make([]byte, 0, length)
	buf := make([]byte, length+length/4)
	for len(text) < length {
		if _, err := io.ReadFull(random, buf); err != nil {
			return "", fmt.Errorf("read randomness: %w", err)
		}
		for _, b := range buf {
			if len(text) < length && int(b) < fair {
				text = append(text, Alphabet[int(b)%len(Alphabet)])
			}
		}
	}
	return string(text), nil
}

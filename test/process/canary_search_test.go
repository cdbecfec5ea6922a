package process

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// canaries are secrets by name. The tests plant them and then search for them.
type canaries map[string]string

// plant creates a unique secret.
func (s canaries) plant(name string) string {
	s[name] = "canary" + rand.Text()
	return s[name]
}

// specialCharacters are written differently in JSON, in URLs and by Go.
const specialCharacters = "\"\\<&%+/\u00e9 ="

// plantOdd creates a secret that needs escaping, and returns it as it is written in a JSON string.
func (s canaries) plantOdd(t *testing.T, name string) string {
	s[name] = "canary" + rand.Text() + specialCharacters
	return strings.Trim(object(t, s[name]), `"`)
}

// encodings returns a secret as it is and in the usual encodings. In base64 it has three different forms, depending on the number
// of bytes before it.
func encodings(secret string) map[string]string {
	quoted, _ := json.Marshal(secret) // encoding a string never fails
	encodings := map[string]string{"plain": secret, "hex": hex.EncodeToString([]byte(secret)), "hex in capitals": fmt.Sprintf("%X", secret),
		"URL": url.QueryEscape(secret), "part of a URL's path": url.PathEscape(secret),
		"path of a URL": (&url.URL{Path: secret}).EscapedPath(), "JSON": strings.Trim(string(quoted), `"`),
		"Go": strings.Trim(strconv.Quote(secret), `"`), "bytes": strings.Trim(fmt.Sprint([]byte(secret)), "[]"),
		"bytes in JSON": strings.ReplaceAll(strings.Trim(fmt.Sprint([]byte(secret)), "[]"), " ", ",")}
	for before := range 3 {
		whole := (before + len(secret)) / 3 * 4 // up to the last character that does not depend on what follows
		from := (before*4 + 2) / 3              // from the first character that does not depend on what precedes
		text := append(make([]byte, before), secret...)
		encodings[fmt.Sprintf("base64 at %d", before)] = base64.StdEncoding.EncodeToString(text)[from:whole]
		encodings[fmt.Sprintf("base64 for URLs at %d", before)] = base64.URLEncoding.EncodeToString(text)[from:whole]
	}
	return encodings
}

// find fails the test if data contains a canary in any encoding.
func (s canaries) find(t *testing.T, where string, data []byte) {
	t.Helper()
	for _, found := range s.search(data) {
		t.Errorf("%s: %s is there", where, found)
	}
}

// form is a secret in one encoding. The scans look for thousands of them in many megabytes, so they search for all at the same time,
// by eight bytes from the middle of each. The first bytes are the same in all canaries.
type form struct{ encoding, text string }

const keyLength = 8

func (f form) middle() int { return (len(f.text) - keyLength) / 2 }

func (f form) key() uint64 {
	return binary.LittleEndian.Uint64([]byte(f.text[f.middle():][:keyLength]))
}

// forms holds the encodings of each secret.
var forms sync.Map

func formsOf(secret string) []form {
	if known, ok := forms.Load(secret); ok {
		return known.([]form)
	}
	var list []form
	seen := make(map[string]bool) // many encodings leave most secrets unchanged
	for encoding, text := range encodings(secret) {
		if !seen[text] {
			list = append(list, form{encoding, text})
		}
		seen[text] = true
	}
	forms.Store(secret, list)
	return list
}

// bucket is a number below 1<<18 for a key. Nearly all positions of the data have one that no canary has.
func bucket(key uint64) uint64 { return key * 0x9e3779b97f4a7c15 >> 46 }

// search returns the canaries that data contains in any encoding, each with its name.
func (s canaries) search(data []byte) (found []string) {
	type named struct {
		form
		name string
	}

	wanted := make(map[uint64][]named)
	var buckets [1 << 18 / 64]uint64
	for name, secret := range s {
		for _, f := range formsOf(secret) {
			key := f.key()
			wanted[key] = append(wanted[key], named{f, name})
			buckets[bucket(key)/64] |= 1 << (bucket(key) % 64)
		}
	}

	seen := make(map[named]bool)
	for at := 0; at+keyLength <= len(data); at++ {
		key := binary.LittleEndian.Uint64(data[at:])
		if b := bucket(key); buckets[b/64]&(1<<(b%64)) == 0 {
			continue
		}
		for _, f := range wanted[key] {
			begin := at - f.middle()
			end := begin + len(f.text)
			if begin >= 0 && end <= len(data) && string(data[begin:end]) == f.text && !seen[f] {
				seen[f] = true
				found = append(found, f.name+" ("+f.encoding+")")
			}
		}
	}
	return found
}

// TestFormsAreFound: the scan finds a secret at any position in an encoded text.
func TestFormsAreFound(t *testing.T) {
	secret := "canary" + rand.Text() + specialCharacters
	for before := range 4 {
		text := strings.Repeat("b", before) + secret + "after"
		quoted, _ := json.Marshal(text)
		numbers, _ := json.Marshal(struct{ B []int }{ints(text)})
		for name, encoded := range map[string]string{"plain": text, "hex": hex.EncodeToString([]byte(text)), "URL": url.QueryEscape(text),
			"base64":          base64.StdEncoding.EncodeToString([]byte(text)),
			"base64 for URLs": base64.RawURLEncoding.EncodeToString([]byte(text)),
			"JSON":            string(quoted), "Go": fmt.Sprintf("%q", text), "bytes": fmt.Sprintf("%v", []byte(text)),
			"bytes in JSON": string(numbers), "path": (&url.URL{Path: text}).EscapedPath(), "hex in capitals": fmt.Sprintf("%X", text)} {
			if len(canaries{"it": secret}.search([]byte(encoded))) == 0 {
				t.Errorf("%s after %d others: not found in %s", name, before, encoded)
			}
			if found := (canaries{"another": "canary" + rand.Text() + specialCharacters}).search([]byte(encoded)); len(found) > 0 {
				t.Errorf("%s after %d others: found %q, which is not in %s", name, before, found, encoded)
			}
		}
	}
}

func ints(text string) (list []int) {
	for _, b := range []byte(text) {
		list = append(list, int(b))
	}
	return list
}

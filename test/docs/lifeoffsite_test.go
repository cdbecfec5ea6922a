//go:build system && release

package docs

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/leasehold/leasehold/backup/bucket/buckettest"
	"github.com/leasehold/leasehold/internal/testonly/sourcetest"
)

// offsite is what outlives a site: the bucket, the key source, and the operator's safe.
type offsite struct {
	safe          string // a directory with offline.key, and with seal.key if the nodes have a key file
	hash          string
	destroySource func()

	// These are blocks of a node's configuration.
	uploadBlock, ageBlock, sealBlock string
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func hclBlock(head string, pairs ...string) string {
	text := head + " {\n"
	for i := 0; i < len(pairs); i += 2 {
		text += fmt.Sprintf("  %s = %q\n", pairs[i], pairs[i+1])
	}
	return text + "}\n"
}

func newBucket() http.Handler {
	strict := buckettest.New()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// Like AWS, accept the header that the last release signs.
		r.Header.Set("Authorization", strings.Replace(r.Header.Get("Authorization"), "accept-encoding;", "", 1))
		strict.ServeHTTP(w, r)
	})
}

func uploadBlock(endpoint string) string {
	return hclBlock("snapshot_upload", "aws_s3_bucket", buckettest.Name, "aws_s3_endpoint", endpoint,
		"aws_s3_force_path_style", "true", "aws_access_key_id", buckettest.AccessKey, "aws_secret_access_key", buckettest.SecretKey)
}

func ageBlock(recipient string) string {
	return fmt.Sprintf("seal \"age\" {\n  recipients = [%q]\n}\n", recipient)
}

func kmsBlock(kms *sourcetest.KMS, endpoint string) string {
	c := kms.Config(endpoint)
	return hclBlock(`seal "awskms"`, "kms_key_id", c.KeyID, "region", c.Region, "endpoint", c.Endpoint,
		"access_key", c.AccessKey, "secret_key", c.SecretKey)
}

// withUploads adds a schedule and an upload block to a node's configuration.
func withUploads(config, every, upload string) string {
	const storage = "storage \"raft\" {\n"
	config = snapshotEvery.ReplaceAllString(config, "")
	return strings.Replace(config, storage, fmt.Sprintf("%ssnapshot_every = %q\n%s", storage, every, upload), 1)
}

func newOffsite(t *testing.T) *offsite {
	store := httptest.NewServer(newBucket())
	t.Cleanup(store.Close)
	identity, err := age.GenerateX25519Identity()
	check(t, err)
	o := &offsite{
		safe: t.TempDir(), destroySource: func() {},
		ageBlock: ageBlock(identity.Recipient().String()), uploadBlock: uploadBlock(store.URL),
	}
	check(t, os.WriteFile(filepath.Join(o.safe, "offline.key"), []byte(identity.String()+"\n"), 0o600))
	return o
}

// startSource starts a new server of a type, and returns a function that destroys the previous one.
func (o *offsite) startSource(t *testing.T, kind string) (destroyPrevious func()) {
	var server *httptest.Server
	if kind == "awskms" {
		kms := sourcetest.NewKMS()
		server = httptest.NewServer(kms)
		o.sealBlock = kmsBlock(kms, server.URL)
	} else {
		transit := sourcetest.NewTransit()
		server = httptest.NewServer(transit)
		c := transit.Config(server.URL)
		o.sealBlock = hclBlock(`seal "transit"`, "address", c.Address, "token", c.Token, "key_name", c.KeyName)
	}
	t.Cleanup(server.Close)
	destroyPrevious, o.destroySource = o.destroySource, server.Close
	return destroyPrevious
}

// keepKey puts the present hash and key file into the safe.
func (l *life) keepKey() {
	l.hash = l.sh("leasehold operator seal-key status -format=json | jq -r .hash")
	if l.source == "static" {
		l.sh("cp cluster/%s/seal.key %s", l.members[0], l.safe)
	}
}

// edit changes a file of the site.
func (l *life) edit(name string, change func(string) string) {
	text, err := os.ReadFile(filepath.Join(l.dir, name))
	check(l.t, err)
	l.write(name, change(string(text)))
}

var (
	snapshotEvery = regexp.MustCompile(`(?m)^ *snapshot_every .*\n`)
	sourceBlock   = regexp.MustCompile(`(?ms)^seal "(static|awskms|transit)" \{.*?^\}\n`)
)

// addUploads adds the bucket and the offline key to the directories of a new cluster.
func (l *life) addUploads(every string) {
	for _, node := range l.members {
		l.edit("cluster/"+node+"/leasehold.hcl", func(text string) string { return withUploads(text, every, l.uploadBlock) + l.ageBlock })
	}
}

// setSource replaces the seal block on the members and in their directories. Those of former members go stale.
func (l *life) setSource(block string) {
	for _, node := range l.members {
		for _, file := range []string{"cluster/" + node + "/leasehold.hcl", node + "/etc/leasehold/leasehold.hcl", node + "/run.hcl"} {
			l.edit(file, func(text string) string { return sourceBlock.ReplaceAllLiteralString(text, block) })
		}
	}
}

// keySource returns the flags with which "snapshot prepare" reaches the bucket and one random source of the key.
func (l *life) keySource() string {
	config, flags := "storage \"raft\" {\n"+l.uploadBlock+"}\n", "-config="+l.safe+"/offsite.hcl"
	switch {
	case l.oneIn(2):
		flags += " -identity=" + l.safe + "/offline.key"
	case l.source == "static":
		flags += " -seal-key-file=" + l.safe + "/seal.key"
	default:
		config += l.sealBlock
	}
	check(l.t, os.WriteFile(filepath.Join(l.safe, "offsite.hcl"), []byte(config), 0o600))
	return flags
}

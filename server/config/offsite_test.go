package config

import (
	"reflect"
	"slices"
	"strings"
	"testing"
)

const recipient = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"

// offsiteSettings are those of the sources of the seal key, and of uploads.
func offsiteSettings() []Setting {
	return slices.DeleteFunc(slices.Clone(Settings), func(s Setting) bool {
		block, _ := SplitKey(s.Key)
		return !strings.HasPrefix(block, "seal.") && block != "storage.snapshot_upload"
	})
}

func TestEachOffsiteSettingHasAFieldOfItsOwn(t *testing.T) {
	var c Config
	seen := make(map[any]string)
	for _, s := range offsiteSettings() {
		if other, taken := seen[s.Field(&c)]; taken {
			t.Errorf("%s sets the field of %s", s.Key, other)
		}
		seen[s.Field(&c)] = s.Key
	}
}

func TestSourcesAreBlocksAsInVault(t *testing.T) {
	want := Default()
	want.Seal.KMS.KeyID, want.Seal.Transit.Address, want.Seal.Transit.KeyName = "alias/a", "https://vault.test", "k"
	want.Seal.Command.Wrap, want.Seal.Command.Unwrap, want.Seal.Recipients = []string{"hsm", "-e"}, []string{"hsm"}, []string{recipient}
	want.Storage.Upload.Bucket = "b"

	for name, source := range map[string]struct {
		text    string
		environ []string
	}{
		"HCL": {text: `
			seal "awskms" { kms_key_id = "alias/a" }
			seal "transit" {
				address  = "https://vault.test"
				key_name = "k"
			}
			seal "command" {
				wrap   = ["hsm", "-e"]
				unwrap = ["hsm"]
			}
			seal "age" { recipients = ["` + recipient + `"] }
			storage "raft" {
				snapshot_upload { aws_s3_bucket = "b" }
			}`},
		"JSON": {text: `{"seal": {"awskms": {"kms_key_id": "alias/a"}, "transit": {"address": "https://vault.test", "key_name": "k"},
			"command": {"wrap": ["hsm", "-e"], "unwrap": ["hsm"]}, "age": {"recipients": ["` + recipient + `"]}},
			"storage": {"raft": {"snapshot_upload": {"aws_s3_bucket": "b"}}}}`},
		"environment": {text: `seal "awskms" {}`, environ: []string{"LEASEHOLD_SEAL__AWSKMS__KMS_KEY_ID=alias/a",
			"LEASEHOLD_SEAL__TRANSIT__ADDRESS=https://vault.test", "LEASEHOLD_SEAL__TRANSIT__KEY_NAME=k",
			"LEASEHOLD_SEAL__COMMAND__WRAP=hsm,-e", "LEASEHOLD_SEAL__COMMAND__UNWRAP=hsm", "LEASEHOLD_SEAL__AGE__RECIPIENTS=" + recipient,
			"LEASEHOLD_STORAGE__SNAPSHOT_UPLOAD__AWS_S3_BUCKET=b"}},
	} {
		switch got, err := LoadOffsite(writeConfig(t, "c", source.text), source.environ); {
		case err != nil:
			t.Errorf("%s: %v", name, err)
		case !reflect.DeepEqual(got, want):
			t.Errorf("%s:\n got %+v\nwant %+v", name, got, want)
		}
	}
}

func TestOffsiteFaults(t *testing.T) {
	upload := func(lines string) string { return "storage \"raft\" {\nsnapshot_upload {\n" + lines + "\n}\n}" }
	for text, want := range map[string]string{
		`seal "awskms" {}`: "seal.awskms.kms_key_id is missing",
		`seal "pkcs11" {}`: `"command" for any other store of keys`,
		`kms_key_id = "a"`: `"kms_key_id" in block seal "awskms"`,
		"seal \"awskms\" { kms_key_id = \"a\" }\nseal \"awskms\" {}": "a second block",
		`seal "age" { recipients = ["` + recipient + `"] }`:          "a node cannot start with an offline key",
		`seal "age" { recipients = ["AGE-SECRET-KEY-1HIDDEN"] }`:     "is a secret key",
		`seal "transit" { address = "http://10.0.0.9:8200" }`:        "is plain http",
		`seal "transit" { token = ["HIDDEN"] }`:                      "must be a single value",
		`seal "command" { wrap = "hsm -e" }`:                         `such as ["/usr/local/bin/program"`,
		upload(`aws_s3_bucket = "s3://b/p"`):                         "leave out s3://",
		upload(`aws_s3_bucket = "b"`):                                "storage.snapshot_dir is empty",
		upload(`aws_secret_access_key = "HIDDEN"`):                   "aws_access_key_id is missing",
	} {
		_, err := Load(Default(), writeConfig(t, "c.hcl", text), nil, nil)
		switch {
		case err == nil || !strings.Contains(err.Error(), want):
			t.Errorf("%s: got %v, want %q", text, err, want)
		case strings.Contains(err.Error(), "HIDDEN"):
			t.Errorf("%s: got %v, want it without the secret", text, err)
		}
	}
}

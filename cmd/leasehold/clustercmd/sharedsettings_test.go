package clustercmd

import (
	"bytes"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/leasehold/leasehold/server/config"
)

func TestEverySettingSaysWhetherClusterAddCopiesIt(t *testing.T) {
	for _, s := range config.Settings {
		if _, decided := sharingOf[s.Key]; !decided {
			t.Errorf("%s needs a row in sharingOf", s.Key)
		}
	}
	for key := range sharingOf {
		if _, exists := config.Find(key); !exists {
			t.Errorf("sharingOf has %s, which is not a setting", key)
		}
	}
}

// A setting in a block that nodeConfig has no place for would be dropped silently.
func TestEverySharedSettingReachesTheNewNodesFile(t *testing.T) {
	old := defaultFolder()
	for _, s := range config.Settings {
		switch p := s.Field(&old.config).(type) {
		case *string:
			*p = `a "b" \ ${c} %{d} $${e} <ü>`
		case *bool:
			*p = !*p
		case *int:
			*p++
		case *time.Duration:
			*p += time.Millisecond
		case *[]string:
			*p = []string{"a", "b"}
		default:
			t.Fatalf("%s is a %T", s.Key, p)
		}
	}

	c := &newCluster{Name: "c", Dir: "/etc/c", Data: "/data"}
	c.Shared, _ = settingsOf([]nodeFolder{old}, nil)
	var text bytes.Buffer
	if err := c.writeConfig(&text, member{"n4", "n4"}); err != nil {
		t.Fatal(err)
	}

	file := filepath.Join(t.TempDir(), "leasehold.hcl")
	if err := os.WriteFile(file, text.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	read, err := config.ReadFile(file)
	if err != nil {
		t.Fatalf("%v in\n%s", err, &text)
	}

	for _, s := range config.Settings {
		got, theirs := config.PlainValue(&read, s), config.PlainValue(&old.config, s)
		if want := sharingOf[s.Key] != notCopied; reflect.DeepEqual(got, theirs) != want {
			t.Errorf("%s: got %v from a node with %v, want it copied: %v", s.Key, got, theirs, want)
		}
	}
}

// A forgotten copy would keep holding the feature level after the operator has released it.
func TestClusterAddDoesNotCopyAHoldOfTheFeatureLevel(t *testing.T) {
	holder := defaultFolder()
	holder.config.HoldFeatureLevel = true
	if copied, _ := settingsOf([]nodeFolder{holder}, nil); copied["hold_feature_level"] != nil {
		t.Errorf("got %v", copied)
	}
}

func defaultFolder() nodeFolder {
	return nodeFolder{config: config.Default(), sets: func(string) bool { return false }}
}

package config

import (
	"strings"
	"testing"
)

// An audit device could write to a file that Files forgets.
func TestFilesHasEverySettingThatNamesAFile(t *testing.T) {
	for _, s := range Settings {
		if !strings.HasSuffix(s.Key, "_file") && !strings.HasPrefix(s.Help, "PEM file") {
			continue
		}
		var c Config
		*s.Field(&c).(*string) = "/file"
		if got := c.Files()[s.Key]; got != "/file" {
			t.Errorf("%s: got %q", s.Key, got)
		}
	}
}

func TestFilesHasTheArgumentsOfASealCommand(t *testing.T) {
	var c Config
	c.Seal.Command.Unwrap = []string{"sh", "files.go", "--identity=files_test.go", "-d"}
	files := c.Files()
	for setting, want := range map[string]string{"1": "files.go", "2": "files_test.go", "3": ""} {
		if got := files["argument "+setting+" of seal.command.unwrap"]; got != want {
			t.Errorf("argument %s: got %q, want %q", setting, got, want)
		}
	}
}

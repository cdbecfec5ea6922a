package config

import (
	"strings"
	"testing"
)

func TestANearMissOfASettingIsRefused(t *testing.T) {
	for name, want := range map[string]string{
		"LEASEHOLD_STORAGE_PATH":                 "rename it to LEASEHOLD_STORAGE__PATH",
		"LEASEHOLD_LOGLEVEL":                     "rename it to LEASEHOLD_LOG_LEVEL",
		"LEASEHOLD_LOG_LEVL":                     "rename it to LEASEHOLD_LOG_LEVEL",
		"LEASEHOLD_node_id":                      "rename it to LEASEHOLD_NODE_ID",
		"LEASEHOLD_LISTENER_TLS_CLIENT_CA_FILES": "rename it to LEASEHOLD_LISTENER__TLS_CLIENT_CA_FILE",
		"LEASEHOLD_STORAGE__RAFT__PATH":          "is not a setting of that block",
	} {
		_, _, err := readConfig(validConfig(), "", []string{name + "=x"}, nil)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}
}

func TestOtherVariablesDoNotStopANode(t *testing.T) {
	ofKubernetes := []string{
		"SERVICE_HOST=10.0.0.1", "SERVICE_PORT=8200", "SERVICE_PORT_API=8200", "PORT=tcp://10.0.0.1:8200",
		"PORT_8200_TCP=tcp://10.0.0.1:8200", "PORT_8200_TCP_ADDR=10.0.0.1", "UI_PORT_80_TCP_PROTO=tcp", "GOSSIP__A_SERVICE_PORT=1",
	}
	ofScripts := []string{
		"ADDR=x", "URL=x", "TOKEN=x", "NAMESPACE=x", "BIN=x", "UID=1", "VERSION=1", "NODE_IP=x", "API_PORT=1", "API_URL=x", "LOG_FILE=x",
		"CLUSTER_DIR=x", "CLUSTER_ID=x", "CLUSTER_PORTS=1", "CLUSTER_WAIT=1", "HOLD=1", "FROM_TOKEN=x", "COMPOSE_KEYS=x",
	}
	environ := []string{"PATH=/bin"}
	for _, pair := range append(ofKubernetes, ofScripts...) {
		environ = append(environ, envPrefix+pair)
	}

	_, unknown, err := readConfig(validConfig(), "", environ, nil)
	if err != nil {
		t.Fatal(err)
	}
	if len(unknown) != len(ofScripts) {
		t.Errorf("got the unknown variables %q, want those of %q", unknown, ofScripts)
	}
}

func TestAnEmptyVariableIsUnset(t *testing.T) {
	c, _, err := readConfig(validConfig(), "", []string{"LEASEHOLD_LOG_LEVEL=", "LEASEHOLD_UI=", "LEASEHOLD_LOGLEVEL="}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if c.LogLevel != "info" {
		t.Errorf("got the level %q, want the default", c.LogLevel)
	}

	file := writeConfig(t, "c.hcl", `memory_limit = "2GiB"`)
	_, _, err = readConfig(validConfig(), file, []string{"LEASEHOLD_MEMORY_LIMIT="}, nil)
	if want := "is empty, and the file sets memory_limit"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("beside a file with the setting: got %v, want %q", err, want)
	}
}

func TestSettingsThatDoNotDoWhatTheySayAreRefused(t *testing.T) {
	for pair, want := range map[string]string{
		"STORAGE__PATH=~/data":                                  "begins with ~",
		"STORAGE__SNAPSHOT_DIR=~ann/backups":                    "begins with ~",
		"JOIN_TOKEN_FILE=~/token":                               "begins with ~",
		"LISTENER__X_FORWARDED_FOR_AUTHORIZED_ADDRS=::/0":       "has ::/0",
		"LISTENER__X_FORWARDED_FOR_AUTHORIZED_ADDRS=10.0.0.9/0": "has 10.0.0.9/0",
	} {
		_, _, err := readConfig(validConfig(), "", []string{envPrefix + pair}, nil)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", pair, err, want)
		}
	}
}

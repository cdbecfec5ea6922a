package process

import (
	"fmt"
	"os"
	"strings"
)

// membership reports whether a node is a member, and whether it is a voter.
func (c *cluster) membership(id string) (member, voter bool) {
	var conf struct {
		Data struct {
			Config struct {
				Servers []struct {
					ID    string `json:"node_id"`
					Voter bool   `json:"voter"`
				} `json:"servers"`
			} `json:"config"`
		} `json:"data"`
	}

	r := c.send(1, "GET", "sys/storage/raft/configuration", "")
	if r.status != 200 {
		return false, false
	}
	decode(c.t, r.body, &conf)

	for _, s := range conf.Data.Config.Servers {
		if s.ID == id {
			return true, s.Voter
		}
	}
	return false, false
}

// addNode writes the files of an additional node, which joins the cluster and does not bootstrap one.
func (c *cluster) addNode(i int) {
	c.t.Helper()
	text, err := os.ReadFile(c.file(1, "config.hcl"))
	if err != nil {
		c.t.Fatal(err)
	}

	addresses := strings.NewReplacer(`"n1"`, fmt.Sprintf(`"n%d"`, i), "/n1/", fmt.Sprintf("/n%d/", i),
		":"+c.Ports+"10", fmt.Sprintf(":%s%d0", c.Ports, i), ":"+c.Ports+"11", fmt.Sprintf(":%s%d1", c.Ports, i),
		`address    = "127.0.0.1:`+c.Ports+`12"`, fmt.Sprintf(`address    = "127.0.0.1:%s%d2"`, c.Ports, i))
	var lines []string
	for line := range strings.Lines(addresses.Replace(string(text))) {
		if !strings.HasPrefix(line, "bootstrap_") {
			lines = append(lines, line)
		}
	}

	if err := os.MkdirAll(c.file(i, "data"), 0o700); err != nil {
		c.t.Fatal(err)
	}
	if err := os.WriteFile(c.file(i, "config.hcl"), []byte(strings.Join(lines, "")), 0o600); err != nil {
		c.t.Fatal(err)
	}
	c.Nodes = append(c.Nodes, fmt.Sprintf("http://127.0.0.1:%s%d0", c.Ports, i))
}

// configure adds lines at the beginning of a node's configuration file.
func (c *cluster) configure(node int, lines string) {
	c.t.Helper()
	text, err := os.ReadFile(c.file(node, "config.hcl"))
	if err == nil {
		err = os.WriteFile(c.file(node, "config.hcl"), []byte(lines+string(text)), 0o600)
	}
	if err != nil {
		c.t.Fatal(err)
	}
}

// configureStorage adds lines to the storage block of a node's configuration.
func (c *cluster) configureStorage(node int, lines string) {
	c.t.Helper()
	const block = "storage \"raft\" {\n"
	text, err := os.ReadFile(c.file(node, "config.hcl"))
	if err == nil && !strings.Contains(string(text), block) {
		err = fmt.Errorf("the configuration has no %q", block)
	}
	if err == nil {
		err = os.WriteFile(c.file(node, "config.hcl"), []byte(strings.Replace(string(text), block, block+lines, 1)), 0o600)
	}
	if err != nil {
		c.t.Fatal(err)
	}
}

// stabilizeFor sets how long a new member must be healthy before it votes. The default is ten seconds.
func (c *cluster) stabilizeFor(duration string) {
	c.t.Helper()
	c.must(204, c.leader(), "POST", "sys/storage/raft/autopilot/configuration", `{"server_stabilization_time":"`+duration+`"}`)
}

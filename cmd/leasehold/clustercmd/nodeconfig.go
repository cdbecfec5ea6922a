package clustercmd

import (
	"fmt"
	"io"
	"net"
	"strings"
	"text/template"
)

// writeConfig writes the leasehold.hcl of a node's folder.
func (c *newCluster) writeConfig(w io.Writer, m member) error {
	return nodeConfig.Execute(w, struct {
		*newCluster
		Node member
	}{c, m})
}

// Listen returns the address to listen on. It is all interfaces, because the address at which others reach a machine
// is not always its own. On loopback it is the host itself, because several nodes share one machine.
func (m member) Listen() string {
	if ip := net.ParseIP(m.Host); ip != nil && ip.IsLoopback() {
		return m.Host
	}
	return "0.0.0.0"
}

// Others returns the hosts of the other members.
func (c *newCluster) Others(m member) []string {
	var hosts []string
	for _, other := range c.Members {
		if other != m {
			hosts = append(hosts, other.Host)
		}
	}
	return hosts
}

// nodeConfig is the template of a node's leasehold.hcl. Its function sources lists the types of key sources, and at quotes host:port.
var nodeConfig = template.Must(template.New("leasehold.hcl").Funcs(template.FuncMap{
	"sources": func() []string { return []string{"awskms", "transit", "command", "age"} },
	"at":      func(host, port string) string { return fmt.Sprintf("%q", net.JoinHostPort(host, port)) },
}).Parse(`# Node {{.Node.ID}} of the cluster {{.Name}}. "leasehold validate {{.Dir}}/leasehold.hcl" checks this file.
node_id          = "{{.Node.ID}}"
cluster_name     = "{{.Name}}"
{{if .Joins}}join_token_file  = "{{.Dir}}/join-token"{{else}}bootstrap_expect = {{len .Members}}{{end}}

api_addr     = "https://{{.Node.URLHost}}:8200"
cluster_addr = {{at .Node.Host "8201"}}
{{- with .Shared.In ""}}
{{.}}{{end}}

listener "tcp" {
  address         = {{at .Node.Listen "8200"}}
  cluster_address = {{at .Node.Listen "8201"}}
  tls_cert_file   = "{{.Dir}}/tls/node.pem"
  tls_key_file    = "{{.Dir}}/tls/node-key.pem"
{{- with .Shared.In "listener"}}
{{.}}{{end}}
{{- with .Shared.In "listener.telemetry"}}

  telemetry { {{- .}}
  }
{{- end}}
}

cluster_tls {
  ca_file   = "{{.Dir}}/tls/ca.pem"
  cert_file = "{{.Dir}}/tls/node.pem"
  key_file  = "{{.Dir}}/tls/node-key.pem"
}

storage "raft" {
  path = "{{.Data}}"

  # The leader saves snapshots in snapshot_dir: see docs/operate/backup.md.
{{- if eq nil (index .Shared "storage.snapshot_dir")}}
  #snapshot_dir = "/var/backups/leasehold"
{{- end}}
{{- .Shared.In "storage"}}
{{- with .Shared.In "storage.snapshot_upload"}}

  snapshot_upload { {{- .}}
  }
{{- end}}
}

gossip {
  address        = {{at .Node.Listen "8301"}}
  advertise_addr = {{at .Node.Host "8301"}}
  key_file       = "{{.Dir}}/gossip/gossip.key"
  retry_join     = [{{range $i, $host := .Others .Node}}{{if $i}}, {{end}}{{at $host "8301"}}{{end}}]
}
{{- if .HasKeyFile}}

seal "static" {
  key_file = "{{.Dir}}/seal.key"
}
{{- end}}
{{- range $type := sources}}{{with $.Shared.In (print "seal." $type)}}

seal "{{$type}}" { {{- .}}
}
{{- end}}{{end}}
{{- with .Shared.In "issuer_proxy"}}

issuer_proxy { {{- .}}
}
{{- end}}
{{- with .Shared.In "telemetry"}}

telemetry { {{- .}}
}
{{- end}}
`))

// HasKeyFile reports whether the nodes get a key file. A node that joins a cluster with key sources gets none.
func (c *newCluster) HasKeyFile() bool { return c.seal != nil }

// URLHost returns the host as it is written in a URL, with an IPv6 address in brackets.
func (m member) URLHost() string {
	if strings.Contains(m.Host, ":") {
		return "[" + m.Host + "]"
	}
	return m.Host
}

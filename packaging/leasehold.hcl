# Leasehold, one node. As it is, this file starts nothing, since nobody can know yet what this node is to be:
#
# - One of three: "leasehold cluster create n1=HOST n2=HOST n3=HOST", run anywhere, writes a folder for each node, to be copied
#   to /etc/leasehold in place of this one.
# - A new member of a cluster that runs: see docs/operate/members.md.
# - Alone: set bootstrap_expect = 1 below. A node that has run alone has founded a cluster of its own, and cannot join another
#   one with that data.
#
# "leasehold validate /etc/leasehold/leasehold.hcl" checks this file. All settings:
# /usr/share/doc/leasehold/configuration.md.gz

# The node's name. It must be unique and never change. Default: the host's name.
#node_id = "n1"

# How many nodes form the new cluster: 1 or 3. Nodes that are added later have 0, and a join token.
#bootstrap_expect = 1

# Where clients and other nodes reach this node.
#api_addr     = "https://n1.example.com:8200"
#cluster_addr = "n1.example.com:8201"

listener "tcp" {
  # For others "0.0.0.0:8200" and "0.0.0.0:8201". Beyond loopback both need certificates.
  address         = "127.0.0.1:8200"
  cluster_address = "127.0.0.1:8201"

  #tls_cert_file = "/etc/leasehold/tls/n1.pem"
  #tls_key_file  = "/etc/leasehold/tls/n1-key.pem"
}

# Between the nodes.
#cluster_tls {
#  ca_file   = "/etc/leasehold/tls/ca.pem"
#  cert_file = "/etc/leasehold/tls/n1.pem"
#  key_file  = "/etc/leasehold/tls/n1-key.pem"
#}

storage "raft" {
  path = "/var/lib/leasehold"

  # The leader saves snapshots here. The systemd unit allows the node to write to no other directory for them.
  #snapshot_dir   = "/var/backups/leasehold"
  #snapshot_every = "1h"
  #snapshot_keep  = 120
}

# How the nodes find each other. The key is the same on all nodes; create it with
# "leasehold operator gossip generate". The node rewrites the file when the key is rotated, so it must own it.
#gossip {
#  address        = "0.0.0.0:8301"
#  advertise_addr = "n1.example.com:8301"
#  key_file       = "/etc/leasehold/gossip/gossip.key"
#  retry_join     = ["n2.example.com:8301", "n3.example.com:8301"]
#}

# The same key on all nodes. The package created one when it was installed. Keep a copy in a safe place, apart from
# the backups: without it neither the data nor a snapshot can be read. docs/operate/seal-key.md says how to replace it.
seal "static" {
  key_file = "/etc/leasehold/seal.key"
}

#log_level  = "info"
#log_format = "json"

package client

import "time"

// NodeHealth is a node's condition. Routes that need no token leave out the problems' details and everything from DiskFreeBytes on.
type NodeHealth struct {
	// Healthy means that it stores and applies log entries, has the seal key, and that its state is not too old. A follower must also be
	// able to connect to the leader, and needs an audit device that works if the leader has one. A leader must commit its entries. In an
	// HANode from the leader, autopilot must not have found it unhealthy either.
	Healthy  bool      `json:"healthy"`
	Votes    bool      `json:"votes"` // it is a voter and has caught up
	Problems []Problem `json:"problems"`

	FeatureLevel         uint32   `json:"feature_level,omitempty"`           // the cluster's feature level; 0: unknown
	FeatureLevelHeldBy   []string `json:"feature_level_held_by,omitempty"`   // the members whose hold_feature_level keeps it from rising
	FeatureLevelWaitsFor []string `json:"feature_level_waits_for,omitempty"` // the members that hold it back by being down or older

	DiskFreeBytes    uint64 `json:"disk_free_bytes,omitempty"`
	DiskSizeBytes    uint64 `json:"disk_size_bytes,omitempty"` // 0: unknown
	MemoryUsedBytes  uint64 `json:"memory_used_bytes,omitempty"`
	MemoryLimitBytes uint64 `json:"memory_limit_bytes,omitempty"` // 0: unknown

	Unreachable []string `json:"unreachable,omitempty"` // the members that run, but to which it cannot connect

	CertificateEnds time.Time `json:"certificate_ends,omitzero"` // when the first of its certificates expires
	LastBackup      time.Time `json:"last_backup,omitzero"`      // the time of its newest backup; if any member uploads, only uploads count

	Settings     map[string]string `json:"settings,omitempty"` // the settings that must agree between members, by name; no secrets
	Certificates NodeCertificates  `json:"certificates,omitzero"`
}

// NodeCertificates describes the certificates that a node serves. A CA is given as the SHA-256 of its certificate, in hex.
type NodeCertificates struct {
	APINames  []string `json:"api_names,omitempty"`  // the DNS names and IP addresses of its certificate for the API
	Dropped   []string `json:"dropped,omitempty"`    // the names that its API has lost since the node started
	PeerNames []string `json:"peer_names,omitempty"` // the names of its certificate for other nodes
	Trusted   []string `json:"trusted,omitempty"`    // the CAs of cluster_tls
	Issuers   []string `json:"issuers,omitempty"`    // those of them that its certificate for other nodes chains to
}

// Problem is something that is wrong with a node at the moment.
type Problem struct {
	Kind    string `json:"kind"`    // a fixed name, such as "disk_full"
	Summary string `json:"summary"` // what is wrong, and what to do
	Detail  string `json:"detail,omitempty"`
}

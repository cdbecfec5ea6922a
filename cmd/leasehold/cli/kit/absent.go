package kit

import "strings"

// AbsentCommands maps the commands of Vault's CLI that this CLI does not have to advice on what to do instead. An entry also covers all
// commands below it. They are listed so that nobody takes them for typing errors.
var AbsentCommands = map[string]string{
	"agent":                 "Programs get their credentials with \"leasehold run\"; Vault's own agent works against Leasehold, too.",
	"events":                "\"leasehold lease watch\" and \"leasehold lease history\" show what happens to leases.",
	"monitor":               "A node writes its log to standard error; set log_level and send SIGHUP to change how much.",
	"patch":                 "Only kv values can be patched: \"leasehold kv patch\" and \"leasehold kv metadata patch\".",
	"pki":                   "There is no engine of that type; \"leasehold tls\" creates certificates for the nodes.",
	"plugin":                "The engines are built into the binary; the type \"webhook\" calls your own service.",
	"proxy":                 "Any node accepts any request; Vault's own proxy works against Leasehold, too.",
	"ssh":                   "There is no engine of that type; the type \"webhook\" calls your own service.",
	"transform":             "There is no engine of that type: Leasehold manages leases and does not process data.",
	"transit":               "There is no engine of that type: Leasehold manages leases and does not process data.",
	"auth help":             "\"leasehold login -help\" explains how to log in, and \"leasehold path-help auth/NAME\" describes a path.",
	"operator seal":         "Stop the nodes instead: each unseals itself with the seal key, see docs/operate/seal-key.md.",
	"operator key-status":   "Each node reads the seal key from a file: see docs/operate/seal-key.md.",
	"operator unseal":       "A node unseals itself with the seal key: see docs/operate/seal-key.md.",
	"operator migrate":      "Move data with a snapshot: \"leasehold operator raft snapshot save\" and \"restore\".",
	"operator rekey":        "Each node reads the seal key from a file: see docs/operate/seal-key.md.",
	"operator rotate":       "Each node reads the seal key from a file: see docs/operate/seal-key.md.",
	"operator usage":        "\"leasehold lease stats\" counts leases.",
	"operator utilization":  "\"leasehold lease stats\" counts leases.",
	"operator raft promote": "A healthy new member becomes a voter automatically: see \"leasehold operator raft autopilot state\".",
	"operator raft demote":  "Remove a member with \"leasehold operator raft remove-peer\".",
}

// absentHint returns the hint for an absent command of Vault's CLI, and "" for any other. group is the full path of the parent command,
// such as "leasehold operator".
func absentHint(group, name string) string {
	return AbsentCommands[strings.TrimSpace(strings.TrimPrefix(group, "leasehold")+" "+name)]
}

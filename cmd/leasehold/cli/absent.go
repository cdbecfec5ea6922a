package cli

import "strings"

// absentCommands are commands of Vault's CLI that this CLI does not have, with what to do instead. An entry also
// covers all commands below it. They are listed so that nobody takes them for typing errors.
var absentCommands = map[string]string{
	"agent":                 "Programs get their credentials with \"leasehold run\"; Vault's own agent works against Leasehold, too.",
	"debug":                 "\"leasehold operator members\", sys/metrics and, with enable_pprof, sys/pprof show the state of a node.",
	"events":                "\"leasehold lease watch\" and \"leasehold lease history\" show what happens to leases.",
	"monitor":               "A node writes its log to the standard error output; log_level and SIGHUP set how much.",
	"patch":                 "Only values in kv are changed in part: \"leasehold kv patch\" and \"leasehold kv metadata patch\".",
	"pki":                   "There is no engine of that type; \"leasehold tls\" makes the certificates of the nodes.",
	"plugin":                "The engines are part of the binary; the type \"webhook\" calls a service of yours.",
	"proxy":                 "Any node takes any request; Vault's own proxy works against Leasehold, too.",
	"ssh":                   "There is no engine of that type; the type \"webhook\" calls a service of yours.",
	"transform":             "There is no engine of that type: what is kept here is leases, not data.",
	"transit":               "There is no engine of that type: what is kept here is leases, not data.",
	"auth help":             "\"leasehold login -help\" tells how to log in, \"leasehold path-help auth/NAME\" what a path is for.",
	"operator diagnose":     "\"leasehold validate FILE\" checks a configuration, \"leasehold operator members\" a cluster.",
	"operator migrate":      "State moves by snapshot: \"leasehold operator raft snapshot save\" and \"restore\".",
	"operator rekey":        "The key that seals secrets is a file of each node: see docs/rotate.md.",
	"operator rotate":       "The key that seals secrets is a file of each node: see docs/rotate.md.",
	"operator usage":        "\"leasehold lease stats\" counts leases.",
	"operator utilization":  "\"leasehold lease stats\" counts leases.",
	"operator raft promote": "A healthy new member becomes a voter by itself: \"leasehold operator raft autopilot state\".",
	"operator raft demote":  "A member is taken out by \"leasehold operator raft remove-peer\".",
}

// instead returns the hint for an absent command of Vault's CLI, and "" for any other.
func instead(group, name string) string {
	return absentCommands[strings.TrimSpace(strings.TrimPrefix(group, "leasehold")+" "+name)]
}

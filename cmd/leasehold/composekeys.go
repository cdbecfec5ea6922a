package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cmd/leasehold/composekeys"
)

// composeKeysVariable names a clone of the repository. If it is set, the program creates the keys for the clone's docker-compose.yml
// and ignores its arguments. Only that file and scripts/image.sh set it, so it is no subcommand.
const composeKeysVariable = "LEASEHOLD_COMPOSE_KEYS"

// createComposeKeys creates the missing keys, prints how to connect, and returns the exit code.
func createComposeKeys(clone string) int {
	created, err := composekeys.Create(clone, time.Now())
	if err != nil {
		fmt.Fprintf(os.Stderr, "Error creating the keys in .compose: %v\n", err)
		if errors.Is(err, fs.ErrPermission) && os.Geteuid() != 0 {
			fmt.Fprintln(os.Stderr, `If Docker has created .compose as root, "docker-compose up" repairs it and creates the keys.`)
		}
		return 1
	}

	if len(created) > 0 {
		fmt.Println("Created in .compose:", strings.Join(created, " "))
	}
	if slices.Contains(created, "seal.key") || slices.Contains(created, "root-token") {
		fmt.Println(
			`Volumes of an earlier cluster need its seal.key and root-token: restore those, or start over with "docker-compose down -v".`)
	}

	fmt.Println(`When the nodes are up, try "docker-compose run --rm cli status", or connect from this directory with:`)
	composekeys.PrintExports(os.Stdout, cmp.Or(os.Getenv("N1_PORT"), "8210"))
	return 0
}

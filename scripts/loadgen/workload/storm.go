package workload

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/leasehold/leasehold/scripts/loadgen/api"
	"github.com/leasehold/leasehold/scripts/loadgen/command"
	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

// stormCommand is the command of the process in which the pods log in.
const stormCommand = "storm"

// storm has many pods log in at the same moment, each over a connection of its own.
type storm struct {
	Addresses []string // the addresses of the nodes, over which the pods are spread
	Namespace string
	Timeout   time.Duration // the timeout of one request
	Mount     string        // the path of the auth method
	Tokens    []string      // the JWT of each pod
}

// runApart runs the storm in a process of its own, which prints the result.
func (s *storm) runApart(ctx context.Context) error {
	described, err := json.Marshal(s)
	if err != nil {
		return err
	}

	cmd := command.Child(stormCommand)
	cmd.Stdin, cmd.Stdout = bytes.NewReader(described), os.Stdout
	if err := cmd.Start(); err != nil {
		return err
	}

	// The process may have ended by then, so the error is ignored.
	stop := context.AfterFunc(ctx, func() { _ = cmd.Process.Kill() })
	defer stop()
	if err := cmd.Wait(); err != nil {
		return fmt.Errorf("the process of the pods: %w", err)
	}
	return nil
}

// runStorm runs the storm that standard input describes, until each pod has logged in. A pod that fails tries again after a second.
func runStorm(ctx context.Context) error {
	var s storm
	if err := json.NewDecoder(os.Stdin).Decode(&s); err != nil {
		return err
	}

	var logins measure.Sample
	var pods sync.WaitGroup
	begin := time.Now()
	for i, token := range s.Tokens {
		pods.Go(func() {
			c := api.New(api.Config{Address: s.Addresses[i%len(s.Addresses)], Namespace: s.Namespace, Timeout: s.Timeout})

			// The sample has the errors. The latency counts from the start of the storm, so it includes the pod's failed attempts.
			_ = measure.Retry(ctx, measure.Unlimited, time.Second, func(ctx context.Context) error {
				defer c.Close()
				err := c.Write(ctx, "auth/"+s.Mount+"/login", api.Fields{"role": "pod", "jwt": token})
				logins.Record(time.Since(begin), err)
				return err
			})
		})
	}
	pods.Wait()

	logins.Took = time.Since(begin)
	logins.Print("log in")
	return nil
}

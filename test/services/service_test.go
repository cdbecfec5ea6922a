//go:build system

package services

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/leasehold/leasehold/internal/sleep"
	"github.com/leasehold/leasehold/internal/testonly/porttest"
	"github.com/leasehold/leasehold/test/harness"
)

const (
	requestPause = 200 * time.Millisecond
	// requestLimit is the time after which a request counts as failed. It allows for a stall of the machine.
	requestLimit = 20 * time.Second

	// poolLifetime is the least that HikariCP accepts.
	poolLifetime = 30 * time.Second
	overlap      = 40 * time.Second
)

// These keep a service's file current.
const (
	byRun   = "run"
	byAgent = "agent"
)

// agentConfig has the agent log in and render the service file. Its arguments are a node's address, and the text of the template.
const agentConfig = `
vault { address = %q }
auto_auth {
  method "approle" {
    config = { role_id_file_path = "role-id", secret_id_file_path = "secret-id", remove_secret_id_file_after_reading = false }
  }
}
template {
  destination = "pg_service.conf"
  perms       = "0600"
  contents    = %q
}`

// service is a running service, with its own role and login, and the requests that it has got.
type service struct {
	keeper, language string
	role, dir, url   string
	stop             func() // ends the requests, and then the processes

	mu       sync.Mutex
	users    []string // the database users that have served a request, in the order of their first
	failures []string // since the last call of takeFailures
}

// startService starts a service, and returns when it has served a request. From then on it gets five in a second.
func (s *site) startService(name, keeper, language string, l limits) *service {
	s.t.Helper()
	addr := porttest.FreeAddr(s.t)
	v := &service{keeper: keeper, language: language, role: name + "-" + keeper + "-" + language, dir: s.t.TempDir(), url: "http://" + addr}
	s.addRole(v.role, v.dir, l)

	_, port, _ := strings.Cut(addr, ":")
	env := []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + v.dir, "PORT=" + port, "PYTHONDONTWRITEBYTECODE=1",
		"PGSERVICEFILE=" + v.file(), "DATABASE_URL=postgresql:///?service=app", "JDBC_URL=jdbc:postgresql://?service=app",
		fmt.Sprint("POOL_LIFETIME=", poolLifetime.Seconds()),
	}
	program := []string{"/usr/bin/gunicorn", "--bind", addr, "--pythonpath", filepath.Join(s.Root, "test/services/testdata"), "shop:app"}
	if language == "java" {
		program = []string{"java", "-Xmx64m", "-XX:TieredStopAtLevel=1", "-cp", s.classes + ":" + javaLibraries, "Shop"}
	}

	var stops []func()
	if keeper == byRun {
		s.write(v.dir, "template", s.serviceFile("{{username}}", "{{password}}"))
		run := []string{s.Bin, "run", "-address=" + strings.Join(s.Nodes, ","), "-method=approle", "-login=role_id=@role-id",
			"-login=secret_id=@secret-id", "-path=postgresql/creds/" + v.role, "-file=" + v.file() + "=@template",
			"-overlap=" + overlap.String(), "-check=1s", "--"}
		stops = append(stops, s.start(v, env, append(run, program...)))
	} else {
		lines := s.serviceFile("{{ .Data.username }}", "{{ .Data.password }}")
		text := `{{ with secret "postgresql/creds/` + v.role + `" }}` + lines + "{{ end }}"
		s.write(v.dir, "agent.hcl", fmt.Sprintf(agentConfig, s.Nodes[s.survivor], text))
		stops = append(stops, s.start(v, env, []string{*agent, "agent", "-config=agent.hcl"}))
		harness.Eventually(s.t, "the agent's file", func() bool { return v.credential() != "" })
		stops = append(stops, s.start(v, env, program))
	}

	if !harness.Poll(func() bool { return v.request() == nil }) {
		s.t.Fatalf("%s serves no request: %v\n%s", v.role, v.request(), v.log())
	}

	stops = append(stops, v.load())
	v.stop = sync.OnceFunc(func() {
		for _, stop := range slices.Backward(stops) {
			stop()
		}
	})
	s.t.Cleanup(v.stop)
	return v
}

// start starts a process of a service, and returns a function that ends it.
func (s *site) start(v *service, env, command []string) (stop func()) {
	s.t.Helper()
	log, err := os.OpenFile(filepath.Join(v.dir, "log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		s.t.Fatal(err)
	}
	defer log.Close()

	cmd := exec.Command(command[0], command[1:]...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = v.dir, env, log, log
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}

	stop = sync.OnceFunc(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM) // it may have ended
		_ = cmd.Wait()                          // reports the signal
	})
	s.t.Cleanup(stop)
	return stop
}

// load sends requests until the function that it returns is called. A slow request does not hold the next back.
func (v *service) load() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var requests sync.WaitGroup
	requests.Go(func() {
		for sleep.For(ctx, requestPause) == nil {
			requests.Go(func() {
				if err := v.request(); err != nil {
					v.mu.Lock()
					defer v.mu.Unlock()
					v.failures = append(v.failures, time.Now().Format(time.TimeOnly)+" "+err.Error())
				}
			})
		}
	})

	return func() {
		cancel()
		requests.Wait()
	}
}

// request sends one request, and notes the database user that has served it.
func (v *service) request() error {
	// Each request has its own connection, so that none fails because the service has closed an idle one.
	c := http.Client{Timeout: requestLimit, Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := c.Get(v.url)
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s %.200q (%v)", resp.Status, body, err)
	}

	v.mu.Lock()
	defer v.mu.Unlock()
	if !slices.Contains(v.users, string(body)) {
		v.users = append(v.users, string(body))
	}
	return nil
}

// usersSoFar returns the database users that have served a request.
func (v *service) usersSoFar() []string {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.Clone(v.users)
}

// takeFailures returns the requests that have failed since the last call.
func (v *service) takeFailures() (failures []string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	failures, v.failures = v.failures, nil
	return failures
}

func (v *service) file() string { return filepath.Join(v.dir, "pg_service.conf") }

// credential returns the content of the service file; "" if there is none.
func (v *service) credential() string {
	text, _ := os.ReadFile(v.file())
	return string(text)
}

func (v *service) log() string {
	text, _ := os.ReadFile(filepath.Join(v.dir, "log"))
	return string(text)
}

// outageNotes returns how often "run" has said that it cannot renew the credential.
func (v *service) outageNotes() int { return strings.Count(v.log(), "keeps trying") }

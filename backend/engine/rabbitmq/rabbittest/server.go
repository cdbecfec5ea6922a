// Package rabbittest runs a real RabbitMQ for tests, from the distribution's package. It has its own directory and its own epmd,
// and listens only on the loopback interface. A start takes several seconds, so tests may share one server (see Open).
//
//	srv := rabbittest.Start(t)
//	conn, err := srv.Login(user, password, "/") // with an AMQP client
//
// Proxy forwards calls to the management API and can make them fail. Missing programs are installed by scripts/deps.sh.
package rabbittest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

const (
	program     = "/usr/lib/rabbitmq/bin/rabbitmq-server"
	startWithin = 10 * time.Minute // how long a start may take; on a busy machine it has taken more than three minutes
)

// The account with all rights.
const (
	User     = "root"
	Password = "root-of-the-tests"
)

// Server is a running broker. It is safe for concurrent use.
type Server struct {
	Addr string // host:port for AMQP
	URL  string // the URL of the management API

	dir       string      // the directory with its configuration, data and log; empty for a server from RABBITTEST_PORTS
	processes []*exec.Cmd // epmd and the broker; none for a server from RABBITTEST_PORTS
}

// Start starts a server that stops at the end of the test.
func Start(t testing.TB) *Server {
	t.Helper()
	s, err := Open()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

// Open starts a server for a TestMain, which must call Close. To use one that is already running and has the account User, set
// RABBITTEST_PORTS to its ports on 127.0.0.1, such as 5672,15672.
func Open() (*Server, error) {
	if port, management, ok := strings.Cut(os.Getenv("RABBITTEST_PORTS"), ","); ok {
		return at(port, management), nil
	}
	if _, err := os.Stat(program); err != nil {
		return nil, errors.New("RabbitMQ is not on this machine: run scripts/deps.sh")
	}

	// The ports are for AMQP, the management API, epmd and Erlang's distribution, in that order.
	ports, err := freePorts(4)
	if err != nil {
		return nil, err
	}
	s := at(ports[0], ports[1])
	if s.dir, err = os.MkdirTemp("", "leasehold-rabbittest-"); err != nil {
		return nil, err
	}

	// The log is read before Close removes it, since it says why the start has failed.
	if err := s.start(ports[1], ports[2], ports[3]); err != nil {
		log, _ := os.ReadFile(filepath.Join(s.dir, "server.log"))
		s.Close()
		return nil, fmt.Errorf("start RabbitMQ: %w\n%s", err, log)
	}
	return s, nil
}

// at returns the Server with these ports on the loopback interface.
func at(port, management string) *Server {
	return &Server{Addr: "127.0.0.1:" + port, URL: "http://127.0.0.1:" + management}
}

// freePorts returns n ports that are free now. They are below the range that the system hands out, because another process could be given
// one of those during the seconds that the start takes.
func freePorts(n int) (ports []string, err error) {
	const first, count = 28000, 4000

	// The search jumps about by process ID and time, so that tests which run at once are unlikely to choose the same ports. The listeners
	// stay open until the end, so that no port is chosen twice.
	for i := 0; i < count && len(ports) < n; i++ {
		port := fmt.Sprint(first + (os.Getpid()*n+int(time.Now().UnixMicro())+i)%count)
		if l, err := net.Listen("tcp", "127.0.0.1:"+port); err == nil {
			defer l.Close()
			ports = append(ports, port)
		}
	}

	if len(ports) < n {
		return nil, errors.New("no free ports")
	}
	return ports, nil
}

// start writes the configuration, starts epmd and the broker, and waits until the broker works. The arguments are ports.
func (s *Server) start(management, epmd, distribution string) error {
	for name, text := range map[string]string{
		"plugins": "[rabbitmq_management].\n",
		"rabbitmq.conf": fmt.Sprintf("listeners.tcp.1 = %s\nmanagement.tcp.ip = 127.0.0.1\nmanagement.tcp.port = %s\n"+
			"default_user = %s\ndefault_pass = %s\nlog.console = true\nlog.console.level = error\nlog.file = false\n",
			s.Addr, management, User, Password),
	} {
		if err := os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o600); err != nil {
			return err
		}
	}

	// The broker's files are all in its own directory, so that it does not use those of a RabbitMQ that is installed on the machine.
	env := []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + s.dir, "LANG=C.UTF-8", "ERL_EPMD_PORT=" + epmd, "ERL_EPMD_ADDRESS=127.0.0.1",
		"RABBITMQ_NODENAME=test@localhost", "RABBITMQ_DIST_PORT=" + distribution,
		"RABBITMQ_ALLOW_INPUT=1", // makes the script replace itself with the server
		"RABBITMQ_SERVER_ERL_ARGS=-noinput +sbwt none +sbwtdcpu none +sbwtdio none -start_epmd false " +
			"-kernel inet_dist_use_interface {127,0,0,1}",
	}
	for name, file := range map[string]string{
		"CONF_ENV_FILE": "none", "CONFIG_FILE": "rabbitmq.conf", "ADVANCED_CONFIG_FILE": "none.config",
		"ENABLED_PLUGINS_FILE": "plugins", "MNESIA_BASE": "data", "LOG_BASE": "log",
	} {
		env = append(env, "RABBITMQ_"+name+"="+filepath.Join(s.dir, file))
	}

	log, err := os.Create(filepath.Join(s.dir, "server.log"))
	if err != nil {
		return err
	}
	defer log.Close()

	// Each program gets its own process group, which Close kills as a whole. The kernel kills the program if the test dies first.
	for _, name := range []string{"epmd", program} {
		cmd := exec.Command(name)
		cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = s.dir, env, log, log
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
		if err := cmd.Start(); err != nil {
			return err
		}
		s.processes = append(s.processes, cmd)
	}

	return s.await()
}

// await waits until a login by AMQP succeeds, since that listener opens last. Then it checks the management API.
func (s *Server) await() error {
	for deadline := time.Now().Add(startWithin); ; time.Sleep(50 * time.Millisecond) {
		conn, err := s.Login(User, Password, "/")
		if err == nil {
			return errors.Join(conn.Close(), s.Call(context.Background(), http.MethodGet, "whoami", nil, nil))
		}
		if time.Now().After(deadline) {
			return err
		}
	}
}

// Close stops the server and removes its files.
func (s *Server) Close() {
	for _, cmd := range s.processes {
		// The negative ID stands for the whole process group.
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		_ = cmd.Wait()
	}
	if s.dir != "" {
		os.RemoveAll(s.dir)
	}
}

// Login opens an AMQP connection.
func (s *Server) Login(user, password, vhost string) (*amqp.Connection, error) {
	return amqp.DialConfig("amqp://"+s.Addr, amqp.Config{
		SASL: []amqp.Authentication{&amqp.PlainAuth{Username: user, Password: password}}, Vhost: vhost,
	})
}

// CanLogIn reports whether the server lets a user into the virtual host "/". It returns an error if the server has neither accepted nor
// refused the login.
func (s *Server) CanLogIn(user, password string) (bool, error) {
	conn, err := s.Login(user, password, "/")
	if err == nil {
		// The error is ignored, because the broker may have closed the connection already.
		_ = conn.Close()
		return true, nil
	}

	if e, ok := errors.AsType[*amqp.Error](err); ok && (e.Code == amqp.AccessRefused || e.Code == amqp.NotAllowed) {
		return false, nil
	}
	return false, err
}

// client makes all calls to the management API, those of a Proxy too.
var client = &http.Client{Timeout: time.Minute, Transport: &http.Transport{MaxIdleConnsPerHost: 64}}

// Call calls a path below /api/ as User. in is the body, and out gets the response; both may be nil.
func (s *Server) Call(ctx context.Context, method, path string, in, out any) error {
	var body []byte
	if in != nil {
		var err error
		if body, err = json.Marshal(in); err != nil {
			return err
		}
	}

	req, err := http.NewRequestWithContext(ctx, method, s.URL+"/api/"+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.SetBasicAuth(User, Password)
	req.Header.Set("Content-Type", "application/json")

	// A nil header is not sent, but lets net/http repeat the request if the broker has just closed the connection.
	req.Header["Idempotency-Key"] = nil

	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	text, err := io.ReadAll(resp.Body)
	switch {
	case err != nil:
		return err
	case resp.StatusCode/100 != 2:
		return fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, text)
	case out != nil:
		return json.Unmarshal(text, out)
	}
	return nil
}

// Must makes a call as Call does, and fails the test if that returns an error.
func (s *Server) Must(t testing.TB, method, path string, in, out any) {
	t.Helper()
	if err := s.Call(context.Background(), method, path, in, out); err != nil {
		t.Fatal(err)
	}
}

// PutUser creates a user, or sets its password and tags.
func (s *Server) PutUser(t testing.TB, name, password, tags string) {
	t.Helper()
	s.Must(t, http.MethodPut, "users/"+name, map[string]string{"password": password, "tags": tags}, nil)
}

// Users returns the names of the users that contain a text.
func (s *Server) Users(t testing.TB, containing string) (names []string) {
	t.Helper()

	// A listing fails if a user is deleted while it runs, so it is retried.
	var users []struct{ Name string }
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		err := s.Call(context.Background(), http.MethodGet, "users?columns=name", nil, &users)
		if err == nil {
			break
		}
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}

	for _, u := range users {
		if strings.Contains(u.Name, containing) {
			names = append(names, u.Name)
		}
	}
	return names
}

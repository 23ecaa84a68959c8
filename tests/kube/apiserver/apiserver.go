// Package apiserver runs a Kubernetes API server with its etcd on loopback. No other component of Kubernetes runs.
package apiserver

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// Server is a running API server.
type Server struct {
	Kubeconfig    string // the administrator's
	dir, programs string
	etcd, server  *exec.Cmd
}

// Start starts etcd and the API server in dir. It builds them first if necessary, which takes minutes.
func Start(ctx context.Context, dir string, log *slog.Logger) (a *Server, err error) {
	kubernetes, err := cluster.Open(cluster.Config{Dir: filepath.Join(dir, "kube"), Log: log})
	if err == nil {
		err = kubernetes.Build(ctx)
	}
	if err != nil {
		return nil, err
	}
	a = &Server{dir: dir, Kubeconfig: filepath.Join(dir, "kubeconfig"), programs: filepath.Join(kubernetes.Dir, "bin")}
	defer func() {
		if err != nil {
			a.Stop()
		}
	}()
	ports, err := freePorts(ctx, 3)
	if err != nil {
		return nil, err
	}
	store, peer := "http://"+ports[0], "http://"+ports[1]
	if a.etcd, err = a.start(ctx, "etcd", "--data-dir="+filepath.Join(dir, "etcd"), "--unsafe-no-fsync", "--listen-client-urls="+store,
		"--advertise-client-urls="+store,
		"--listen-peer-urls="+peer, "--initial-advertise-peer-urls="+peer, "--initial-cluster=default="+peer); err != nil {
		return nil, err
	}
	accounts, tokens, token := filepath.Join(dir, "accounts.key"), filepath.Join(dir, "tokens"), rand.Text()
	if err := errors.Join(writeKey(accounts), os.WriteFile(tokens, []byte(token+",admin,admin,system:masters\n"), 0o600)); err != nil {
		return nil, err
	}
	_, port, _ := net.SplitHostPort(ports[2])
	if a.server, err = a.start(ctx, "kube-apiserver", "--etcd-servers="+store, "--bind-address=127.0.0.1", "--secure-port="+port,
		"--cert-dir="+filepath.Join(dir, "certs"),
		"--token-auth-file="+tokens, "--authorization-mode=RBAC", "--service-cluster-ip-range=10.96.0.0/16", "--allow-privileged=true",
		"--service-account-issuer=https://kubernetes.default.svc", "--service-account-key-file="+accounts, "--service-account-signing-key-file="+
			accounts); err != nil {
		return nil, err
	}
	config := clientcmdapi.NewConfig()
	config.Clusters["admin"] = &clientcmdapi.Cluster{
		Server: "https://" + ports[2], CertificateAuthority: filepath.Join(dir, "certs", "apiserver.crt"),
	}
	config.AuthInfos["admin"] = &clientcmdapi.AuthInfo{Token: token}
	config.Contexts["admin"] = &clientcmdapi.Context{Cluster: "admin", AuthInfo: "admin"}
	config.CurrentContext = "admin"
	if err := clientcmd.WriteToFile(*config, a.Kubeconfig); err != nil {
		return nil, err
	}
	ready, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	if err := wait.Until(ready, time.Second, func() (bool, error) {
		_, err := a.Kubectl(ready, "", "get", "--raw", "/readyz")
		return err == nil, nil
	}); err != nil {
		return nil, fmt.Errorf("the API server does not answer: %w\n%s", err, a.log("kube-apiserver"))
	}
	return a, nil
}

func (a *Server) start(ctx context.Context, program string, arguments ...string) (*exec.Cmd, error) {
	log, err := os.Create(filepath.Join(a.dir, program+".log"))
	if err != nil {
		return nil, err
	}
	defer log.Close()
	cmd := exec.CommandContext(ctx, filepath.Join(a.programs, program), arguments...)
	cmd.Stdout, cmd.Stderr = log, log
	return cmd, cmd.Start()
}

func (a *Server) log(program string) []byte {
	text, _ := os.ReadFile(filepath.Join(a.dir, program+".log"))
	return text[max(0, len(text)-2000):]
}

// Stop stops both processes.
func (a *Server) Stop() {
	for _, cmd := range []*exec.Cmd{a.server, a.etcd} {
		if cmd != nil && cmd.Process != nil {
			_ = cmd.Process.Signal(unix.SIGTERM)
			_ = cmd.Wait()
		}
	}
}

// Pid returns the API server's process ID.
func (a *Server) Pid() int { return a.server.Process.Pid }

// Kubectl runs kubectl as the administrator, with stdin as its input, and returns its output.
func (a *Server) Kubectl(ctx context.Context, stdin string, arguments ...string) (string, error) {
	result, err := command.System{}.Run(ctx, command.Cmd{
		Name: filepath.Join(a.programs, "kubectl"), Args: append([]string{"--kubeconfig", a.Kubeconfig}, arguments...),
		Stdin: strings.NewReader(stdin),
	})
	return string(result.Stdout), err
}

// freePorts returns n loopback addresses with unused ports.
func freePorts(ctx context.Context, n int) (list []string, err error) {
	for range n {
		l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer l.Close()
		list = append(list, l.Addr().String())
	}
	return list, nil
}

// writeKey creates the key with which the API server signs service account tokens.
func writeKey(path string) error {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return err
	}
	return os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}), 0o600)
}

package main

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
	"time"

	"golang.org/x/sys/unix"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/poll"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// api is an API server with its etcd. No other Kubernetes component runs.
type api struct {
	client.Client
	dir, kubeconfig string
	programs        string
	etcd, server    *exec.Cmd
}

// startAPI starts etcd and the API server. It builds them first if necessary, which takes minutes.
func startAPI(ctx context.Context, dir string, log *slog.Logger) (a *api, err error) {
	kubernetes, err := cluster.Open(cluster.Config{Dir: filepath.Join(dir, "kube"), Log: log})
	if err == nil {
		err = kubernetes.Build(ctx)
	}
	if err != nil {
		return nil, err
	}
	a = &api{dir: dir, kubeconfig: filepath.Join(dir, "kubeconfig"), programs: filepath.Join(kubernetes.Dir, "bin")}
	defer func() {
		if err != nil {
			a.stop()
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
	if err := errors.Join(writeKey(accounts), os.WriteFile(tokens, []byte(token+",bench,bench,system:masters\n"), 0o600)); err != nil {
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
	config.Clusters["bench"] = &clientcmdapi.Cluster{
		Server: "https://" + ports[2], CertificateAuthority: filepath.Join(dir, "certs", "apiserver.crt"),
	}
	config.AuthInfos["bench"] = &clientcmdapi.AuthInfo{Token: token}
	config.Contexts["bench"] = &clientcmdapi.Context{Cluster: "bench", AuthInfo: "bench"}
	config.CurrentContext = "bench"
	if err := clientcmd.WriteToFile(*config, a.kubeconfig); err != nil {
		return nil, err
	}
	ready, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	if err := poll.Until(ready, time.Second, func() (bool, error) {
		return a.kubectl(ready, "get", "--raw", "/readyz") == nil, nil
	}); err != nil {
		return nil, fmt.Errorf("the API server does not answer: %w\n%s", err, a.log("kube-apiserver"))
	}
	return a, nil
}

func (a *api) start(ctx context.Context, program string, arguments ...string) (*exec.Cmd, error) {
	log, err := os.Create(filepath.Join(a.dir, program+".log"))
	if err != nil {
		return nil, err
	}
	defer log.Close()
	cmd := exec.CommandContext(ctx, filepath.Join(a.programs, program), arguments...)
	cmd.Stdout, cmd.Stderr = log, log
	return cmd, cmd.Start()
}

func (a *api) log(program string) []byte {
	text, _ := os.ReadFile(filepath.Join(a.dir, program+".log"))
	return text[max(0, len(text)-2000):]
}

func (a *api) stop() {
	for _, cmd := range []*exec.Cmd{a.server, a.etcd} {
		if cmd != nil && cmd.Process != nil {
			_ = cmd.Process.Signal(unix.SIGTERM)
			_ = cmd.Wait()
		}
	}
}

func (a *api) kubectl(ctx context.Context, arguments ...string) error {
	out, err := exec.CommandContext(ctx, filepath.Join(a.programs, "kubectl"),
		append([]string{"--kubeconfig", a.kubeconfig}, arguments...)...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("kubectl %v: %w: %s", arguments, err, out)
	}
	return nil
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

package webpage

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/pki/pkitest"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// uiBed is a page whose cluster has an identity and an enabled page. reconcile returns the warnings.
func uiBed(t *testing.T) (c *Controller, cluster *v1alpha1.CephCluster, id identity.Identity, reconcile func() string) {
	t.Helper()
	w := operatortest.NewWorkloads(t, operatortest.NewClient(t))
	c = &Controller{
		Client: w.Client, Namespace: operatortest.Name.Namespace, Image: "holdfast", Dialer: w.Observer.Dialer, Log: w.Log, Observer: w.Observer,
		Jobs: w.Jobs, Workloads: w, Certificates: &identity.Issuer{Workloads: w}, Objects: operatortest.Objects,
		ui: uiServer{listen: "127.0.0.1:0"},
	}
	c.Data.Shares = func(context.Context) ([]model.Share, error) { return nil, nil }
	id, err := identity.Ensure(t.Context(), c.Client, operatortest.Name, config.Version{Major: 20}, "")
	if err != nil {
		t.Fatal(err)
	}
	cluster, status := operatortest.Cluster(t, c), &v1alpha1.CephClusterStatus{FSID: id.FSID}
	cluster.Spec.Dashboard = &v1alpha1.Off{Enabled: true}
	return c, cluster, id, func() string {
		c.Reconcile(t.Context(), cluster, status)
		return strings.Join(status.Warnings, "\n")
	}
}

func getObject[T client.Object](t *testing.T, c *Controller, object string, into T) T {
	t.Helper()
	if err := c.Get(t.Context(), client.ObjectKey{Namespace: operatortest.Name.Namespace, Name: object},
		into); client.IgnoreNotFound(err) != nil {
		t.Fatal(err)
	}
	return into
}

func TestThePageFollowsItsSettings(t *testing.T) {
	c, cluster, id, reconcile := uiBed(t)
	cluster.Spec.UI.CertificateSecretName, cluster.Spec.CephVersion.Image = "theirs", "older"
	mounts := func(secret string) bool {
		return slices.ContainsFunc(getObject(t, c, "ceph-ui", &appsv1.Deployment{}).Spec.Template.Spec.Volumes,
			func(v corev1.Volume) bool { return v.Secret.SecretName == secret })
	}
	if warnings := reconcile(); !strings.Contains(warnings, "the Secret theirs does not exist") || !mounts("ceph-ui-own-tls") {
		t.Fatalf("without the Secret: %s", warnings)
	}
	key := func() []byte { return getObject(t, c, "ceph-ui-session", &corev1.Secret{}).Data[model.KeyFile] }
	first := key()
	pair, _ := id.CA.IssueServer([]string{"example.org"}, nil, time.Now())
	if err := c.Create(t.Context(), operatortest.Objects(cluster, "").UISecret("theirs", pki.Files(nil, pair))); err != nil {
		t.Fatal(err)
	}
	if warnings := reconcile(); warnings != "" || !mounts("theirs") || !bytes.Equal(key(), first) {
		t.Errorf("with the Secret: %s", warnings)
	}
	if d := getObject(t, c, "ceph-ui", &appsv1.Deployment{}); d.Annotations[model.AnnotationFingerprint] != "" ||
		workloads.ImageOf(d) != c.Image {
		t.Errorf("annotations %v, image %s", d.Annotations, workloads.ImageOf(d))
	}
	if err := c.endSessions(t.Context(), operatortest.Objects(cluster, "")); err != nil || bytes.Equal(key(), first) || len(key()) == 0 {
		t.Errorf("the key was not replaced: %v", err)
	}
	cluster.Spec.Dashboard = nil
	reconcile()
	left := getObject(t, c, "ceph-ui", &appsv1.Deployment{}).Name + getObject(t, c, "ceph-ui", &corev1.Service{}).Name +
		getObject(t, c, "ceph-ui-api", &corev1.Service{}).Name
	if left != "" || c.ui.running != nil {
		t.Errorf("disabled, but %q or the port is left", left)
	}
}

func TestTheBackendServesOnlyItsOwnPage(t *testing.T) {
	c, _, id, reconcile := uiBed(t)
	reconcile()
	own := pkitest.Store(t, id.CA, pki.Identity{Role: pki.UI, Name: "client"})
	call := func(store *pki.Store) error {
		config := own.Client(pki.HTTP, pki.Operator, "")
		config.GetClientCertificate = store.Client(pki.HTTP, pki.Operator, "").GetClientCertificate
		transport := &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}
		backend := model.Client{Client: jsonrpc.Client{
			HTTP: &http.Client{Transport: transport}, URL: "https://" + c.ui.running.Addr().String(), MayRetry: true,
		}}
		_, err := backend.Act(t.Context(), model.Action{Verb: model.CreateVolume})
		return err
	}
	if err := call(own); !errors.Is(err, fault.Unsupported) || !strings.Contains(err.Error(), "use a PersistentVolumeClaim") {
		t.Errorf("the page: %v", err)
	}
	others := []*pki.Store{pkitest.Store(t, pkitest.CA(t), own.Identity())} // another cluster's page
	for _, role := range []pki.Role{pki.Viewer, pki.Agent, pki.CSI, pki.Coordinator, pki.Admin} {
		others = append(others, pkitest.Store(t, id.CA, pki.Identity{Role: role, Name: "client"}))
	}
	for _, other := range others {
		if err := call(other); !errors.Is(err, fault.Unavailable) {
			t.Errorf("%s was not refused in the handshake: %v", other.Identity(), err)
		}
	}
}

func TestRooksDashboardFieldsApplyOrAreReported(t *testing.T) {
	for _, c := range []struct {
		rook         map[string]any
		ui           v1alpha1.UISpec
		url, warning string
	}{
		{rook: map[string]any{"enabled": true, "ssl": true, "urlPrefix": "/"}},
		{rook: map[string]any{"ssl": false}, warning: "spec.dashboard.ssl is ignored"},
		{rook: map[string]any{"port": int64(7000), "urlPrefix": "/ceph"}, url: "https://ceph-ui.holdfast-system.svc:7000/ceph/"},
		{rook: map[string]any{"port": "x"}, warning: "spec.dashboard.port is ignored"},
		{rook: map[string]any{"urlPrefix": "/a b"}, warning: "spec.dashboard.urlPrefix is ignored"},
		{rook: map[string]any{"urlPrefix": "/a"}, ui: v1alpha1.UISpec{URL: "https://h/b"}, url: "https://h/b/", warning: "has the path /b/"},
		{rook: map[string]any{"prometheusEndpoint": "x"}, warning: "no such setting"},
		{ui: v1alpha1.UISpec{URL: "https://h/?x"}, warning: "spec.ui.url is ignored"},
		{ui: v1alpha1.UISpec{TrustedProxies: []string{"x"}}, warning: "spec.ui.trustedProxies is ignored"},
	} {
		cluster := &v1alpha1.CephCluster{}
		cluster.Namespace, cluster.Name, cluster.Spec.UI = operatortest.Name.Namespace, operatortest.Name.Name, c.ui
		s, warnings := parseUISettings(cluster, c.rook)
		if text := strings.Join(warnings, "\n"); s.URL != c.url || !strings.Contains(text, c.warning) || (text == "") != (c.warning == "") {
			t.Errorf("%v %v: URL %q, warnings %q", c.rook, c.ui, s.URL, text)
		}
	}
}

func TestANodeWithoutACurrentReportIsSilent(t *testing.T) {
	s, start := &uiSources{}, time.Now()
	report := func(age time.Duration, silent bool) []*v1.NodeReport {
		body := []byte(`{"name":"other","disks":[{"id":"d1"}],"plans":[{"id":"p"}]}`)
		return []*v1.NodeReport{{Node: "n1", Report: body, Age: durationpb.New(age), Silent: silent}, {Node: "removed", Report: body}}
	}
	for minute, c := range []struct {
		name    string
		reports []*v1.NodeReport
		since   time.Time
	}{
		{"reports", report(0, false), time.Time{}},
		{"has not reported to a new leader", nil, start},
		{"reports again", report(0, false), time.Time{}},
		{"has stopped", report(time.Minute, true), start.Add(2 * time.Minute)},
	} {
		nodes := s.mergeReports([]string{"old", "n1"}, c.reports, start.Add(time.Duration(minute)*time.Minute))
		if len(nodes) != 2 || nodes[0].Name != "n1" || len(nodes[0].Disks) != 1 || nodes[0].Plans != nil ||
			!nodes[0].SilentSince.Equal(c.since) || !nodes[1].SilentSince.Equal(start) {
			t.Errorf("n1 %s: %+v", c.name, nodes)
		}
	}
}

func TestAGatewayCanVerifyThePublishedPage(t *testing.T) {
	c, cluster, _, reconcile := uiBed(t)
	cluster.Spec.UI.URL = "https://example.org/"
	if warnings := reconcile(); warnings != "" {
		t.Fatal(warnings)
	}
	roots, files := x509.NewCertPool(), getObject(t, c, "ceph-ui-own-tls", &corev1.Secret{}).Data
	roots.AppendCertsFromPEM([]byte(getObject(t, c, "ceph-ui-ca", &corev1.ConfigMap{}).Data["ca.crt"]))
	pair, err := tls.X509KeyPair(files[corev1.TLSCertKey], files[corev1.TLSPrivateKeyKey])
	noError(t, err)
	_, err = pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: "ceph-ui." + operatortest.Name.Namespace + ".svc"})
	noError(t, err)
}

func TestThePageChangesNoObjectOfAnotherProgram(t *testing.T) {
	theirs := func(name string) metav1.ObjectMeta {
		return metav1.ObjectMeta{Namespace: operatortest.Name.Namespace, Name: name}
	}
	c := &Controller{Client: operatortest.NewClient(t, &appsv1.Deployment{ObjectMeta: theirs("ceph-ui")},
		&corev1.Secret{ObjectMeta: theirs("ceph-ui-session")})}
	objects := operatortest.Objects(operatortest.Cluster(t, c), "f")
	for object, err := range map[string]error{
		"Deployment ceph-ui": c.restartUI(t.Context(), objects), "Secret ceph-ui-session": c.endSessions(t.Context(), objects),
	} {
		if !errors.Is(err, fault.Precondition) || !strings.Contains(err.Error(), object) {
			t.Errorf("%s: %v", object, err)
		}
	}
}

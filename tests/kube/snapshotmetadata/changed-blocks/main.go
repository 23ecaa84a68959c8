// Command changed-blocks queries which blocks of a VolumeSnapshot to copy, as a backup tool in a pod would, using the sidecar's client
// library. It prints the sidecar's records as JSON, or the gRPC code and message of an error.
//
// By default it trusts the CA in the driver's SnapshotMetadataService and presents a token for that object's audience. -ca and -audience
// override these.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"

	"github.com/kubernetes-csi/external-snapshot-metadata/client/clientset/versioned/fake"
	"github.com/kubernetes-csi/external-snapshot-metadata/pkg/iterator"
	"google.golang.org/grpc/status"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
)

func main() {
	var args iterator.Args
	flag.StringVar(&args.CSIDriver, "driver", "rbd.csi.holdfast.io", "the driver of the snapshots")
	flag.StringVar(&args.Namespace, "namespace", "", "namespace of the snapshots and of the service account")
	flag.StringVar(&args.SAName, "account", "", "the service account that the token is for")
	flag.StringVar(&args.SnapshotName, "snapshot", "", "the VolumeSnapshot that is to be copied")
	flag.StringVar(&args.PrevSnapshotName, "since", "", "a VolumeSnapshot that has been copied; none: all that is allocated")
	audience := flag.String("audience", "", "whom the token is for, in place of the service")
	ca := flag.String("ca", "", "file with the authority to trust, in place of the service's")
	flag.Parse()
	args.SANamespace = args.Namespace
	args.Emitter = &iterator.JSONEmitter{Writer: os.Stdout}
	if err := run(context.Background(), args, *audience, *ca); err != nil {
		fmt.Fprintln(os.Stderr, status.Code(err), err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args iterator.Args, audience, ca string) error {
	config, err := rest.InClusterConfig()
	if err != nil {
		return err
	}
	if args.Clients, err = iterator.BuildClients(config); err != nil {
		return err
	}
	if err := deviate(ctx, &args, audience, ca); err != nil {
		return err
	}
	return iterator.GetSnapshotMetadata(ctx, args)
}

// deviate gives the client a modified copy of the SnapshotMetadataService.
func deviate(ctx context.Context, args *iterator.Args, audience, ca string) error {
	if audience == "" && ca == "" {
		return nil
	}
	service, err := args.SmsCRClient.CbtV1beta1().SnapshotMetadataServices().Get(ctx, args.CSIDriver, metav1.GetOptions{})
	if err != nil {
		return err
	}
	if audience != "" {
		service.Spec.Audience = audience
	}
	if ca != "" {
		if service.Spec.CACert, err = os.ReadFile(ca); err != nil {
			return err
		}
	}
	args.SmsCRClient = fake.NewSimpleClientset(service)
	return nil
}

package operatortest

import (
	"context"
	"errors"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
)

// ErrCut stands for the death of the operator.
var ErrCut = errors.New("the operator ends here")

// CutOff returns a client that calls write before each write and gives Services an address.
func CutOff(fake client.WithWatch, write func() error) client.Client {
	return interceptor.NewClient(fake, interceptor.Funcs{
		Apply: func(ctx context.Context, api client.WithWatch, o runtime.ApplyConfiguration, options ...client.ApplyOption) error {
			if err := write(); err != nil {
				return err
			}
			return api.Apply(ctx, o, options...)
		},
		Create: func(ctx context.Context, api client.WithWatch, o client.Object, options ...client.CreateOption) error {
			if s, ok := o.(*corev1.Service); ok {
				s.Spec.ClusterIP = "127.79.0.9"
			}
			if err := write(); err != nil {
				return err
			}
			return api.Create(ctx, o, options...)
		},
		Patch: func(ctx context.Context, api client.WithWatch, o client.Object, patch client.Patch, options ...client.PatchOption) error {
			if err := write(); err != nil {
				return err
			}
			return api.Patch(ctx, o, patch, options...)
		},
		Delete: func(ctx context.Context, api client.WithWatch, o client.Object, options ...client.DeleteOption) error {
			if err := write(); err != nil {
				return err
			}
			return api.Delete(ctx, o, options...)
		},
	})
}

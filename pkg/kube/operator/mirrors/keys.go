package mirrors

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// keysSecret has this side's key of each link.
const keysSecret = "holdfast-mirror-keys"

// keys implements mirror.Keys.
type keys struct{ c *Controller }

const keyTimeout = 10 * time.Second

func (k keys) Read(id string) (storage.Secret, error) {
	ctx, cancel := context.WithTimeout(context.Background(), keyTimeout)
	defer cancel()
	text, err := k.c.readSecret(ctx, keysSecret, id)
	return storage.NewSecret(string(text)), err
}

func (k keys) Write(id string, key storage.Secret) error {
	ctx, cancel := context.WithTimeout(context.Background(), keyTimeout)
	defer cancel()
	return k.c.writeSecret(ctx, metav1.ObjectMeta{Name: keysSecret}, id, []byte(key.Reveal()))
}

func (k keys) Remove(id string) {
	ctx, cancel := context.WithTimeout(context.Background(), keyTimeout)
	defer cancel()
	_ = k.c.writeSecret(ctx, metav1.ObjectMeta{Name: keysSecret}, id, nil) // the key no longer opens anything
}

func (c *Controller) readSecret(ctx context.Context, name, key string) ([]byte, error) {
	var secret corev1.Secret
	if err := c.API.Get(ctx, client.ObjectKey{Namespace: c.Namespace, Name: name}, &secret); client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("read the Secret %s: %w", name, err)
	}
	if len(secret.Data[key]) == 0 {
		return nil, fault.New(fault.NotFound, "the Secret %s does not exist, or lacks the key %s", name, key)
	}
	return secret.Data[key], nil
}

// writeSecret changes one key, or removes it if the value is nil.
func (c *Controller) writeSecret(ctx context.Context, meta metav1.ObjectMeta, key string, value []byte) error {
	meta.Namespace = c.Namespace
	patch, _ := json.Marshal(map[string]map[string][]byte{"data": {key: value}}) // it has only strings
	err := c.API.Patch(ctx, &corev1.Secret{ObjectMeta: meta}, client.RawPatch(types.MergePatchType, patch))
	if apierrors.IsNotFound(err) && value != nil {
		err = c.API.Create(ctx, &corev1.Secret{ObjectMeta: meta, Data: map[string][]byte{key: value}})
	}
	if err != nil {
		return fmt.Errorf("write the Secret %s: %w", meta.Name, err)
	}
	return nil
}

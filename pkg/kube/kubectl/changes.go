package kubectl

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"
)

// changeTimeout also covers kubectl's wait for a deleted object to disappear.
const changeTimeout = 2 * time.Minute

// Run runs kubectl with an object as its input, unless that is nil, and returns the output.
func (c Client) Run(ctx context.Context, input any, args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	cmd := c.Command(args...)
	if input != nil {
		text, err := json.Marshal(input)
		if err != nil {
			return nil, fmt.Errorf("encode an object: %w", err)
		}
		cmd.Args, cmd.Stdin = append(cmd.Args, "--filename=-"), bytes.NewReader(text)
	}
	result, err := c.Runner.Run(ctx, cmd)
	return result.Stdout, err
}

// Exists reports whether an object exists. The target is RESOURCE/NAME.
func (c Client) Exists(ctx context.Context, target string) (bool, error) {
	out, err := c.get(ctx, target, "--ignore-not-found", "--output=name")
	return len(out) > 0, err
}

// Create creates an object, unless one of that name exists.
func (c Client) Create(ctx context.Context, object any) error {
	found, err := c.Run(ctx, object, "get", "--ignore-not-found", "--output=name")
	if err == nil && len(found) == 0 {
		_, err = c.Run(ctx, object, "create")
	}
	return err
}

// Patch sends a JSON merge patch, in which nil removes a field. The patch is an argument, so it must not contain a secret.
func (c Client) Patch(ctx context.Context, target string, patch any, flags ...string) error {
	text, err := json.Marshal(patch)
	if err == nil {
		_, err = c.Run(ctx, nil, append([]string{"patch", target, "--type=merge", "--patch=" + string(text)}, flags...)...)
	}
	return err
}

// Delete succeeds if the objects do not exist.
func (c Client) Delete(ctx context.Context, args ...string) error {
	_, err := c.Run(ctx, nil, slices.Concat([]string{"delete", "--ignore-not-found"}, args)...)
	return err
}

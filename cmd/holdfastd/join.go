package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
)

// joinTimeout is how long a join waits for the coordinators.
const joinTimeout = time.Minute

// identify opens this process's certificate for id. If the certificate is missing or expired, identify requests a new one with the join
// token, which may be given as a file name. If the request fails, it uses the expired certificate, so that the node's local work continues.
func identify(ctx context.Context, dir, join string, id pki.Identity, log *slog.Logger) (*pki.Store, error) {
	store, err := pki.Open(dir)
	none := errors.Is(err, fault.NotFound)
	if expired := err == nil && time.Now().After(store.Expires()); join != "" && (none || expired) {
		joined := joinWithToken(ctx, dir, join, id)
		if none && joined != nil {
			return nil, joined
		}
		if joined != nil {
			log.Error("the certificate has expired and was not renewed", logging.KeyError, joined)
		}
		store, err = pki.Open(dir)
	}
	if err != nil {
		return nil, err
	}
	if store.Identity().Role != id.Role || id.Name != "" && store.Identity() != id {
		return nil, fault.New(fault.Denied, "the certificate in %s is for %s, but this process is %s: check --node-id or --name",
			dir, store.Identity(), id)
	}
	return store, nil
}

// endpoints returns the coordinator addresses stored next to the certificate in dir. Earlier versions did not store them, so it falls back
// to the addresses in the join token.
func endpoints(dir, join string) ([]string, error) {
	list, missing := coordinatorapi.Endpoints(dir)
	if !errors.Is(missing, fault.NotFound) {
		return list, missing
	}
	token, err := tokenOf(join)
	if err != nil {
		return nil, errors.Join(missing, err)
	}
	return token.Addresses, nil
}

// tokenOf parses --join: a token, or the name of a file that contains one.
func tokenOf(join string) (pki.Token, error) {
	if !pki.IsToken(join) {
		data, err := userfile.ReadText(join)
		if err != nil {
			return pki.Token{}, fmt.Errorf("--join is neither a token nor a file that contains one: %w", err)
		}
		join = string(data)
	}
	token, err := pki.ParseToken(join)
	if err != nil {
		return pki.Token{}, fmt.Errorf("--join: %w", err)
	}
	return token, nil
}

func joinWithToken(ctx context.Context, dir, join string, id pki.Identity) error {
	token, err := tokenOf(join)
	if err != nil {
		return err
	}
	if id.Name == "" {
		id.Name = token.For.Name
	}
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	return coordinatorapi.Join(ctx, token, id, dir)
}

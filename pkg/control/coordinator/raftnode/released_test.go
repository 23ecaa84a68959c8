package raftnode_test

import (
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
)

// TestTheLogOfTheReleasedVersionIsGoneOnWith starts a member on files from the released version: a snapshot and the log that follows it.
// The commands were those of fsm/testdata/log-v4.jsonl. Never edit the files.
func TestTheLogOfTheReleasedVersionIsGoneOnWith(t *testing.T) {
	c := newCluster(t, 0)
	m := c.member("c1")
	dir := filepath.Join(c.dir, m.Name)
	if err := os.CopyFS(dir, os.DirFS("testdata/released")); err != nil {
		t.Fatal(err)
	}
	if err := unpack(filepath.Join(dir, "raft.db.gz"), filepath.Join(dir, "raft.db")); err != nil {
		t.Fatal(err)
	}
	c.start(m, nil)
	c.leader().View(func(s *fsm.State) {
		data, err := s.Encode()
		if err != nil {
			t.Fatal(err)
		}
		want, err := os.ReadFile("../fsm/testdata/log-v4.sha256")
		if err != nil {
			t.Fatal(err)
		}
		if sum := sha256.Sum256(data); hex.EncodeToString(sum[:]) != strings.TrimSpace(string(want)) {
			t.Errorf("the log gives the state\n%s", data)
		}
	})
	c.write("more")
	c.knows(c.leader(), "more")
}

func unpack(from, to string) error {
	packed, err := os.Open(from)
	if err != nil {
		return err
	}
	defer packed.Close()
	data, err := gzip.NewReader(packed)
	if err != nil {
		return err
	}
	file, err := os.Create(to)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, data)
	return errors.Join(err, file.Close())
}

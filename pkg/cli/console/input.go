package console

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
)

// ReadText reads a text file, or the standard input if the path is "-".
func ReadText(cmd *cobra.Command, path string, limit storage.Bytes) ([]byte, error) {
	if path != "-" {
		data, err := userfile.Read(path, limit)
		return userfile.Text(data), err
	}
	data, err := userfile.ReadAll(cmd.InOrStdin(), limit)
	if err != nil {
		return nil, fmt.Errorf("read the standard input: %w", err)
	}
	return userfile.Text(data), nil
}

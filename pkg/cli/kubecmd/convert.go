// Package kubecmd has `holdfast convert` and `takeover`, which move a cluster from Rook.
package kubecmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/deploy"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/convert"
)

// ConvertCommand returns `holdfast convert`.
func ConvertCommand() *cobra.Command {
	var paths []string
	var options convert.Options
	cmd := &cobra.Command{
		Use:   "convert -f FILE",
		Short: "Convert Rook's manifests or chart values to Holdfast's",
		Long: "The files may contain Rook's objects, a List from `kubectl get`, values of the chart rook-ceph-cluster, a HelmRelease or an " +
			"Argo CD Application. The result goes to standard output. A report of each field that was changed or dropped goes to standard " +
			"error; with -o json or -o yaml, standard output has both. If the meaning of a field cannot be kept in the conversion, " +
			"the command prints only " +
			"the report and exits with 1. The result describes a new, empty cluster: docs/guides/moving-from-rook.md explains how to move the data.",
		Example: "  holdfast convert -f cluster.yaml -f storageclass.yaml > holdfast.yaml\n" +
			"  holdfast convert -f helmrelease.yaml --values --class-prefix holdfast- > values.new && mv values.new values.yaml\n" +
			"  holdfast convert -f cluster.yaml -o json",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 {
				return fault.New(fault.Invalid,
					"specify the input file as -f %s; to convert a virtual disk, use `holdfast image convert`", args[0])
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return runConvert(cmd, paths, options) },
	}
	flags := cmd.Flags()
	flags.StringArrayVarP(&paths, "filename", "f", nil, "file to convert, or - for standard input; may be repeated")
	flags.StringVarP(&options.Namespace, "namespace", "n", deploy.Namespace, "namespace of Holdfast's operator")
	flags.StringVar(&options.ClassPrefix, "class-prefix", "",
		"prefix for the names of storage and snapshot classes, to avoid conflicts with Rook's")
	flags.BoolVar(&options.Values, "values", false, "print values for the chart holdfast-cluster instead of manifests")
	flags.StringP("output", "o", "", "print the result and the report together, as json or yaml")
	_ = cmd.MarkFlagRequired("filename") // the flag exists
	return cmd
}

func runConvert(cmd *cobra.Command, paths []string, options convert.Options) error {
	format, _ := cmd.Flags().GetString("output")
	if format != "" && format != "json" && format != "yaml" {
		return fault.New(fault.Invalid, "output format %q is not json or yaml", format)
	}
	var files []convert.File
	for _, path := range paths {
		data, err := console.ReadText(cmd, path, userfile.TextLimit)
		if err != nil {
			return err
		}
		if path == "-" {
			path = "stdin"
		}
		files = append(files, convert.File{Name: path, Data: data})
	}
	converter, err := convert.New()
	if err != nil {
		return err
	}
	result, err := converter.Convert(files, options)
	if format == "" || err != nil {
		for _, note := range result.Report {
			fmt.Fprintln(cmd.ErrOrStderr(), note)
		}
	}
	if err == nil {
		err = printConversion(cmd, format, result)
	}
	if err == nil && !result.Converted {
		return fault.New(fault.Invalid,
			"nothing was converted, because the report lists %s: change these fields in a copy of the input, and convert the copy",
			plural.Count(result.Count(convert.Refused), "refused field"))
	}
	return err
}

func printConversion(cmd *cobra.Command, format string, result convert.Result) error {
	if format != "" {
		return console.Emit(cmd, result, nil, nil)
	}
	text, err := result.YAML()
	if err == nil {
		_, err = cmd.OutOrStdout().Write(text)
	}
	return err
}

package main

import (
	"fmt"
	"runtime"

	"github.com/statuswire/statuswire/internal/platform/buildinfo"
	"github.com/statuswire/statuswire/internal/store/datadir"
)

type versionCommand struct {
	JSON bool `name:"json" help:"Print JSON."`
}

// Run prints the version.
func (c *versionCommand) Run(std streams) error {
	if c.JSON {
		return printJSON(std.out, version())
	}
	_, err := fmt.Fprintln(std.out, version())
	return err
}

// versionInfo describes this program.
type versionInfo struct {
	buildinfo.Info
	DataFormat int    `json:"data_format"`
	Go         string `json:"go"`
	Platform   string `json:"platform"`
}

func version() versionInfo {
	return versionInfo{buildinfo.Read(), datadir.Format, runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH}
}

func (v versionInfo) String() string {
	commit := "unknown"
	if v.Commit != "" {
		commit = fmt.Sprintf("%.12s", v.Commit)
	}
	if v.Modified {
		commit += ", modified"
	}
	return fmt.Sprintf("statuswire %s (commit %s, data format %d) %s %s", v.Version, commit, v.DataFormat, v.Go, v.Platform)
}

package cli

import (
	"regexp"
	"runtime/debug"
)

// revisionDigits is the length of an abbreviated commit hash, as in Go's pseudo-versions.
const revisionDigits = 12

// ProgramVersion returns the program's version. It prefers stamped, the version set by the linker
// (-ldflags "-X main.version=…"). If stamped is empty, it uses Go's build information.
func ProgramVersion(stamped string) string {
	if stamped != "" {
		return stamped
	}
	info, _ := debug.ReadBuildInfo()
	return recordedVersion(info)
}

// BuildVersion returns the version of a program whose source has the given release number, such as
// 0.5.0. That is the number itself if Go built the program from the release's tag, and otherwise a
// version such as 0.5.0-dev.g1a2b3c4d, as the Makefile forms it.
func BuildVersion(number string) string { return numberedVersion(number, ProgramVersion("")) }

// recordedCommit matches the commit at the end of a recorded version, and captures its first eight
// digits.
var recordedCommit = regexp.MustCompile(`([0-9a-f]{8})[0-9a-f]{4}([+-]dirty)?$`)

func numberedVersion(number, recorded string) string {
	commit := recordedCommit.FindStringSubmatch(recorded)
	switch {
	case recorded == "v"+number:
		return number
	case commit == nil:
		return number + "-dev"
	case commit[2] != "":
		return number + "-dev.g" + commit[1] + ".dirty"
	}
	return number + "-dev.g" + commit[1]
}

// recordedVersion returns the main module's version, which `go install PACKAGE@VERSION` records.
// Without one it returns the commit, with "-dirty" if files had changed. Without a commit it
// returns "dev".
func recordedVersion(info *debug.BuildInfo) string {
	if info == nil {
		return "dev"
	}
	if v := info.Main.Version; v != "" && v != "(devel)" {
		return v
	}
	recorded := make(map[string]string, len(info.Settings))
	for _, setting := range info.Settings {
		recorded[setting.Key] = setting.Value
	}
	revision := recorded["vcs.revision"]
	if revision == "" {
		return "dev"
	}
	revision = revision[:min(len(revision), revisionDigits)]
	if recorded["vcs.modified"] == "true" {
		revision += "-dirty"
	}
	return revision
}
